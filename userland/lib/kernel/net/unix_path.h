/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the file of a UNIX socket. getsockname() returns the name that was given to bind(), but the program
 * may have renamed the file since, or may run in a chroot.
 */
#ifndef SSI_UNIX_PATH_H
#define SSI_UNIX_PATH_H

#include <limits.h>
#include <sys/types.h>

#define SIOCUNIXFILE 0x89E0 /* <linux/un.h> conflicts with libc's struct sockaddr_un */

enum unix_path {
	UNIX_PATH_NONE,	    /* the socket has no file, or the file was removed */
	UNIX_PATH_BOUND,    /* the bound name leads to the file */
	UNIX_PATH_CHROOTED, /* the bound name leads to the file only within the process's root directory */
	UNIX_PATH_RENAMED, /* the file has another name, or the kernel's path does not show where a relative one begins */
	UNIX_PATH_UNKNOWN, /* the file has a hard link, which is not in the directory where it was bound */
};

/*
 * `sock` is a duplicate of a socket of process `pid`. Unless the result is NONE or UNKNOWN, `path` receives
 * the file's path, without symlinks and relative to the root of the process's mount namespace.
 */
enum unix_path unix_path_find(pid_t pid, int sock, char path[PATH_MAX]);

static inline bool unix_path_exists(enum unix_path is)
{
	return is != UNIX_PATH_NONE && is != UNIX_PATH_UNKNOWN;
}

/*
 * CRIU derives the directory of a relative name by removing that name, less one "./", from the kernel's path. Returns true
 * if that fails.
 */
bool unix_path_hides_relative_name(int sock);

/* Returns true if the socket is unconnected, was bound to an absolute path, and has no file left. */
bool unix_path_is_given_up(int sock);

/* Opens the socket's file with O_PATH. Returns -1 if the socket has none. */
int unix_path_open(int sock);

#endif
