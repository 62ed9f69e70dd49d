// SPDX-License-Identifier: GPL-2.0
/*
 * Creates the application's namespaces and implements their PID 1. One socket carries synchronous requests
 * to PID 1, and another reports child exits.
 */
#include "userland/run/base/namespaces.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <linux/sched.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/files/created.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/namespaces.h"
#include "ckpt/processes.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/dirs.h"
#include "userland/lib/util/fdpass.h"
#include "userland/lib/util/log.h"

#define HIGH_PIDS 1024 /* worker PIDs start this far below pid_max */

struct request {
	enum { REQUEST_SET_UP, REQUEST_RUN, REQUEST_KILL } op;
	pid_t pid; /* the process to signal, or the current value of space.first */
	int sig;
	int flags;
	space_fn *fn, *above; /* if `above` is NULL, `fn` runs as a child of PID 1 */
	char blob[SPACE_BLOB];
};

struct ended {
	pid_t pid;
	int status;
};

/* ---- Code that runs in PID 1 ---- */

static struct space *self; /* the copy that PID 1 and its children have */

static long high_pid_base(void)
{
	return value_read("", 32768, "/proc/sys/kernel/pid_max") - HIGH_PIDS;
}

static ssize_t receive(int fd, struct request *r, int *fds, int *n)
{
	ssize_t got = fdpass_recv(fd, r, sizeof(*r), fds, SPACE_FDS, 0);

	for (*n = 0; *n < SPACE_FDS && fds[*n] >= 0; ++*n)
		;
	return got;
}

/* The cgroup namespace has its root at the cgroup that PID 1 is in by now. */
static int init_set_up(void)
{
	const char *name = self->hostname;

	if (name && (unshare(CLONE_NEWUTS) < 0 || sethostname(name, strlen(name)) < 0))
		return -errno;
	if (self->own_cgroups && unshare(CLONE_NEWCGROUP) < 0)
		return -errno;
	return (self->nested ? setenv(NESTED_PIDS_ENV, "1", 1) : unsetenv(NESTED_PIDS_ENV)) < 0 ? -errno : 0;
}

/* The worker is itself in the program's PID namespace, because it could not adopt orphans otherwise. */
static pid_t fork_beside(pid_t high)
{
	pid_t pid = spaces_enter(self->first, "pid", CLONE_NEWPID) ?: ckpt_fork_at(high);

	if (pid != 0) {
		spaces_enter(1, "pid", CLONE_NEWPID);
		return pid;
	}
	spaces_enter(self->first, "ipc", CLONE_NEWIPC);
	spaces_enter(self->first, "time", CLONE_NEWTIME);
	return 0;
}

/* Returns like fork(), but with -errno. */
static pid_t fork_for(int flags)
{
	struct clone_args nested = {.flags = CLONE_NEWPID, .exit_signal = SIGCHLD};
	pid_t pid;

	if (flags & SPACE_APART)
		return (flags & SPACE_BESIDE ? fork_beside : ckpt_fork_at)((pid_t)high_pid_base() + 1);
	pid = self->nested ? (pid_t)syscall(SYS_clone3, &nested, sizeof(nested)) : fork();
	return pid < 0 ? -errno : pid;
}

static pid_t init_run(const struct request *r, const int *fds, int n, const int *own)
{
	pid_t pid = fork_for(r->flags);
	sigset_t none;

	if (pid != 0)
		return pid;
	for (int i = 0; i < 3; i++)
		close(own[i]);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	_exit(r->fn(r->blob, fds, n));
}

static void init_report_exit(int events, pid_t pid, int status)
{
	struct ended e = {pid, status};

	if (send(events, &e, sizeof(e), MSG_NOSIGNAL) < 0)
		_exit(0);
}

static void init_reap(int events)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		init_report_exit(events, pid, status);
}

/* A worker that is not our child, and the pidfd that reports its exit. */
static struct {
	pid_t pid;
	int fd;
} below = {.fd = -1};

static pid_t init_run_below(const struct request *r, const int *fds, int n, const int *own)
{
	pid_t pid = -ECHILD, above;
	int p[2];

	if (pipe2(p, O_CLOEXEC) < 0)
		return -errno;
	above = ckpt_fork_at(SPACE_FIRST);
	if (above == 0) {
		setsid();
		pid = init_run(r, fds, n, own);
		_exit(write(p[1], &pid, sizeof(pid)) < 0 || pid < 0 ? 1 : r->above(NULL, NULL, 0));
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

static void init_request(int ctl, const int *own)
{
	static struct request r;
	int fds[SPACE_FDS], n = 0;
	pid_t answer;

	if (receive(ctl, &r, fds, &n) <= 0)
		_exit(0); /* the supervisor has exited; this kills the whole namespace */
	if (r.op == REQUEST_RUN)
		self->first = r.pid;
	if (r.op == REQUEST_SET_UP)
		answer = init_set_up();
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

static void __attribute__((noreturn)) init_main(const char *name, int ctl, int events, bool own_shm)
{
	struct pollfd p[3 + CREATED_POLLS];
	sigset_t chld;
	int own[3];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	prctl(PR_SET_NAME, "ssi-run-init");
	setsid();
	init_fds(ctl, events);
	if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0 ||
	    mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) < 0)
		_exit(1);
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
	created_watch_start(name, p + 3);
	sigemptyset(&chld);
	sigaddset(&chld, SIGCHLD);
	sigprocmask(SIG_SETMASK, &chld, NULL);
	own[0] = 3;
	own[1] = 4;
	own[2] = signalfd(-1, &chld, SFD_CLOEXEC | SFD_NONBLOCK);
	p[0] = (struct pollfd){.fd = 3, .events = POLLIN};
	p[1] = (struct pollfd){.fd = own[2], .events = POLLIN};
	for (;;) {
		struct signalfd_siginfo si;

		p[2] = (struct pollfd){.fd = below.fd, .events = POLLIN};
		if (poll(p, 3 + CREATED_POLLS, -1) < 0)
			continue;
		created_watch_serve(p + 3);
		if (p[2].revents)
			init_below_ended(4);
		if (p[1].revents && read(own[2], &si, sizeof(si)) > 0)
			init_reap(4);
		if (p[0].revents)
			init_request(3, own);
	}
}

/* ---- Code that runs in the supervisor ---- */

static int transact(struct space *s, const struct request *r, size_t len, const int *fds, int n)
{
	ssize_t sent;
	pid_t answer;

	if (s->init <= 0)
		return -ESRCH;
	sent = fdpass_send(s->ctl, r, len, fds, n, 0);
	if (sent < 0)
		return (int)sent;
	if (recv(s->ctl, &answer, sizeof(answer), 0) != sizeof(answer))
		return -ESRCH;
	return answer;
}

/* Replaces `old` with `pid` in the worker table, where 0 marks a free slot. */
static void replace_worker(struct space *s, pid_t old, pid_t pid, int flags)
{
	for (int i = 0; i < SPACE_WORKERS; i++) {
		if (s->workers[i] != old)
			continue;
		s->workers[i] = pid;
		s->session[i] = flags & SPACE_SESSION;
		return;
	}
}

static pid_t run_in(struct space *s, space_fn *above, space_fn *fn, const char *blob, const int *fds, int n,
		    int flags)
{
	static struct request r;
	size_t len = blob ? strlen(blob) + 1 : 1;
	pid_t pid;

	if (len > SPACE_BLOB || n > SPACE_FDS)
		return -EMSGSIZE;
	r.op = REQUEST_RUN;
	r.pid = s->first;
	r.flags = flags;
	r.fn = fn;
	r.above = above;
	memcpy(r.blob, blob ? blob : "", len);
	pid = space_set_up(s) ?: transact(s, &r, offsetof(struct request, blob) + len, fds, n);
	if (pid > 0 && flags & SPACE_APART)
		replace_worker(s, 0, pid, flags);
	return pid;
}

pid_t space_run(struct space *s, space_fn *fn, const char *blob, const int *fds, int n, int flags)
{
	return run_in(s, NULL, fn, blob, fds, n, flags);
}

pid_t space_run_below(struct space *s, space_fn *above, space_fn *fn, const char *blob, const int *fds, int n)
{
	return run_in(s, above, fn, blob, fds, n, SPACE_APART);
}

static int kill_from_outside(const struct space *s, pid_t pid, int sig);

int space_kill(struct space *s, pid_t pid, int sig)
{
	static struct request r;

	if (!pid)
		return -ESRCH;
	if (s->init > 0 && cgroup_is_fenced(s->cgroup))
		return kill_from_outside(s, pid, sig);
	r.op = REQUEST_KILL;
	r.pid = pid;
	r.sig = sig;
	return transact(s, &r, offsetof(struct request, blob) + 1, NULL, 0);
}

void space_kill_workers(struct space *s, int sig)
{
	for (int i = 0; i < SPACE_WORKERS; i++)
		if (s->workers[i])
			space_kill(s, -s->workers[i], sig);
}

int space_set_up(struct space *s)
{
	static struct request r;

	if (s->is_set_up)
		return 0;
	s->is_set_up = true;
	r.op = REQUEST_SET_UP;
	return transact(s, &r, offsetof(struct request, blob) + 1, NULL, 0);
}

static void child_ended(struct watch *w, short revents)
{
	struct space *s = w->arg;
	struct ended e;

	if (recv(w->fd, &e, sizeof(e), MSG_DONTWAIT) == sizeof(e)) {
		replace_worker(s, e.pid, 0, 0);
		s->ended(s, e.pid, e.status);
	} else if (revents & POLLHUP)
		loop_unwatch(w); /* the exit of PID 1 is reported by SIGCHLD */
}

static pid_t start_init(const char *name, int ctl, int events, bool own_shm)
{
	struct clone_args args = {.flags = CLONE_NEWPID | CLONE_NEWNS, .exit_signal = SIGCHLD};
	pid_t pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));

	if (pid == 0)
		init_main(name, ctl, events, own_shm);
	return pid < 0 ? -errno : pid;
}

int space_open(struct space *s, const char *name, bool own_shm)
{
	int ctl[2] = {-1, -1}, events[2] = {-1, -1}, err;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ctl) < 0 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, events) < 0)
		return -errno;
	self = s;
	s->first = s->nested ? 0 : SPACE_FIRST;
	s->ctl = ctl[0];
	s->events = (struct watch){.fd = events[0], .events = POLLIN, .fn = child_ended, .arg = s};
	s->init = start_init(name, ctl[1], events[1], own_shm);
	close(ctl[1]);
	close(events[1]);
	loop_watch(&s->events);
	if (s->init < 0) {
		err = s->init;
		log_err("cannot create namespaces: %s; run as root on a kernel with PID namespaces",
			strerror(-err));
		s->init = 0;
		space_close(s);
		return err;
	}
	err = cgroup_scope(name, s->init, &s->terms, s->cgroup, sizeof(s->cgroup), &s->cgroup_id);
	s->is_set_up = false;
	if (err == 0 && !cgroup_is_fenced(s->cgroup))
		err = space_set_up(s);
	if (err < 0) {
		log_err("cannot set up the application's namespaces and cgroup: %s", strerror(-err));
		space_close(s);
	}
	return err;
}

void space_close(struct space *s)
{
	loop_unwatch(&s->events);
	if (s->events.fd >= 0)
		close(s->events.fd);
	if (s->ctl >= 0)
		close(s->ctl);
	s->ctl = s->events.fd = -1;
	if (s->init > 0) {
		kill(s->init, SIGKILL);
		while (waitpid(s->init, NULL, 0) < 0 && errno == EINTR)
			;
	}
	s->init = 0;
	memset(s->workers, 0, sizeof(s->workers));
	memset(s->session, 0, sizeof(s->session));
	if (s->cgroup[0])
		cgroup_remove(s->cgroup);
	s->cgroup[0] = '\0';
}

void space_reap(struct space *s)
{
	if (s->init <= 0 || waitpid(s->init, NULL, WNOHANG) != s->init)
		return;
	s->init = 0;
	space_close(s);
	s->lost(s);
}

/* ---- Process enumeration ---- */

static ino_t pid_ns_of(pid_t pid)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	return stat(path, &st) < 0 ? 0 : st.st_ino;
}

struct pids {
	pid_t *list; /* zero-terminated */
	size_t n, room;
};

static void pids_add(struct pids *p, pid_t pid)
{
	pid_t *more;

	if (p->n + 2 > p->room) {
		more = realloc(p->list, (p->room * 2 + 64) * sizeof(*more));
		if (!more)
			return;
		p->list = more;
		p->room = p->room * 2 + 64;
	}
	p->list[p->n++] = pid;
	p->list[p->n] = 0;
}

/* Adds the children of one thread from /proc. Returns -ENOENT if the kernel lacks the children file. */
static int children_of(struct pids *p, pid_t pid, const char *tid)
{
	char path[96];
	_free_ char *line = NULL;
	size_t size = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/task/%.16s/children", pid, tid);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	if (getline(&line, &size, f) > 0) {
		char *word, *rest = line;

		while ((word = strsep(&rest, " ")))
			if (*word)
				pids_add(p, (pid_t)strtol(word, NULL, 10));
	}
	fclose(f);
	return 0;
}

/* Every process in the namespace descends from its PID 1, during a restore through CRIU. */
static int walk_children(struct pids *p, pid_t init)
{
	size_t at = p->n;
	pid_t pid = init;

	for (;;) {
		int err;

		proc_each_thread(e, pid)
			if ((err = children_of(p, pid, e.name)) < 0 && pid == init)
				return err;
		if (at >= p->n)
			return 0;
		pid = p->list[at++];
	}
}

/* Fallback for kernels without /proc/PID/task/TID/children: scans all processes. */
static void scan_all(struct pids *p, pid_t init)
{
	ino_t ns = pid_ns_of(init);

	proc_each_process(e)
		if (ns && e.number != init && pid_ns_of(e.number) == ns)
			pids_add(p, e.number);
}

/* Returns the ID in the status line `key` of a process, as PID 1 sees it. */
static pid_t id_in_space(const struct space *s, pid_t pid, const char *key)
{
	int depth = 0;

	while (procfs_status(s->init, "NSpid", depth + 1, 0))
		depth++;
	return (pid_t)procfs_status(pid, key, depth, 0);
}

/* Does the work of a frozen PID 1. The signal stays pending until the thaw, unless it is fatal. */
static int kill_from_outside(const struct space *s, pid_t pid, int sig)
{
	struct pids p = {0};
	int err = -ESRCH;

	if (walk_children(&p, s->init) < 0)
		scan_all(&p, s->init);
	pids_add(&p, s->init);
	for (size_t i = 0; i < p.n; i++)
		if (id_in_space(s, p.list[i], pid < 0 ? "NSpgid" : "NSpid") == abs(pid) &&
		    kill(p.list[i], sig) == 0)
			err = 0;
	free(p.list);
	return err;
}

/* CRIU and its helpers share the session or process group of the worker that runs them. */
static bool belongs_to_worker(const struct space *s, pid_t inner, pid_t group, pid_t session)
{
	for (int i = 0; i < SPACE_WORKERS; i++)
		if (s->workers[i] &&
		    (s->workers[i] == session || s->workers[i] == group || s->workers[i] == inner))
			return true;
	return false;
}

/* Replaces the list with the nested PID 1 and its descendants. No worker is among them. */
static void keep_nested(struct pids *p)
{
	pid_t first = space_host_pid(p->list, 1);

	p->n = 0;
	if (!first)
		return;
	pids_add(p, first);
	walk_children(p, first);
}

pid_t *space_pids(const struct space *s)
{
	struct pids p = {0};
	size_t kept = 0;

	if (s->init > 0 && walk_children(&p, s->init) < 0)
		scan_all(&p, s->init);
	if (s->nested)
		keep_nested(&p);
	for (size_t i = 0; i < p.n; i++) {
		pid_t group, session, inner = fds_inner_ids(p.list[i], &group, &session);

		if (inner > 0 && (s->nested || !belongs_to_worker(s, inner, group, session)))
			p.list[kept++] = p.list[i];
	}
	if (!p.list)
		return calloc(1, sizeof(*p.list));
	p.list[kept] = 0;
	return p.list;
}

void space_set_first(struct space *s, pid_t pid)
{
	s->first = id_in_space(s, pid, "NSpid") ?: s->first;
}

pid_t space_host_pid(const pid_t *pids, pid_t pid)
{
	while (pids && *pids && fds_inner_pid(*pids) != pid)
		pids++;
	return pids ? *pids : 0;
}

static ino_t parent_pid_ns_of(pid_t pid)
{
	_close_ int ns = -1, parent = -1;
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	ns = open(path, O_RDONLY | O_CLOEXEC);
	parent = ioctl(ns, NS_GET_PARENT);
	return fstat(parent, &st) < 0 ? 0 : st.st_ino;
}

bool space_holds(const struct space *s, pid_t pid)
{
	ino_t ns = s->init > 0 ? pid_ns_of(s->init) : 0;

	return ns && pid != s->init && (pid_ns_of(pid) == ns || parent_pid_ns_of(pid) == ns);
}
