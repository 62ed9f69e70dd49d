/* SPDX-License-Identifier: GPL-2.0 */
/* Handles the entries "+PATH", ">PATH" and "$ROOT" of a ckpt_list_target_requirements() list. */
#ifndef SSI_MIGRATION_TEMPORARY_FILES_H
#define SSI_MIGRATION_TEMPORARY_FILES_H

#include <jansson.h>
#include <stdint.h>

/* On the source, returns a new array of staging directories (ckpt/files/runfiles_stream.h), or NULL if none is needed. */
json_t *move_temporary_files_name_staging(json_t *files);
/* On the source, adds a loss for hard links. */
void move_temporary_files_refuse_links(json_t *notes, json_t *files);

/* On the target, in a worker thread. Adds a loss if the name of a closed file is taken, or a blocker for a directory. */
void move_temporary_files_check_name(json_t *refusals, json_t *notes, const char *app, const char *path,
				     json_t *file);
/* Likewise. Returns the bytes that will be in memory. */
uint64_t move_temporary_files_check_space(json_t *refusals, json_t *files);

#endif
