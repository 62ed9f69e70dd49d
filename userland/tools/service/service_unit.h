/* SPDX-License-Identifier: GPL-2.0 */
/* `netctl service add --unit`. These functions return 0, or an exit status after printing an error. */
#ifndef SSI_SERVICE_UNIT_H
#define SSI_SERVICE_UNIT_H

#include "userland/tools/netctl.h"

#define SERVICE_UNIT_ELSEWHERE (-1)

/* `unit` may lack the suffix ".service". */
bool service_has_unit(json_t *definition, const char *unit);
/* `args` is the request. Sets the field "unit" of its definition to the translation. `row` is the stored service, or NULL. */
int service_unit_read(struct netctl *c, json_t *args, json_t *row);
/* Refuses a translation that loses a protection which no option names. */
int service_unit_check_protections(json_t *definition);
/*
 * Checks the nodes that may run the service, and creates the state directories of a new one. If the unit runs on some
 * nodes, the request gets the field "takeover": {"nodes","is_new"}. Returns SERVICE_UNIT_ELSEWHERE, at most once, if the
 * unit must be read again on the node that runs it.
 */
int service_unit_take(struct netctl *c, json_t *args, json_t *old);
/* Prints the notes of the last service_unit_read() that have not been printed yet. */
void service_unit_print_notes(json_t *definition);
/* Returns another service that runs the unit, or NULL. The name is valid until the next call. */
const char *service_unit_other_user(const struct netctl *c, const char *unit, const char *service);

#endif
