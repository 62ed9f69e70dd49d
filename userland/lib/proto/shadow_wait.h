/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_SHADOW_WAIT_H
#define SSI_SHADOW_WAIT_H

#include <stdint.h>

/* Waits until the shadow's state is based on these values of --shadow and --shadow-max-age, which may be 0. */
void shadow_wait_for_options(const char *name, int64_t interval_ms, int64_t max_age_ms);

/*
 * Waits for the first checked round of the application or of the service's instances, and warns on stderr if there is a
 * blocker. Returns early if nothing runs under this name, as with a job that is still queued.
 */
void shadow_wait_for_first_check(const char *name);

#endif
