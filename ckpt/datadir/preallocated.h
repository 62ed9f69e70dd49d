/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Preserves the space that fallocate() has reserved in shared memory and in deleted files, so that a later write cannot
 * fail or raise SIGBUS. Such space reads as a hole, so no copy contains it. A list in the image directory therefore has
 * an entry "OFFSET BYTES NAME\0" for each of these ranges. This code also runs inside CRIU.
 *
 * The functions return 0 or -errno.
 */
#ifndef SSI_CKPT_DATADIR_PREALLOCATED_H
#define SSI_CKPT_DATADIR_PREALLOCATED_H

/* Appends the ranges of `file` to `list`, which it creates if there are any. The file's position changes. */
int fallocated_ranges_save(int images, const char *list, int file, const char *name);

/* `open_file` returns a writable fd, or -1 for a file that needs nothing. A missing list is empty. */
typedef int preallocated_open_fn(void *arg, const char *name);
int fallocated_ranges_restore(int images, const char *list, preallocated_open_fn *open_file, void *arg);

#endif
