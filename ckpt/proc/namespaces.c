// SPDX-License-Identifier: GPL-2.0
/*
 * CRIU forks a helper to dump each namespace that it does not share with the processes. To avoid that cost,
 * the worker joins the namespaces that hold nothing to dump: the time namespace, which CRIU created in an
 * earlier restore, and the IPC namespace if it is equivalent to the fresh one on the target.
 *
 * Pre-copy iterations join the time namespace too. If a process seems to have started after the previous
 * images were written, CRIU assumes PID reuse and dumps it in full, so all images must use the same clock.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ipc.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <unistd.h>

#include "ckpt/proc/namespaces.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define LIMITS_MAX 1024

int spaces_enter(pid_t root, const char *what, int type)
{
	char path[64];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "/proc/%d/ns/%s", root, what);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd < 0 || setns(fd, type) < 0 ? -errno : 0;
}

/* Reads the sysctls of the current IPC namespace, which an administrator may have changed. */
static size_t read_limits(char out[LIMITS_MAX])
{
	static const char *const files[] = {"kernel/msgmax",	     "kernel/msgmnb",
					    "kernel/msgmni",	     "kernel/sem",
					    "kernel/shmall",	     "kernel/shmmax",
					    "kernel/shmmni",	     "kernel/shm_rmid_forced",
					    "fs/mqueue/msg_default", "fs/mqueue/msg_max",
					    "fs/mqueue/queues_max",  "fs/mqueue/msgsize_default",
					    "fs/mqueue/msgsize_max"};
	size_t len = 0;

	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		char path[64];
		_close_ int fd = -1;
		ssize_t n;

		snprintf(path, sizeof(path), "/proc/sys/%s", files[i]);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		n = fd < 0 ? 0 : read(fd, out + len, LIMITS_MAX - len);
		len += n > 0 ? (size_t)n : 0;
	}
	return len;
}

bool spaces_ipc_empty(void)
{
	struct shm_info shm = {0};
	struct seminfo sem = {0};
	struct msginfo msg = {0};

	return shmctl(0, SHM_INFO, (struct shmid_ds *)&shm) >= 0 && semctl(0, 0, SEM_INFO, &sem) >= 0 &&
	       msgctl(0, MSG_INFO, (struct msqid_ds *)&msg) >= 0 && !shm.used_ids && !sem.semusz &&
	       !msg.msgpool;
}

bool spaces_join(pid_t root, bool ipc)
{
	_close_ int own = open("/proc/self/ns/ipc", O_RDONLY | O_CLOEXEC);
	char fresh[LIMITS_MAX], theirs[LIMITS_MAX];
	size_t n;

	spaces_enter(root, "time", CLONE_NEWTIME);
	if (!ipc || own < 0 || unshare(CLONE_NEWIPC) < 0)
		return false;
	n = read_limits(fresh);
	if (spaces_enter(root, "ipc", CLONE_NEWIPC) == 0 && spaces_ipc_empty() && read_limits(theirs) == n &&
	    memcmp(fresh, theirs, n) == 0)
		return true;
	setns(own, CLONE_NEWIPC);
	return false;
}
