/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Pseudoterminals that a program such as script, tmux or sshd created, and their sessions. See terminals.c.
 * preload/terminal.c adjusts CRIU's handling of them from inside CRIU.
 */
#ifndef SSI_CKPT_TERMINALS_H
#define SSI_CKPT_TERMINALS_H

#include <stdint.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/types.h>

#define TERMINAL_NAME 64

/*
 * `fd` is /dev/tty as opened by process `pid`. Stores the path of the underlying terminal in that process's
 * root, or returns false if there is none.
 */
static inline bool terminal_name(int fd, pid_t pid, char path[TERMINAL_NAME])
{
	unsigned int device = 0;
	struct stat st;

	if (ioctl(fd, TIOCGDEV, &device) < 0)
		return false;
	snprintf(path, TERMINAL_NAME, "/proc/%d/root/dev/pts/%u", pid, minor(device));
	return stat(path, &st) == 0 && st.st_rdev == device;
}

/*
 * File in the image directory with one line "NUMBER SESSION PATH" per terminal, in ascending order. NUMBER
 * identifies /dev/pts/NUMBER. SESSION is the session that it controls, in the application's namespace, or
 * 0. PATH is the device that was opened to create it, which the images call PATH.NUMBER.
 */
#define TERMINALS_FILE "terminals"
#define TERMINALS_ENV  "SSI_TERMINALS" /* tells the preload library the path of that file */
#define TERMINALS_MAX  1000	       /* CRIU does not support higher numbers */

struct terminal {
	uint64_t file; /* ID of the files.img entry with the master's path */
	unsigned int number;
	pid_t session;
};

struct terminals {
	struct terminal *list; /* sorted by number */
	size_t n, size;	       /* elements used, bytes allocated */
};

/*
 * Loads the terminals whose master is in the images. Costs one system call if there are none. Returns 0 or
 * -errno. Call terminals_free() even on failure.
 */
int terminals_load(struct terminals *all, int images);
void terminals_free(struct terminals *all);

#endif
