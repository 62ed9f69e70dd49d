/* SPDX-License-Identifier: GPL-2.0 */
/* The source's part in counting the target's memory; see check/capacity.h. */
#ifndef SSI_MIGRATION_FOOTPRINT_H
#define SSI_MIGRATION_FOOTPRINT_H

#include "userland/lib/proto/messages/message.h"

struct move_source;

/* `streams` tells whether the memory stream may be used. */
struct footprint move_footprint(const struct move_source *s, bool streams);

#endif
