/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Process-tree snapshots: the processes, their parents and their open files, read from the kernel or from
 * CRIU's images. After each dump and each restore, the two snapshots are compared to verify that nothing
 * was lost. PIDs are those of the application's PID namespace.
 *
 * Harmless differences are not recorded or not compared: inode numbers (only sharing matters), the command
 * name set by exec, memory (which may be restored lazily), and epoll and inotify state (these count as
 * plain files). The thread count is stable because CRIU keeps seizing threads until it finds no new ones. A
 * process killed after that counts as a difference, because the images would resurrect it.
 */
#ifndef SSI_CKPT_CENSUS_H
#define SSI_CKPT_CENSUS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/fds.h"
#include "ckpt/sockets.h"

struct census_process {
	pid_t pid, parent, group, session; /* parent is 0 if it is not in the snapshot */
	unsigned int threads;		   /* 0 for a zombie */
	bool headless;			   /* the main thread has exited */
	char name[16];			   /* "" if unknown */
};

enum census_kind { CENSUS_FILE, CENSUS_PIPE, CENSUS_SOCKET };
/* CENSUS_LISTENS includes bound datagram sockets */
enum census_state { CENSUS_OTHER, CENSUS_LISTENS, CENSUS_CONNECTED };

struct census_file {
	pid_t pid;
	int fd;
	enum census_kind kind;
	uint64_t thing; /* identity of a pipe or socket, equal for all fds that share it; 0 if unknown */
	enum census_state state;
	uint16_t port, peer; /* valid unless state is CENSUS_OTHER */
};

struct census {
	struct census_process *process;
	struct census_file *file;
	size_t processes, files;
	size_t process_size, file_size; /* allocated bytes */
};

void census_add_process(struct census *c, const struct census_process *p);
void census_add_file(struct census *c, const struct census_file *f);
void census_free(struct census *c);

/*
 * Checks that `is` contains everything in `was`, with the same relationships and no additional process.
 * Additional files are allowed, because CRIU keeps its own open until the processes resume. Returns 0, or
 * -EXDEV with the first difference in `error`. Sorts both snapshots.
 */
int census_compare(struct census *was, struct census *is, char error[CKPT_ERROR_MAX]);

/*
 * Finds a process that CRIU cannot restore below `root`, the root process of the images. Sorts c.
 *   CENSUS_LOST      its parent is not in the snapshot
 *   CENSUS_STRAY     no ancestor leads its session (CRIU handles this only for children of root)
 *   CENSUS_HEADLESS  its main thread has exited
 */
enum census_oddity { CENSUS_EVEN, CENSUS_LOST, CENSUS_STRAY, CENSUS_HEADLESS };
enum census_oddity census_odd(struct census *c, pid_t root, const struct census_process **who);

/* Takes a snapshot of the processes without their open files. Returns 0 or -errno. */
int census_of_processes(struct census *c, const pid_t *pids);
/*
 * Take a snapshot of frozen processes, from the kernel or from the images. `connections` says whether the
 * images contain the TCP connections. `but` (may be NULL) lists fds to omit and must match those omitted
 * from `all`. Both return 0 or -errno.
 */
int census_of_kernel(struct census *c, const pid_t *pids, const struct ckpt_open *all, bool connections);
int census_of_images(struct census *c, const char *images, const struct fds_set *but, bool connections);

#endif
