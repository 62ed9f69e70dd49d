/* SPDX-License-Identifier: GPL-2.0 */
/* What the replicated tables say about an application. All nodes get the same answers at the same log position. */
#ifndef SSI_APP_STATUS_H
#define SSI_APP_STATUS_H

#include "app_status_rules.h"

struct netd;

struct app_status app_status(struct netd *n, const char *name);
/* Returns who may take the name. failure/README.md lists what follows the failure of a node. */
enum app_successor app_successor(struct netd *n, const char *name);

#endif
