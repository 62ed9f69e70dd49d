/* SPDX-License-Identifier: GPL-2.0 */
/* CRC-32C (Castagnoli), using the CPU's CRC instruction where available. */
#ifndef SSI_CKPT_CRC32C_H
#define SSI_CKPT_CRC32C_H

#include <stddef.h>
#include <stdint.h>

/* Extends `crc` with more data. Pass 0 in the first call. */
uint32_t ckpt_crc32c(uint32_t crc, const void *data, size_t len);

#endif
