/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Validates the commands of a file before any of them runs. netd checks each command's arguments. Whether a
 * command fits the VIPs and ports depends on the lines before it, so that is checked here, against a model
 * to which each valid command is applied.
 */
#ifndef SSI_APPLY_CHECK_H
#define SSI_APPLY_CHECK_H

#include "userland/tools/netctl.h"

struct apply_model {
	json_t *new_volumes; /* {name: true}, or NULL */
	/* By address: true for a VIP of the cluster, or the arguments of the line that adds it. */
	json_t *vips;
	/* By address, then "PORT/PROTO", then node: {"app", "shared"}. The app of a pin is "". */
	json_t *ports;
	/* By key or name: the rows of the cluster's settings, VIPs, volumes and services. */
	json_t *settings, *given_vips, *volumes, *services;
	json_t *earlier; /* {SERVICE: its --after, or null if it is deleted}, for the lines so far */
	/* About the last command: */
	bool changes;
	json_t *difference; /* NULL, or lines as from service_difference() */
	json_t *check;	    /* netd's forecast for a changed service, otherwise NULL */
};

/* Read the cluster's state. Returns an exit status. Free the model even on failure. */
int apply_model_load(struct netctl *c, struct apply_model *m);
void apply_model_free(struct apply_model *m);
/* Validate the parsed command `c` and apply it to the model. Returns an exit status. */
int apply_check(struct netctl *c, struct apply_model *m);

#endif
