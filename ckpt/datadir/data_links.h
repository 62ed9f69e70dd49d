/* SPDX-License-Identifier: GPL-2.0 */
/* Hard links between two data directories of an application. Each directory has its own archive, which splits them. */
#ifndef SSI_CKPT_DATA_LINKS_H
#define SSI_CKPT_DATA_LINKS_H

#include <sys/stat.h>

#include "ckpt/error.h"

/* The first name of an inode. `dir` is the number of its directory. */
struct data_hardlink_first_path {
	dev_t device;
	ino_t inode;
	int dir;
	char path[];
};

/*
 * Call for each entry of each directory, with `seen` NULL at first. Returns the inode's first name if that is in
 * another directory, and otherwise NULL.
 */
const struct data_hardlink_first_path *
data_hardlinks_find_or_add_inode(void **seen, int dir, const char *path, const struct stat *st);
void data_hardlinks_free_seen_inodes(void **seen);

/* The first lists the links in the images, and the second joins the staging copies. Both return 0 or -errno. */
int data_hardlinks_save_across_dirs(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);
int data_hardlinks_restore_across_dirs(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);

#endif
