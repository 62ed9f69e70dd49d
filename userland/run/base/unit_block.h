/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a packaged systemd unit from starting a second copy of a service. A drop-in first gives the unit a condition
 * that fails, while its own commands stop it. The drop-in then turns it into a proxy: an active unit without a process,
 * which passes reloads and restarts on to the service (unit/action.c). Log rotation, package scripts and units that
 * require it thus keep working. The functions that return int return 0 or -errno, and do nothing without systemd.
 */
#ifndef SSI_RUN_UNIT_BLOCK_H
#define SSI_RUN_UNIT_BLOCK_H

#include <jansson.h>
#include <limits.h>
#include <systemd/sd-bus.h>

#define UNIT_PROXY_PROGRAM "/bin/true"

/* Blocks the unit, and waits until its program has stopped. */
int unit_block(const char *unit);
/* Blocks the units in the NULL-terminated list, and unblocks all others. UNIT=VOLUME also gets UNIT_GUARD_FILE. */
int unit_block_only(char *const *units);
int unit_remove_guard(const char *unit);

/* Returns the names of the running services that require the unit or are bound to it. */
json_t *unit_active_dependents(sd_bus *bus, const char *unit);

struct unit_path {
	char text[3 * NAME_MAX];
};

/* This file exists from a stop of the proxy until its next successful start. */
struct unit_path unit_stop_mark(const char *unit);

#endif
