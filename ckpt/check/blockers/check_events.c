// SPDX-License-Identifier: GPL-2.0
/* Checks for descriptors and IPC objects that a migration cannot preserve in full; see ckpt/events. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/check/blockers/check_events.h"
#include "ckpt/criu/terminals.h"
#include "ckpt/events/events.h"
#include "ckpt/files/created.h"
#include "ckpt/proc/mqueue_fd.h"
#include "ckpt/proc/namespaces.h"
#include "ckpt/root/app_volume.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define OWN_IPC		   "restart the application without --ipc host"
#define CRIU_MESSAGE_BYTES 8192

static bool has_unread(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	struct pollfd p = {.fd = fd, .events = POLLIN};

	return poll(&p, 1, 0) > 0;
}

/* The application's own queues have no mount point, so their links have a single slash. */
static void check_mqueue(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int queue = mqueue_reopen(f->pid, f->fd);

	if (c->ipc_host || strchr(f->link + 1, '/'))
		migration_check_add_fd(
			c, KIND_HOST_IPC, f, "a POSIX message queue of the node cannot be migrated",
			c->ipc_host ? OWN_IPC : "make the program open its queues with mq_open()");
	else if (mqueue_notifies(queue))
		migration_check_add_fd(c, KIND_MQ_NOTIFY, f,
				       "a registration with mq_notify() cannot be migrated",
				       "make the program wait for the queue with poll() or mq_receive()");
}

/*
 * A program that never reads its events must still migrate, and inotify(7) provides for the overflow. All instances
 * share one wait, which the scan at the dump does not repeat.
 */
static void check_inotify(struct migration_check *c, const struct ckpt_process_fd *f)
{
	enum { WAIT_MS = 1000, AGAIN_MS = 5000, POLL_US = 5000 };
	static int64_t until_ms;

	if (!c->notes || !has_unread(f))
		return;
	if (!c->shadow && monotonic_ms() > until_ms + AGAIN_MS)
		until_ms = monotonic_ms() + WAIT_MS;
	for (; monotonic_ms() < until_ms; usleep(POLL_US))
		if (!has_unread(f))
			return;
	migration_check_add_fd(
		c, KIND_ENVIRONMENT, f,
		"the program does not read its inotify events, so it gets IN_Q_OVERFLOW instead",
		"make the program rescan its files after that event, as inotify(7) advises");
}

static void check_packets(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);

	if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0 && ckpt_events_pipe_has_packets(fd))
		migration_check_add_fd(
			c, KIND_UNREAD, f,
			"this pipe has unread packets (O_DIRECT), which would lose their boundaries",
			"try again after the program has read them");
}

/*
 * On a volume, a position is a hash or an offset in the same ext4 file system. On shared storage it can depend on the
 * client, as with SMB and FUSE, or on a node that is the server.
 */
void check_directory_position(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);

	if (ckpt_events_directory_is_partly_read(fd) && !app_volume_has_device_number(f->st.st_dev))
		migration_check_add_fd(
			c, KIND_PENDING_INPUT, f,
			"the program is reading this directory, so entries may be skipped or repeated",
			"try again after the program has finished reading it");
}

/* F_NOTIFY makes its caller the owner of the directory's descriptor, and nothing else shows it. */
static void check_directory(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	struct f_owner_ex owner = {0};

	check_directory_position(c, f);
	if (fd >= 0 && fcntl(fd, F_GETOWN_EX, &owner) == 0 && owner.pid)
		migration_check_add_fd(c, KIND_PROCESS_ATTRIBUTE, f,
				       "notifications requested with F_NOTIFY end",
				       "restart the application without --calls all");
}

static void check_pidfd(struct migration_check *c, const struct ckpt_process_fd *f)
{
	int pid = fds_read_fdinfo_number(f, "Pid: %u"); /* -1 once the process has been reaped */
	const pid_t *own = c->pids;

	while (*own && *own != pid)
		own++;
	if (fds_read_fdinfo_number(f, "flags: %o") & O_EXCL) /* PIDFD_THREAD */
		migration_check_add_fd(c, KIND_DESCRIPTOR, f, "a pidfd for a thread cannot be migrated",
				       "make the program close it");
	else if (pid > 0 && !*own && !strchr("ZX", procfs_stat(pid).state))
		migration_check_add_fd(c, KIND_DESCRIPTOR, f,
				       "a pidfd for a process outside the application cannot be migrated",
				       "make the program close it");
}

void check_anon_inode_or_pty_fd_migratable(struct migration_check *c, const struct ckpt_process_fd *f)
{
	if (strcmp(f->link, "anon_inode:inotify") == 0)
		check_inotify(c, f);
	else if (strcmp(f->link, "anon_inode:[fanotify]") == 0 && has_unread(f))
		migration_check_add_fd(c, KIND_UNREAD, f, "this fanotify group has unread events",
				       "try again after the program has read them");
	else if (strcmp(f->link, "anon_inode:[fanotify]") == 0 &&
		 fds_read_fdinfo_number(f, "fanotify sdev:%x") >= 0)
		migration_check_add_fd(
			c, KIND_WATCH, f, "a fanotify mark on a whole file system cannot be migrated",
			"make the program mark mounts or directories, or restart it on the target node");
	else if (strcmp(f->link, "anon_inode:[timerfd]") == 0 &&
		 fds_read_fdinfo_number(f, "clockid: %u") >= CLOCK_REALTIME_ALARM)
		migration_check_add_fd(c, KIND_TIMER, f, "a timerfd on an alarm clock cannot be migrated",
				       "make the program use CLOCK_REALTIME or CLOCK_BOOTTIME");
	else if (strcmp(f->link, "anon_inode:[eventpoll]") == 0)
		check_epoll_fd_migratable(c, f);
	else if (strcmp(f->link, "anon_inode:[pidfd]") == 0)
		check_pidfd(c, f);
	else if (S_ISCHR(f->st.st_mode) && f->st.st_rdev == makedev(5, 2) &&
		 fds_read_fdinfo_number(f, "tty-index: %u") > TERMINALS_MAX)
		migration_check_add_fd(
			c, KIND_CRIU_LIMIT, f,
			"CRIU cannot migrate a pseudoterminal with a number above 1000",
			"close some of the node's terminals, and make the program open a new one");
	else if (S_ISFIFO(f->st.st_mode))
		check_packets(c, f);
	else if (S_ISDIR(f->st.st_mode))
		check_directory(c, f);
	else if (is_mqueue(f->pid, f->fd, &f->st))
		check_mqueue(c, f);
}

/* A shadow postpones its rounds instead. */
void check_blocked_calls(struct migration_check *c)
{
	bool opens_pipe = false;
	const char *harm = c->notes && c->pids && !c->shadow
				   ? ckpt_events_find_fragile_call(c->pids, &opens_pipe)
				   : nullptr;

	if (harm)
		migration_check_add(c, KIND_BLOCKED_CALL, c->root, -1, "", harm,
				    "try again after the call has returned");
	if (opens_pipe && c->split_conns && !image_root.file)
		check_awaited_pipes(c);
}

/* ---- System V objects ---- */

/* Returns true if an object in the caller's namespace was created or used at or after `time`. */
static bool used_since(time_t time)
{
	struct shmid_ds shm;
	struct semid_ds sem;
	struct msqid_ds msg;
	union {
		struct shm_info shm;
		struct seminfo sem;
		struct msginfo msg;
	} all;

	for (int i = shmctl(0, SHM_INFO, (struct shmid_ds *)&all); i >= 0; i--)
		if (shmctl(i, SHM_STAT_ANY, &shm) >= 0 && (shm.shm_ctime >= time || shm.shm_atime >= time))
			return true;
	for (int i = semctl(0, 0, SEM_INFO, &all); i >= 0; i--)
		if (semctl(i, 0, SEM_STAT_ANY, &sem) >= 0 && (sem.sem_ctime >= time || sem.sem_otime >= time))
			return true;
	for (int i = msgctl(0, MSG_INFO, (struct msqid_ds *)&all); i >= 0; i--)
		if (msgctl(i, MSG_STAT_ANY, &msg) >= 0 &&
		    (msg.msg_ctime >= time || msg.msg_stime >= time || msg.msg_rtime >= time))
			return true;
	return false;
}

/* Returns false while the application waits for its first exec on the node with its data directories. */
static bool program_started(const pid_t *pids)
{
	for (; *pids; pids++)
		if (strncmp(procfs_stat(*pids).comm, "ssi-", 4) != 0)
			return true;
	return false;
}

/* After a step of the clock, either estimate can be too late. */
static time_t start_time(const struct migration_check *c)
{
	const int64_t started_ms = (int64_t)procfs_stat(c->root).start_ticks * 1000 / sysconf(_SC_CLK_TCK);
	const time_t computed = (realtime_ms() - boottime_ms() + started_ms) / 1000;
	struct created_tmp_file_list created = created_files_query_list(c->pids);
	const time_t recorded = created.since_ns / 1000000000;

	created_files_free_list(&created);
	return recorded && recorded < computed ? recorded : computed;
}

/* The kernel does not record who knows an object's ID, so any use during the application's life counts. */
static void check_host_ipc(struct migration_check *c)
{
	if (!program_started(c->pids))
		return;
	if (used_since(start_time(c) - 1))
		migration_check_add(
			c, KIND_HOST_IPC, c->root, -1, "",
			"the application shares the node's System V objects, and some have been used "
			"since it "
			"started",
			OWN_IPC);
	else
		migration_check_add(c, KIND_ENVIRONMENT, c->root, -1, "",
				    "the node's System V objects and POSIX message queues stay here, and the "
				    "application will "
				    "see the target's",
				    OWN_IPC);
}

/* Copying a message into a smaller buffer fails with E2BIG or EINVAL, and ENOMSG ends the queue. */
static bool has_large_message(void)
{
	struct {
		long type;
		char text[CRIU_MESSAGE_BYTES];
	} copy;
	struct msginfo all;
	struct msqid_ds queue;

	for (int i = msgctl(0, MSG_INFO, (struct msqid_ds *)&all); i >= 0 && all.msgmax > CRIU_MESSAGE_BYTES;
	     i--) {
		int id = msgctl(i, MSG_STAT_ANY, &queue);

		for (msgqnum_t n = 0; id >= 0 && queue.msg_cbytes > sizeof(copy.text) && n < queue.msg_qnum;
		     n++)
			if (msgrcv(id, &copy, sizeof(copy.text), (long)n, MSG_COPY | IPC_NOWAIT) < 0 &&
			    (errno == E2BIG || errno == EINVAL))
				return true;
	}
	return false;
}

static void check_own_ipc(struct migration_check *c)
{
	_close_ int own = open("/proc/thread-self/ns/ipc", O_RDONLY | O_CLOEXEC);

	if (own < 0 || spaces_enter(c->root, "ipc", CLONE_NEWIPC) < 0)
		return;
	if (!spaces_ipc_empty() && has_large_message())
		migration_check_add(c, KIND_UNREAD, c->root, -1, "",
				    "an unread System V message of more than 8,192 bytes cannot be migrated",
				    "try again after the program has read it");
	setns(own, CLONE_NEWIPC);
}

void check_ipc_objects_migratable(struct migration_check *c)
{
	if (c->ipc_host && c->pids)
		check_host_ipc(c);
	else if (c->pids)
		check_own_ipc(c);
}
