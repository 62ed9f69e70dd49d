/* SPDX-License-Identifier: GPL-2.0 */
/* Moves the --data directories of a service that is not running; see netd/services/courier.c. */
#ifndef SSI_SERVICE_DATA_H
#define SSI_SERVICE_DATA_H

#include "userland/tools/netctl.h"

/* Like netctl_request() for `migrate`, but "app" may also name such a service. Its result then has "data_only". */
int service_data_migrate(struct netctl *c, json_t *args, netctl_event_fn *event, json_t **result);
/* Moves all such directories off `node`, and adds them to "moved", "stayed" or "data_stayed" of its drain's result. */
int service_data_drain(struct netctl *c, const char *node, json_t *drained);

#endif
