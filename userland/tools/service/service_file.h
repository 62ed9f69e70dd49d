/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The services of a command file. A changed service must run before the next line does, and an unchanged one is not
 * awaited. A new one may need a service of a later line, so the file goes on, and waits for it at the end.
 */
#ifndef SSI_SERVICE_FILE_H
#define SSI_SERVICE_FILE_H

#include "userland/tools/netctl.h"

/* Returns the additional arguments of `service add` as a new object. `stored` is the row of `services`, or NULL. */
json_t *service_file_request(json_t *stored, json_t *difference);
/* Returns true if the result of `service add` is that of a service that has yet to start. */
bool service_file_is_pending(json_t *row);
/* Waits for the services of these results. Returns an exit status. */
int service_file_await(struct netctl *c, json_t *rows);
/* Returns a new array of the rows of `services`, in which each service follows those of its --after. */
json_t *service_file_order(json_t *rows);

#endif
