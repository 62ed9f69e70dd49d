/* SPDX-License-Identifier: GPL-2.0 */
/* Restarts the services that a drain could not migrate on other nodes; see netd/services/relocate.c. */
#ifndef SSI_SERVICE_RELOCATE_H
#define SSI_SERVICE_RELOCATE_H

#include "userland/tools/netctl.h"

/*
 * With --allow-restart, moves such services from "stayed" to "restarted" in the result of the drain. Otherwise adds that
 * option to their remedies. Sets "resumed" if the drain had to end, so that a stopped service could start again.
 */
int service_relocate_stayed(struct netctl *c, json_t *drained);

#endif
