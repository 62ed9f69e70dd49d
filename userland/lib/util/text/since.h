/* SPDX-License-Identifier: GPL-2.0 */
/* Parses the value of --since. */
#ifndef SSI_SINCE_H
#define SSI_SINCE_H

#include <stdint.h>

/*
 * Accepts a duration before `now_ms` ("2h", "2h ago", "-2h"), "now", "today", "yesterday", HH:MM[:SS] of
 * today, YYYY-MM-DD[ HH:MM[:SS]], RFC 3339 and @SECONDS. A time without a zone is local, and a time before
 * 1970 yields 0. Returns 0 or -EINVAL.
 */
int parse_since(const char *text, uint64_t now_ms, uint64_t *unix_ms);

#endif
