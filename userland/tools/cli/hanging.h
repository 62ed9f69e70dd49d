/* SPDX-License-Identifier: GPL-2.0 */
/* The local connections of applications on other nodes that would break if a node stopped. */
#ifndef SSI_TOOLS_HANGING_H
#define SSI_TOOLS_HANGING_H

#include "userland/tools/netctl.h"

/*
 * Adds "hanging" to the result of a drain or its dry run. If `would_stop`, each connection whose loss is not accepted also
 * gets an entry in "stayed". The others are printed as notes. Returns an exit status.
 */
int dependents_add_to_drain(struct netctl *c, json_t *drained, bool would_stop);
/* Prints the connections as errors, and fails if there is one, unless their loss is accepted. */
int dependents_check(struct netctl *c, const char *node);

#endif
