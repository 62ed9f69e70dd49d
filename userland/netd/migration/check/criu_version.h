/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Watches the version of this node's CRIU, so that an untested one (lib/proto/tested_criu.h) is refused before a
 * migration begins. The worker asks the CRIU that it has started once more.
 */
#ifndef SSI_MIGRATION_CRIU_VERSION_H
#define SSI_MIGRATION_CRIU_VERSION_H

#include <jansson.h>
#include <sys/stat.h>

struct netd;

void move_criu_watch(struct netd *n);
/* Returns the version of this node's CRIU if it may neither dump nor restore, and otherwise NULL. */
const char *move_criu_refused_version(void);
/* Appends a blocker in that case, or if CRIU has failed its trial for lack of hooks (criu_trial.h). */
void move_criu_check(struct netd *n, json_t *refusals);

/* Returns the status of CRIU's executable, which is zeroed if there is none. */
struct stat move_criu_file(const struct netd *n);
bool move_criu_is_same_file(const struct stat *a, const struct stat *b);

#endif
