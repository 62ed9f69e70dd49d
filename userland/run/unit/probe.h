/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets systemd compute what a unit's program starts with. systemd runs `ssi-init --probe` as a transient unit with the
 * settings of treatment.h, and netssi reads the result from that process. systemd cannot run the service itself, because
 * the program must be in the application's PID namespace, and a restored one must descend from CRIU.
 */
#ifndef SSI_RUN_UNIT_PROBE_H
#define SSI_RUN_UNIT_PROBE_H

#include "userland/run/app/start/start_record.h"
#include "userland/run/unit/properties.h"

struct probe_terms {
	const char *user, *group; /* "" for the default */
	json_t *command;	  /* the words whose variables systemd expands, or NULL */
	json_t *writable;	  /* paths that stay writable whatever the unit says, or NULL */
	bool is_trial;		  /* no program is started with the result */
};

struct unit_probe {
	struct unit_start start;
	sd_bus *bus;
	char name[64];
	char error[512]; /* with a remedy */
};

/* Returns 0, or -errno and sets p->error. The process exists until `p` is closed, which precedes the closing of `u`. */
int unit_probe_run(struct unit_probe *p, struct unit_source *u, const struct probe_terms *terms);
void unit_probe_close(struct unit_probe *p);
#define _unit_probe_ __attribute__((cleanup(unit_probe_close))) struct unit_probe

/* Returns the value of a variable, or "". */
const char *unit_probe_variable(const struct unit_probe *p, const char *name);

#endif
