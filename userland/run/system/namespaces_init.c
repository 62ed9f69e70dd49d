// SPDX-License-Identifier: GPL-2.0
/* PID 1 of the application's namespaces. */
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/run/system/namespaces_int.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sched.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/events/calls/closing.h"
#include "ckpt/events/calls/continuer.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/files/created.h"
#include "ckpt/proc/namespaces.h"
#include "ckpt/processes.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/appfiles/enter_session.h"
#include "userland/lib/kernel/own_processes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"

#define WORKER_PIDS 1024 /* the range for the workers, CRIU and its helpers */
#define WRAP_PID    300	 /* the kernel continues here after pid_max */

static struct app_namespaces *self; /* the copy that PID 1 and its children have */

static pid_t pid_max(void)
{
	return (pid_t)value_read("", 32768, "/proc/sys/kernel/pid_max");
}

static pid_t first_worker_pid(pid_t free_pids)
{
	const pid_t highest = pid_max() - WORKER_PIDS;

	return (free_pids > 0 && free_pids < highest ? free_pids : highest) + 1;
}

/* kill() also finds threads, and with a negative number process groups. */
static bool is_free(pid_t pid)
{
	return kill(pid, 0) < 0 && errno == ESRCH && kill(-pid, 0) < 0 && errno == ESRCH;
}

static bool is_known_worker(const struct init_request *r, pid_t pid)
{
	for (int i = 0; i < APP_NS_WORKERS; i++)
		if (r->workers[i] == pid)
			return true;
	return false;
}

/* With a reused PID, the supervisor would take an unread exit of the earlier worker for that of the new one. */
static pid_t choose_worker_pid(const struct init_request *r)
{
	const pid_t first = first_worker_pid(r->free_pids);
	pid_t pid = first;

	while (pid < first + WORKER_PIDS && (is_known_worker(r, pid) || !is_free(pid)))
		pid++;
	return pid;
}

/* Searches backwards from the last PID, because the application reaches those last. Settles for the longest range. */
static pid_t find_free_pids(void)
{
	const pid_t end = pid_max();
	pid_t pid = (pid_t)value_read("", 0, "/proc/sys/kernel/ns_last_pid"), best = 0;

	for (int left = end, length = 0, longest = 0; left && longest < WORKER_PIDS; left--, pid--) {
		if (pid < WRAP_PID) {
			pid = end - 1;
			length = 0;
		}
		length = is_free(pid) ? length + 1 : 0;
		if (length > longest) {
			longest = length;
			best = pid;
		}
	}
	return best;
}

static ssize_t receive(int fd, struct init_request *r, int *fds, int *n)
{
	ssize_t got = fdpass_recv(fd, r, sizeof(*r), fds, APP_NS_FDS, 0);

	for (*n = 0; *n < APP_NS_FDS && fds[*n] >= 0; ++*n)
		;
	return got;
}

/* The cgroup namespace has its root at the cgroup that PID 1 is in by now. */
static int init_set_up(const struct init_request *r)
{
	const char *name = self->hostname;

	closing_sockets_cgroup = r->cgroup_id;
	if (name && (unshare(CLONE_NEWUTS) < 0 || sethostname(name, strlen(name)) < 0))
		return -errno;
	if (self->own_cgroups && unshare(CLONE_NEWCGROUP) < 0)
		return -errno;
	return (self->nested ? setenv(NESTED_PIDS_ENV, "1", 1) : unsetenv(NESTED_PIDS_ENV)) < 0 ? -errno : 0;
}

/* The worker is itself in the program's PID namespace, because it could not adopt orphans otherwise. */
static pid_t fork_beside(pid_t high)
{
	pid_t pid = spaces_enter(self->first, "pid", CLONE_NEWPID) ?: ckpt_fork_with_pid_or_next_free(high);

	if (pid != 0) {
		spaces_enter(1, "pid", CLONE_NEWPID);
		return pid;
	}
	spaces_enter(self->first, "ipc", CLONE_NEWIPC);
	spaces_enter(self->first, "time", CLONE_NEWTIME);
	return 0;
}

/* Returns like fork(), but with -errno. */
static pid_t fork_for(const struct init_request *r)
{
	struct clone_args nested = {.flags = CLONE_NEWPID, .exit_signal = SIGCHLD};
	pid_t pid;

	if (r->flags & APP_NS_APART)
		return (r->flags & APP_NS_BESIDE ? fork_beside
						 : ckpt_fork_with_pid_or_next_free)(choose_worker_pid(r));
	pid = self->nested ? (pid_t)syscall(SYS_clone3, &nested, sizeof(nested)) : fork();
	return pid < 0 ? -errno : pid;
}

static pid_t init_run(const struct init_request *r, const int *fds, int n, const int *own)
{
	sigset_t none;
	pid_t pid;

	if (r->flags & APP_NS_SESSION) /* the worker must have this name from its first moment */
		prctl(PR_SET_NAME, SESSION_COMM);
	pid = fork_for(r);
	if (pid != 0) {
		prctl(PR_SET_NAME, INIT_COMM);
		return pid;
	}
	for (int i = 0; i < 3; i++)
		close(own[i]);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, nullptr);
	_exit(r->fn(r->blob, fds, n));
}

static void init_report_exit(int events, pid_t pid, int status)
{
	struct init_exit e = {pid, status};

	if (send(events, &e, sizeof(e), MSG_NOSIGNAL) < 0)
		_exit(0);
}

static void init_reap(int events)
{
	int status;
	pid_t pid;

	while ((pid = continuer_wait_for_child(&status)) > 0)
		init_report_exit(events, pid, status);
}

/* A worker that is not our child, and the pidfd that reports its exit. */
static struct {
	pid_t pid;
	int fd;
} below = {.fd = -1};

static pid_t init_run_below(const struct init_request *r, const int *fds, int n, const int *own)
{
	pid_t pid = -ECHILD, above;
	int p[2];

	if (pipe2(p, O_CLOEXEC) < 0)
		return -errno;
	above = ckpt_fork_with_pid_or_next_free(APP_NS_FIRST);
	if (above == 0) {
		setsid();
		pid = init_run(r, fds, n, own);
		_exit(write(p[1], &pid, sizeof(pid)) < 0 || pid < 0 ? 1 : r->above(nullptr, nullptr, 0));
	}
	close(p[1]);
	if (above < 0)
		pid = above;
	else if (read(p[0], &pid, sizeof(pid)) == sizeof(pid) && pid > 0)
		below.fd = pidfd_open(below.pid = pid, 0);
	close(p[0]);
	return pid;
}

static void init_below_ended(int events)
{
	close(below.fd);
	below.fd = -1;
	init_report_exit(events, below.pid, 0);
}

static void init_serve_request(int ctl, const int *own)
{
	static struct init_request r;
	int fds[APP_NS_FDS], n = 0;
	pid_t answer;

	if (receive(ctl, &r, fds, &n) <= 0)
		_exit(0); /* the supervisor has exited; this kills the whole namespace */
	if (r.op == REQUEST_RUN)
		self->first = r.pid;
	if (r.op == REQUEST_SET_UP)
		answer = init_set_up(&r);
	else if (r.op == REQUEST_FREE_PIDS)
		answer = find_free_pids();
	else if (r.op == REQUEST_KILL)
		answer = kill(r.pid, r.sig) < 0 ? -errno : 0;
	else
		answer = r.above ? init_run_below(&r, fds, n, own) : init_run(&r, fds, n, own);
	while (n > 0)
		close(fds[--n]);
	if (send(ctl, &answer, sizeof(answer), MSG_NOSIGNAL) < 0)
		_exit(0);
}

/* Closes all fds inherited from the supervisor, or its streams would never reach EOF. */
static void init_fds(int ctl, int events)
{
	int null = open("/dev/null", O_RDWR);

	ctl = fcntl(ctl, F_DUPFD, 10);
	events = fcntl(events, F_DUPFD, 10);
	for (int i = 0; i < 3; i++)
		dup2(null, i);
	dup2(ctl, 3);
	dup2(events, 4);
	for (int fd = 3; fd <= 4; fd++)
		fcntl(fd, F_SETFD, FD_CLOEXEC);
	close_range(5, ~0U, 0);
}

static void keep_node_run_dir(void)
{
	_close_ int dir = open(SANDBOX_RUN_DIR, O_PATH | O_DIRECTORY | O_CLOEXEC);

	dup3(dir, SANDBOX_NODE_RUN_FD, O_CLOEXEC);
}

/*
 * A start can begin just before ssi-fence removes its mount from cgroup.freeze. That removal does not propagate from a
 * private mount, and the copy would block every migration.
 */
static void detach_fence_mount(void)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CGROUP_SLICE "/cgroup.freeze", cgroup_root() ?: "");
	while (umount2(path, MNT_DETACH) == 0)
		;
}

[[noreturn]] static void init_main(const char *name, int ctl, int events, bool own_shm)
{
	struct pollfd p[4 + CREATED_POLLS];
	sigset_t chld;
	int own[3];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	prctl(PR_SET_NAME, INIT_COMM);
	setsid();
	init_fds(ctl, events);
	keep_node_run_dir();
	p[3] = (struct pollfd){.fd = continuer_start(), .events = POLLIN};
	parking_set_continuer(1);
	if (p[3].fd < 0 || mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) < 0 ||
	    mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) < 0)
		_exit(1);
	detach_fence_mount();
	/*
	 * Use a private devpts instance, so that the application's pty numbers (sshd, script, tmux) are
	 * also free on the target node.
	 */
	mount("devpts", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC,
	      "newinstance,ptmxmode=0666,mode=0620,gid=5");
	/*
	 * Use a private /dev/shm, so that POSIX shared memory and semaphores migrate with the application
	 * without name conflicts.
	 */
	if (own_shm && mount("shm", CKPT_SHM, "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777") < 0)
		_exit(1);
	created_files_watcher_start(name, self->scope, p + 4);
	sigemptyset(&chld);
	sigaddset(&chld, SIGCHLD);
	sigprocmask(SIG_SETMASK, &chld, nullptr);
	own[0] = 3;
	own[1] = 4;
	own[2] = signalfd(-1, &chld, SFD_CLOEXEC | SFD_NONBLOCK);
	p[0] = (struct pollfd){.fd = 3, .events = POLLIN};
	p[1] = (struct pollfd){.fd = own[2], .events = POLLIN};
	for (;;) {
		struct signalfd_siginfo si;

		p[2] = (struct pollfd){.fd = below.fd, .events = POLLIN};
		if (poll(p, 4 + CREATED_POLLS, continuer_run()) < 0)
			continue;
		created_files_watcher_handle_events(p + 4);
		if (p[2].revents)
			init_below_ended(4);
		if (p[1].revents && read(own[2], &si, sizeof(si)) > 0)
			init_reap(4);
		if (p[0].revents)
			init_serve_request(3, own);
	}
}

pid_t app_ns_start_init(struct app_namespaces *s, const char *name, int ctl, int events, bool own_shm)
{
	struct clone_args args = {.flags = CLONE_NEWPID | CLONE_NEWNS, .exit_signal = SIGCHLD};
	pid_t pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));

	self = s;
	if (pid == 0)
		init_main(name, ctl, events, own_shm);
	parking_set_continuer(pid);
	return pid < 0 ? -errno : pid;
}
