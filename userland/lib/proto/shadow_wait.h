/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_SHADOW_WAIT_H
#define SSI_SHADOW_WAIT_H

#include <stdint.h>

/* The values of --shadow and --shadow-max-age. The latter may be 0. */
struct shadow_options {
	int64_t interval_ms, max_age_ms;
	bool may_have_default; /* netd chooses the limit */
};

/*
 * Waits for the first checked round of the application or of the service's instances, and warns on stderr if there is a
 * blocker. Returns early if nothing runs under this name, as with a job that is still queued. If `wanted` is not NULL, a
 * state that is based on other options does not count. Returns false after the warning.
 */
bool shadow_wait_for_first_check(const char *name, const struct shadow_options *wanted);

#endif
