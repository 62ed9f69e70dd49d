/* SPDX-License-Identifier: GPL-2.0 */
/* The Internet checksum (RFC 1071). */
#ifndef SSI_CHECKSUM_H
#define SSI_CHECKSUM_H

#include <arpa/inet.h>
#include <stddef.h>
#include <stdint.h>

/* Adds up to 64 KiB to a sum. Only the last part of a packet may have an odd length. */
static inline uint32_t checksum_add(uint32_t sum, const void *data, size_t len)
{
	for (size_t i = 0; i < len; i++)
		sum += (uint32_t)((const uint8_t *)data)[i] << (i % 2 ? 0 : 8);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return sum;
}

/* Adds the last part, and returns the checksum in network byte order. */
static inline uint16_t checksum_end(uint32_t sum, const void *data, size_t len)
{
	return htons((uint16_t)~checksum_add(sum, data, len));
}

#endif
