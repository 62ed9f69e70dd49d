/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a packaged systemd unit from starting a second copy of a service. A drop-in first gives the unit a condition
 * that fails, while its own commands stop it. The drop-in then turns it into a proxy: a unit without the program,
 * which passes systemctl's commands on to the service (unit/action.c). Log rotation, package scripts and units that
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
/* Blocks the units in the NULL-terminated list, and unblocks all others. UNIT=VOLUME and UNIT=DIRS (unit.h)
 * are shortened to UNIT. */
int unit_block_only(char *const *units);
/* Also removes the mark (data_absent.h) from the directory that unit_note_mount_point() has named. */
int unit_remove_guard(const char *unit);
void unit_note_mount_point(const char *unit, const char *dir);

/* Returns an object whose keys are the units in the given dependency properties. */
#define related_units(bus, unit, ...) unit_read_related(bus, unit, (const char *[]){__VA_ARGS__, nullptr})
json_t *unit_read_related(sd_bus *bus, const char *unit, const char *const *properties);
/* Returns the names of the running services that require the unit or are bound to it. */
json_t *unit_active_dependents(sd_bus *bus, const char *unit);

/* Files that tell the next command of a proxy why systemd runs it. Only PROXY_UPGRADES survives a reboot. */
enum proxy_mark {
	PROXY_RESTARTS,	  /* the stop has left the service running, so the start must restart it */
	PROXY_UPGRADES,	  /* a package script has stopped the service, and may start it again */
	PROXY_ONLY_START, /* the start does not concern the service */
	PROXY_ONLY_STOP,
};

int proxy_set_mark(const char *unit, enum proxy_mark mark);
bool proxy_has_mark(const char *unit, enum proxy_mark mark);
/* Removes the mark, and returns true if it was set. */
bool proxy_take_mark(const char *unit, enum proxy_mark mark);
/* Starts or stops the proxy without any effect on the service. */
int proxy_set_active(sd_bus *bus, const char *unit, bool active);

/* Returns true if systemd stops the unit, or one that it requires, because a unit in BindsTo= is down. */
bool unit_stops_by_binding(sd_bus *bus, const char *unit);
bool unit_has_state(sd_bus *bus, const char *unit, const char *wanted);
/* `type` is a job type of systemd, or NULL for any. */
bool unit_has_job(sd_bus *bus, const char *unit, const char *type);

#endif
