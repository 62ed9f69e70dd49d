/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The age of the timestamps in the replicated tables. A timestamp comes from the writer's wall clock, which may
 * differ from this node's, and either clock may be set. Each node therefore measures the age on its monotonic
 * clock, from when it applied the timestamp. Event loop thread only.
 */
#ifndef SSI_STAMP_AGE_H
#define SSI_STAMP_AGE_H

#include "userland/netd/tables/records/objects.h"

/* `is_current` returns false while the node applies old entries, whose age only the wall clock can tell. */
int stamp_age_start(const struct replicated_tables *tables, bool (*is_current)(void *arg), void *arg);
/* `stamp_ms` must be one of the fields that note_object() lists. The timestamp 0 is as old as the epoch. */
uint64_t stamp_age_ms(uint64_t stamp_ms);

#endif
