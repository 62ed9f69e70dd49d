/* SPDX-License-Identifier: GPL-2.0 */
/* The steps of a migration that make sure that local connections can be relayed. */
#ifndef SSI_MIGRATION_LOCALHOST_RELAY_H
#define SSI_MIGRATION_LOCALHOST_RELAY_H

#include "userland/netd/apps/operations/steps.h"

struct move_source;

/* Before the checks: set `can_relay`, unless one of the nodes has the mode stay. */
extern const struct operation_step source_localhost_target;
/* Before the freeze: wait until ssi-streams runs on both nodes. */
extern const struct operation_step source_streams_here, source_streams_there;

bool move_localhost_leaves_home(const struct move_source *s);

#endif
