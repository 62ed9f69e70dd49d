/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides which directories have a unit's data. StateDirectory= counts as it is. Everything else is taken from the
 * running server. The list of packages (lib/util/text/packaged.h) only tells that a server has data, and where to expect it.
 */
#ifndef SSI_RUN_UNIT_DATA_H
#define SSI_RUN_UNIT_DATA_H

#include "userland/lib/proto/messages/services.h"
#include "userland/run/unit/properties.h"

struct unit_data {
	json_t *dirs;	 /* {PATH: true} for --data */
	json_t *unclear; /* the same, for directories that the server uses and that may or may not have data */
	json_t *named;	 /* see observe.h; NULL if the server was not seen running */
};

/* Returns as unit_observe_processes(), for the unit or its service. */
json_t *unit_observe_server(const struct unit_source *u, const char *service);
/* The directory of a listed package is assumed if its server shows no other one. */
void unit_data_find(struct unit_data *d, struct unit_source *u, const struct unit_request *request,
		    const char *pgdata);
void unit_data_free(struct unit_data *d);

#endif
