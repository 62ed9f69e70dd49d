/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parses the sizes and durations of all options and settings, including those that netssi prints. A number
 * may have a fraction, and spaces may precede its unit. Results are rounded up. The functions return -1 for
 * invalid text and for a result above INT64_MAX.
 */
#ifndef SSI_UNITS_H
#define SSI_UNITS_H

#include <stdint.h>

/*
 * Returns bytes. As in coreutils, M, Mi and MiB are powers of 1024, and MB is a power of 1000. Every size
 * except 0 needs a unit, because schedulers differ in the default one.
 */
int64_t units_bytes(const char *text);
/*
 * Returns milliseconds for a duration such as "1.5s" or "1h 30m". A number without a unit counts in
 * `default_ms`, and is invalid if that is 0.
 */
int64_t units_ms(const char *text, int64_t default_ms);

#endif
