/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Large runtime files travel in the stream of the data directories (datastream/stream.h), so that their size does not
 * lengthen the freeze. A "root" is a temporary directory, or a mount below one. For each root with enough content, the
 * plan names a staging directory directly inside it. The target receives the application's files there, and
 * runfiles_regular.c links them into place. The images then have only their attributes.
 */
#ifndef SSI_CKPT_RUNFILES_STREAM_H
#define SSI_CKPT_RUNFILES_STREAM_H

#include <jansson.h>

/* Adds the entries "$ROOT" to `files`. `closed` is from runtime_files_list_migratable_closed_files(). */
void runtime_stream_add_requirements(json_t *files, json_t *closed);
/* Returns the root of a staging directory, for free(). */
char *runtime_stream_root(const char *staging);
/* Returns the element of the array `staging` that receives this file, or NULL. */
json_t *runtime_stream_find_staging(json_t *staging, const char *path);

/* On the target, creates and opens the two directories of a receiver. They are removed when the caller has exited. */
int runtime_stream_make_staging(const char *staging, int *copy, int *spare);
/* Opens the received copy of `path` for writing, or removes its name. Both return -errno on failure. */
int runtime_stream_open_copy(const char *staging, const char *path);
int runtime_stream_unlink_copy(const char *staging, const char *path);

#endif
