/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The record of the directories in which the application has left files that do not follow it to another node.
 * watch.c and names.c receive the changes, places.c decides which of them count, and written.c keeps the record.
 *
 * The record is a sorted array of the node's paths. It includes shared storage, which only netd can prove. The entry
 * WRITTEN_UNKNOWN means that recording has failed. Any other entry with a final slash is a directory from which the
 * application has removed a file that it had not created. Another node may still have that file.
 */
#ifndef SSI_RUN_WRITTEN_H
#define SSI_RUN_WRITTEN_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Call before the program starts or is restored. `earlier` is NULL or the record of an earlier run or of another node.
 * Its directories without a final slash count while they have any file.
 */
void written_begin(json_t *earlier);
/* Excludes the directory in which netssi's own processes create `images`. */
void written_exclude_images(const char *images);

/* Returns true for a log, and for a file that its program regenerates. */
bool written_is_dispensable(const char *path);

/* Brings run.opts.written up to date, and tells netd if it has changed. */
void written_reconsider(void);
/* Updates the record, and adds a loss for each of its entries. netd drops those on shared storage. */
void written_add_losses(json_t *notes);
/* Call in the freeze, before written_add_losses(). Adds a loss for each temporary file that the dump has missed. */
void written_add_late_temporary_files(json_t *notes, const pid_t *pids);

#endif
