/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The application's limits on memory, CPU time and tasks. They come from the options, or else from the systemd
 * unit that runs ssi-run, whose cgroup the application leaves.
 */
#ifndef SSI_RUN_LIMITS_H
#define SSI_RUN_LIMITS_H

#include <jansson.h>

#include "userland/run/system/cgroup_limits.h"

/* If systemd started this process for a service, sets run.opts.unit_limits from that unit and its slices. */
void limits_inherit(void);
/* Returns true, or false after printing an error if this node cannot enforce an option. */
bool limits_are_supported(void);
/* Gets the limits for a new cgroup. */
void limits_get(uint64_t limits[LIMITS]);
/*
 * Brings the application's cgroup up to date. CRIU runs in that cgroup, which is also charged for the images, so
 * the limits are raised while a migration or checkpoint has images. Returns 0, or -errno after printing an
 * error if an option cannot be enforced.
 */
int limits_update(void);
/* Returns true if `settings` has a lower limit than run.opts.settings. */
bool limits_would_tighten(json_t *settings);
/* Returns true if its memory limit is lower too, and below what the kernel cannot simply reclaim. */
bool limits_would_kill(json_t *settings);
/* Writes all limits of `settings`, which is about to replace run.opts.settings, or none. Returns 0 or -errno. */
int limits_change(json_t *settings);

/* Lowers LIMIT_CPU_MAX for pre-copy. Returns like limit_write(). */
int limits_throttle(uint64_t cpu_max);
bool limits_are_throttled(void);
/* Lifts the throttle while CRIU, which shares the application's cgroup, is at work. */
void limits_suspend_throttle(bool suspend);
/* Returns to the application's own limit. */
void limits_unthrottle(void);
/* Keeps the limits raised while the images of a shadow's round are still charged to the cgroup. */
void limits_cover_round(bool covers);

#endif
