/* SPDX-License-Identifier: GPL-2.0 */
/* Iterates over the open file descriptors of processes. See fds.c. */
#ifndef SSI_CKPT_FDS_H
#define SSI_CKPT_FDS_H

#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/bpf/inspect/open_sockets.h"

struct ckpt_process_fd {
	pid_t pid;
	int fd;
	const char *link; /* target of the /proc link; "" in a struct ckpt_fd_list, or if it is too long */
	const int *pidfd; /* the process's pidfd during an iteration, or NULL */
	struct stat st;	  /* stat of the open file */
	/* set in a struct ckpt_fd_list and for plain sockets in a snapshot; otherwise family is 0 */
	struct open_socket socket;
};

/* A sorted set of fds. PIDs are those of the application's namespace. */
struct fds_pid_fd_set {
	struct fds_name {
		pid_t inner;
		int fd;
	} *names;
	size_t n;
};

void fds_pid_fd_set_sort(struct fds_pid_fd_set *set);
/* A NULL set is empty. */
bool fds_pid_fd_set_contains(const struct fds_pid_fd_set *set, pid_t inner, int fd);

/*
 * Until fds_iteration_filter_clear(), iterations visit only these fds of the frozen process, and do not read its
 * directory. The numbers must be in ascending order. fds_iteration_filter_get() returns NULL for other processes.
 */
struct fds_iteration_filter {
	pid_t pid;
	size_t n;
	int fd[];
};

void fds_iteration_filter_set(pid_t pid, const int *fds, size_t n);
const struct fds_iteration_filter *fds_iteration_filter_get(pid_t pid);
void fds_iteration_filter_clear(void);
/* Calls fn with /proc/PID/fd and the name of each fd in it. */
void fds_for_each_proc_fd_dir_entry(pid_t pid, void (*fn)(void *arg, int dir, const char *name), void *arg);

/* Calls fn for each open file of each process. Processes that exit in the meantime are skipped. */
void fds_for_each(const pid_t *pids, void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg);
/*
 * A check iterates over the same processes many times, and forked workers may share hundreds of files. While
 * a snapshot of `pids` exists, fds_for_each() with this very pointer reads nothing from /proc. It also skips an
 * fd that the preceding process has under the same number and user, unless it holds a file lock.
 *
 * If there already is a snapshot, fds_snapshot_begin() returns NULL, which fds_snapshot_end() ignores.
 *
 * Running processes are examined only in snapshots, which never touch an fd for which open_socket_is_plain()
 * holds. That needs fds_lister; see lib/kernel/running_fds.h.
 */
struct fds_snapshot *fds_snapshot_begin(const pid_t *pids);
/*
 * A redundant process has only files, mappings and namespaces that others in `pids` have too. The snapshot lists just
 * its IP sockets, and searches for files may skip it. The list is 0-terminated, or NULL.
 */
struct fds_snapshot *fds_snapshot_begin_without(const pid_t *pids, const pid_t *redundant);
bool fds_process_is_redundant(pid_t pid);
void fds_snapshot_end(struct fds_snapshot **s);
bool fds_has_snapshot_of_pids(const pid_t *pids);
#define _fds_snapshot_ __attribute__((cleanup(fds_snapshot_end))) struct fds_snapshot
/*
 * Like procfs_open() for maps, but a snapshot reads each process only once. Close the file before the snapshot ends.
 * Threads may open those of different processes at once.
 */
struct procfs fds_open_maps(pid_t pid);
/*
 * Like fds_for_each() for one process, but does not read the links. An fd for which leave_out() returns true is
 * skipped before it is examined.
 */
void fds_for_each_of_pid_filtered(pid_t pid, bool (*leave_out)(void *arg, int fd),
				  void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg);
/* Duplicates the process's fd into this process. Returns the new fd, which the caller closes, or -errno. */
int fds_dup_from_process(const struct ckpt_process_fd *f);
/* Fills in the device, inode and mode. */
struct stat fds_stat_from_socket_info(const struct open_socket *s);
/* Returns true if the process holds a lease on the file. Opening the file would signal that process. */
bool fds_has_file_lease(const struct ckpt_process_fd *f);
/* Opens a regular file for reading, unless that would break a lease. Returns the new fd or -errno. */
int fds_reopen_for_reading(const struct ckpt_process_fd *f);
/* Returns the PID of a process in its own namespace, or 0 if it has exited. */
pid_t process_pid_in_own_namespace(pid_t pid);
/* Also stores the process group and session, which are 0 if they lie outside that namespace. */
pid_t process_ns_pid_pgid_sid(pid_t pid, pid_t *group, pid_t *session);
/* Returns the effective UID of the process, or -1 if it cannot be read. */
uid_t process_effective_uid(pid_t pid);
/* Scans the fd's fdinfo for one unsigned number with an sscanf() format. Returns -1 if no line matches. */
int fds_read_fdinfo_number(const struct ckpt_process_fd *f, const char *format);
/* Returns O_RDONLY, O_WRONLY or O_RDWR. */
int fds_access_mode(const struct ckpt_process_fd *f);
/* Returns true for the unnamed pipe with this inode. A named pipe may have the same number. */
bool fds_is_unnamed_pipe(const struct ckpt_process_fd *f, uint64_t inode);

#endif
