/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads a unit from systemd. The drop-in that blocks a unit replaces some of its settings, so systemd is asked about a
 * temporary copy without that drop-in. The copy's name has a prefix, which is removed from every result. Specifiers
 * such as %p thus have the values of the original.
 */
#ifndef SSI_RUN_UNIT_PROPERTIES_H
#define SSI_RUN_UNIT_PROPERTIES_H

#include <jansson.h>
#include <systemd/sd-bus.h>

struct unit_source {
	/*
	 * The D-Bus properties (org.freedesktop.systemd1(5)). Structures become arrays, and the largest unsigned number
	 * becomes -1. `systemctl show` would lose the quoting of commands.
	 */
	json_t *settings; /* of the copy; those of the original if systemd cannot load that */
	json_t *state;	  /* of the original */
	json_t *files;	  /* the paths of the unit's file and drop-ins, without the one that blocks it */
	json_t *keys;	  /* {KEY: last value} from these files; the properties do not tell which were set */
	json_t *filters; /* the values of SystemCallFilter=; its property omits the calls that have an error number */
	json_t *slices; /* the properties of its slice and of those above, without the root */
	bool is_blocked;
	/* unit_apply_options() sets these three. */
	json_t *omitted; /* {KEY: true} */
	bool has_sandbox, shares_ipc;
	sd_bus *bus;
	sd_bus_message *reply; /* that `settings` was read from */
};

/* Returns 0 or -errno. `u` must be closed in both cases. */
int unit_source_open(struct unit_source *u, const char *unit);
void unit_source_close(struct unit_source *u);
#define _unit_source_ __attribute__((cleanup(unit_source_close))) struct unit_source

/* Appends "(sv)" to the message for each of the copy's properties that is a key of `names`. Returns as sd-bus does. */
int unit_source_append(struct unit_source *u, json_t *names, sd_bus_message *to);
/* Returns the properties of any unit as it is loaded, or NULL with errno. */
json_t *unit_properties(sd_bus *bus, const char *unit);

#endif
