/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The journal of the runtime files that the runs of a server have created on this node. It has the application's name, and a
 * line ["PATH", "KEY"] for each file. ckpt/files/created_earlier.c writes it.
 */
#ifndef SSI_MADE_JOURNAL_H
#define SSI_MADE_JOURNAL_H

#include <fcntl.h>
#include <sys/types.h>

#define MADE_JOURNALS "/var/lib/netssi/runtime-files" /* /var/tmp survives a reboot */

/* A key identifies a file by its file system and its handle. Unlike an inode number, it is not reused. */
#define CREATED_KEY_SIZE (2 * (sizeof(fsid_t) + MAX_HANDLE_SZ) + 1)

void created_file_key_from_handle(char key[CREATED_KEY_SIZE], const void *fsid, const struct file_handle *h);
bool created_file_key_from_fd(char key[CREATED_KEY_SIZE], int fd);

/*
 * Returns true if a run of `app` has left the file on this node. With `of_unit`, the file is in a place of the unit that
 * `app` replaces, and counts unless another application has created it. `fd` may be an O_PATH fd.
 */
bool made_is_leftover(int fd, const char *app, bool of_unit);

#endif
