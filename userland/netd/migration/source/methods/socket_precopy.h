/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The source's step that pre-copies connections (ckpt/fastpath/precopy.h). It comes last before the freeze, so that few
 * connections change afterwards. A target that cannot take the stream closes it, and the migration continues.
 */
#ifndef SSI_MIGRATION_SOCKET_PRECOPY_H
#define SSI_MIGRATION_SOCKET_PRECOPY_H

#include "userland/netd/apps/operations/steps.h"

struct move_source;

bool move_sockets_wants_precopy(const struct move_source *s);
extern const struct operation_step source_sockets;

#endif
