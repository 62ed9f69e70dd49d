/* SPDX-License-Identifier: GPL-2.0 */
/* Moves the --data directories of a service that is not running; see netd/services/courier.c. */
#ifndef SSI_SERVICE_DATA_H
#define SSI_SERVICE_DATA_H

#include <stdio.h>

#include "userland/tools/netctl.h"

/* Like netctl_request() for `migrate`, but "app" may also name such a service. Its result then has "data_only". */
int service_data_migrate(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **result);
/* Moves them for a drain. Returns EXIT_OK with netd's answer, which may be an error, unless the drain cannot continue. */
int service_data_move(struct netctl *c, const char *name, const char *node, json_t **answer);
/*
 * Moves all such directories off `node`, and adds them to "moved" of its drain's result. All data that only this node has
 * is added to "data_stayed", and also to "stayed" if it fails the drain.
 */
int service_data_drain(struct netctl *c, const char *node, json_t *drained);
/* Returns true if this element of "stayed" is such data. */
bool service_data_is_left_behind(json_t *drained, const json_t *entry);
/* Prints the data that stays without failing the drain. */
void service_data_print_notes(FILE *out, json_t *drained);

#endif
