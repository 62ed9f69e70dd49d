/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Files that an application with a shadow writes outside its data directories. A takeover cannot return them to
 * the round, so it fails if one has changed since then, unless the application only appends to that file.
 */
#ifndef SSI_CKPT_WRITTEN_H
#define SSI_CKPT_WRITTEN_H

#include <sys/types.h>

#include "ckpt/job.h"

struct migration_check;

/* Adds a note or a loss for each such file, and a refusal if a takeover could not verify the file. */
void written_files_check(struct migration_check *c);
/* Both return 0, or -errno with a message in j->error. The second one also patches the images. */
int written_files_save(struct ckpt_job *j, const pid_t *pids);
int written_files_verify(struct ckpt_job *j);
/* Sets "unchanged" for the saved files in a ckpt_list_target_requirements() list. */
void written_files_mark_requirements(const char *images, json_t *files);

#endif
