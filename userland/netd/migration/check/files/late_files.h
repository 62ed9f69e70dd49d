/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the files that the application has opened between the check and the freeze, and those that have changed in that
 * time. CRIU would compare only their size. They get the steps of the check after the dump, because a retry would only
 * find other such files in a busy server.
 */
#ifndef SSI_MIGRATION_LATE_FILES_H
#define SSI_MIGRATION_LATE_FILES_H

#include "userland/lib/proto/messages/message.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/system/store/program_files.h"

/* Reads the lists in `images`, and keeps the result in `checked`. */
void move_late_files_find(const struct check_reply *checked, const char *images,
			  const struct program_files *program);
/* Returns a borrowed copy of `checked` that has only those files. */
struct check_reply move_late_files_of(const struct check_reply *checked);

/* The steps of a migration that follow the dump. */
extern const struct operation_step source_late_paths, source_late_digests, source_late_files;
int move_late_files_register_handler(struct netd *n);

#endif
