/* SPDX-License-Identifier: GPL-2.0 */
/* The steps of `service add --unit` that depend on how the service starts. `request` has the arguments of service-add. */
#ifndef SSI_SERVICE_CONVERSION_H
#define SSI_SERVICE_CONVERSION_H

#include "userland/tools/netctl.h"

/*
 * If the unit runs nowhere, nothing is known about it yet. This then stores the definition, watches whether the
 * server starts in its sandbox, and takes the data directories from the running server. The caller sends
 * the request afterwards in any case. `old` is the previous definition, or NULL. Returns true if the service has changed.
 */
bool service_conversion_try(struct netctl *c, json_t *request, json_t *old);
/*
 * `result` is the exit status of the request. If it has stopped a running unit and the service has failed, this undoes the
 * change and starts the unit again. Returns the exit status.
 */
int service_conversion_finish(struct netctl *c, json_t *request, int result);
/* Waits until the nodes have unblocked the unit of a deleted service, and says where its data is. `row` is from `services`. */
void service_conversion_give_back(const struct netctl *c, json_t *row);

#endif
