/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Process-tree snapshots: the processes, their parents and their open files, read from the kernel or from
 * CRIU's images. After each dump and each restore, the two snapshots are compared to verify that nothing
 * was lost. PIDs are those of the application's PID namespace.
 *
 * Harmless differences are not recorded or not compared: inode numbers (only sharing matters), the command
 * name set by exec, memory, and epoll and inotify state (these count as
 * plain files). The thread count is stable because CRIU keeps seizing threads until it finds no new ones. A
 * process killed after that counts as a difference, because the images would resurrect it.
 */
#ifndef SSI_CKPT_PROCTREE_H
#define SSI_CKPT_PROCTREE_H

#include <stdint.h>
#include <sys/types.h>

#include "ckpt/proc/fds.h"
#include "ckpt/sockets/sockets.h"

struct proctree_process {
	pid_t pid, parent, group, session; /* parent is 0 if it is not in the snapshot */
	unsigned int threads;		   /* 0 for a zombie */
	bool headless;			   /* the main thread has exited */
	char name[16];			   /* "" if unknown */
};

enum proctree_kind { PROCTREE_FILE, PROCTREE_PIPE, PROCTREE_SOCKET };
/* PROCTREE_LISTENS includes bound datagram sockets */
enum proctree_state { PROCTREE_OTHER, PROCTREE_LISTENS, PROCTREE_CONNECTED };

struct proctree_open_fd {
	pid_t pid;
	int fd;
	enum proctree_kind kind;
	uint64_t thing; /* identity of a pipe or socket, equal for all fds that share it; 0 if unknown */
	enum proctree_state state;
	uint16_t port, peer; /* valid unless state is PROCTREE_OTHER */
};

struct proctree_snapshot {
	struct proctree_process *process;
	struct proctree_open_fd *file;
	size_t processes, files;
	size_t process_size, file_size; /* allocated bytes */
};

void proctree_snapshot_add_process(struct proctree_snapshot *c, const struct proctree_process *p);
void proctree_snapshot_add_fd(struct proctree_snapshot *c, const struct proctree_open_fd *f);
void proctree_snapshot_free(struct proctree_snapshot *c);

/*
 * Checks that `is` contains everything in `was`, with the same relationships and no additional process.
 * Additional files are allowed, because CRIU keeps its own open until the processes resume. Returns 0, or
 * -EXDEV with the first difference in `error`. Sorts both snapshots.
 */
int proctree_snapshot_verify_nothing_lost(struct proctree_snapshot *was, struct proctree_snapshot *is,
					  char error[CKPT_ERROR_MAX]);

/*
 * Finds a process that CRIU cannot restore below `root`, the root process of the images. Sorts c.
 *   PROCTREE_LOST      its parent is not in the snapshot
 *   PROCTREE_STRAY     no ancestor leads its session (CRIU handles this only for children of root)
 *   PROCTREE_HEADLESS  its main thread has exited
 *   PROCTREE_DESERTED  the leader of its process group has joined another, and CRIU would wait for it forever
 */
enum proctree_problem {
	PROCTREE_RESTORABLE,
	PROCTREE_LOST,
	PROCTREE_STRAY,
	PROCTREE_HEADLESS,
	PROCTREE_DESERTED
};
enum proctree_problem proctree_find_unrestorable_process(struct proctree_snapshot *c, pid_t root,
							 const struct proctree_process **who);

/* Takes a snapshot of the processes without their open files. Returns 0 or -errno. */
int proctree_snapshot_from_kernel_without_fds(struct proctree_snapshot *c, const pid_t *pids);
/*
 * Take a snapshot of frozen processes, from the kernel or from the images. `connections` says whether the
 * images contain the TCP connections. `but` (may be NULL) lists fds to omit and must match those omitted
 * from `all`. Both return 0 or -errno.
 */
int proctree_snapshot_from_kernel(struct proctree_snapshot *c, const pid_t *pids,
				  const struct ckpt_fd_list *all, bool connections);
int proctree_snapshot_from_images(struct proctree_snapshot *c, const char *images,
				  const struct fds_pid_fd_set *but, bool connections);

#endif
