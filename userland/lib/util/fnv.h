/* SPDX-License-Identifier: GPL-2.0 */
/* The 64-bit FNV-1a hash. */
#ifndef SSI_FNV_H
#define SSI_FNV_H

#include <stdint.h>
#include <string.h>

#define FNV1A_START 0xcbf29ce484222325

static inline uint64_t fnv1a_bytes(uint64_t hash, const void *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		hash = (hash ^ ((const unsigned char *)bytes)[i]) * 0x100000001b3;
	return hash;
}

static inline uint64_t fnv1a(uint64_t hash, const char *text)
{
	return fnv1a_bytes(hash, text, strlen(text));
}

#endif
