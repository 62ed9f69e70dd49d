/* SPDX-License-Identifier: GPL-2.0 */
/* Formats and parses Ethernet addresses. */
#ifndef SSI_MAC_H
#define SSI_MAC_H

#include <stdint.h>
#include <stdio.h>

#define MAC_TEXT 18 /* NUL included */

/* Returns `out`. */
static inline char *mac_text(const uint8_t m[6], char out[MAC_TEXT])
{
	snprintf(out, MAC_TEXT, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
	return out;
}

static inline bool mac_parse(const char *text, uint8_t m[6])
{
	char end;

	return sscanf(text, "%2hhx:%2hhx:%2hhx:%2hhx:%2hhx:%2hhx%c", &m[0], &m[1], &m[2], &m[3], &m[4], &m[5],
		      &end) == 6;
}

#endif
