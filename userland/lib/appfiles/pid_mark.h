/* SPDX-License-Identifier: GPL-2.0 */
/* Helpers for PID files and lock files, which are either empty or contain a PID. */
#ifndef SSI_PID_MARK_H
#define SSI_PID_MARK_H

#define PID_MARK_MAX 16 /* in bytes, including the NUL */

bool pid_mark_is(const char *text);
/* Reads the file into `text`. Returns 0, or -1 if it is not a PID or lock file. */
int pid_mark_read(int fd, char text[PID_MARK_MAX]);
/* Returns true if no other process has the file open. Later opens then block until we close `fd`. */
bool pid_mark_unused(int fd);
/* Returns true if the file is stale: its process has exited and no other process has it open. */
bool pid_mark_left(int fd);

#endif
