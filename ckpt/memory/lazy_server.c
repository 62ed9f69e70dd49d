// SPDX-License-Identifier: GPL-2.0
/*
 * The lazy-page server, which handles page faults during and after a restore. CRIU connects to a socket in
 * the image directory and sends a PID and a userfaultfd for each process; a zombie has a negative PID and
 * no fd. It sends a magic number once all processes are running. From then on, the server copies the
 * remaining pages whenever no fault is pending.
 */
#include "ckpt/memory/lazy.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sched.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/memory/lazy_space.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fdpass.h"

#define SOCKET	  "lazy-pages.socket" /* name expected by CRIU */
#define ALL_RUN	  0x52535446	      /* CRIU's "restore finished" magic */
#define NICE	  -10		      /* faulting threads are waiting for this server */
#define FIRST_FDS 2		      /* entries of `polled` for CRIU and the supervisor */
#define RETRY_MS  1

struct server {
	int dir, listener, supervisor;
	int criu; /* -1 if not connected */
	bool all_run;
	bool again; /* the last background copy had to wait for pending events */
	struct lazy_space *list;
	struct pollfd *polled; /* CRIU or the listener, the supervisor, then each space in list order */
	size_t room;
};

/* ---- CRIU ---------------------------------------------------------------------------------- */

static int receive_fd(int sock)
{
	int fd;

	fdpass_recv(sock, &(char){0}, 1, &fd, 1, 0);
	return fd < 0 ? -EPROTO : fd;
}

/* Drops real-time priority once the restored processes run, so that they are not starved. */
static void drop_realtime(void)
{
	const struct sched_param usual = {0};

	sched_setscheduler(0, SCHED_OTHER, &usual);
	setpriority(PRIO_PROCESS, 0, NICE);
}

/* Accepts CRIU's connection. A CRIU that is killed before the restore begins is replaced by another. */
static int accept_criu(struct server *s)
{
	s->criu = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC);
	return s->criu < 0 ? -errno : 0;
}

static int read_from_criu(struct server *s)
{
	struct lazy_space *space;
	int pid, uffd;
	ssize_t n = recv(s->criu, &pid, sizeof(pid), MSG_WAITALL);

	if (n == 0) {
		close(s->criu);
		s->criu = -1;
		return 0;
	}
	if (n != sizeof(pid))
		return -EPROTO;
	if (pid == ALL_RUN) {
		s->all_run = true;
		drop_realtime();
		return 0;
	}
	if (pid < 0)
		return 0;
	uffd = receive_fd(s->criu);
	space = uffd < 0 ? NULL : lazy_space_new(s->dir, pid, uffd);
	if (!space)
		return uffd < 0 ? uffd : -errno;
	space->next = s->list;
	s->list = space;
	return 0;
}

/* ---- processes ----------------------------------------------------------------------------- */

static void remove_space(struct server *s, struct lazy_space *gone)
{
	struct lazy_space **p = &s->list;

	while (*p != gone)
		p = &(*p)->next;
	*p = gone->next;
	lazy_space_free(gone);
}

/* Handles the expected errors of an address space. Returns 0 or a fatal error. */
static int handle_space_error(struct server *s, struct lazy_space *space, int err)
{
	if (err == -EAGAIN)
		return 0;
	if (err == -ESRCH)
		remove_space(s, space);
	return err == -ESRCH ? 0 : err;
}

/* Copies one batch of pages into the first address space that accepts it. */
static int copy_in_background(struct server *s)
{
	struct lazy_space *space = s->list, *next;
	int err = -EAGAIN;

	for (; space; space = next) {
		next = space->next;
		err = lazy_space_fill(space);
		if (err != -EAGAIN)
			break;
	}
	s->again = !space;
	return space ? handle_space_error(s, space, err) : 0;
}

/*
 * Releases the address spaces that have no missing pages. Otherwise a program that forks constantly would
 * exhaust our fds.
 */
static void release_complete_spaces(struct server *s)
{
	struct lazy_space *next;

	for (struct lazy_space *space = s->list; space; space = next) {
		next = space->next;
		if (!space->left)
			remove_space(s, space);
	}
}

/* ---- main loop ---- */

static int poll_all(struct server *s, int timeout)
{
	size_t n = FIRST_FDS;

	for (struct lazy_space *space = s->list; space; space = space->next, n++) {
		if (n >= s->room) {
			size_t room = n * 2 + 16;
			struct pollfd *more = realloc(s->polled, room * sizeof(*more));

			if (!more)
				return -ENOMEM;
			s->polled = more;
			s->room = room;
		}
		s->polled[n] = (struct pollfd){.fd = space->uffd, .events = POLLIN};
	}
	s->polled[0] = (struct pollfd){.fd = s->criu >= 0 ? s->criu : s->listener, .events = POLLIN};
	s->polled[1] = (struct pollfd){.fd = s->supervisor};
	return poll(s->polled, n, timeout) < 0 && errno != EINTR ? -errno : 0;
}

static int handle_space_events(struct server *s)
{
	struct lazy_space *space = s->list, *next;
	int err = 0;

	for (size_t i = FIRST_FDS; !err && space; space = next, i++) {
		next = space->next;
		if (s->polled[i].revents)
			err = handle_space_error(s, space, lazy_space_events(space));
	}
	return err;
}

/*
 * Runs until all memory is in place. If the supervisor has gone, the processes are about to exit; pages are
 * copied until the kernel reports that they have.
 */
static int serve(struct server *s)
{
	bool ends = false;
	int err = 0;

	while (!err) {
		bool fills = s->all_run || ends;

		if (fills)
			release_complete_spaces(s);
		if (fills && !s->list)
			return 0;
		err = poll_all(s, !fills ? -1 : s->again ? RETRY_MS : 0);
		if (!err)
			err = handle_space_events(s);
		if (!err && s->polled[0].revents)
			err = s->criu < 0 ? accept_criu(s) : read_from_criu(s);
		ends |= s->polled[1].revents & (POLLHUP | POLLERR);
		if (!err && fills && s->list)
			err = copy_in_background(s);
	}
	return err;
}

/* Raises RLIMIT_NOFILE. The server needs one fd per process and one per pages file. */
static void raise_fd_limit(void)
{
	struct rlimit r;

	if (getrlimit(RLIMIT_NOFILE, &r) < 0)
		return;
	r.rlim_cur = r.rlim_max;
	setrlimit(RLIMIT_NOFILE, &r);
}

static int serve_one(int listener, int supervisor, const char *dir)
{
	struct server s = {.listener = listener, .supervisor = supervisor, .criu = -1, .room = FIRST_FDS};

	prctl(PR_SET_NAME, "ssi-run-memory");
	raise_fd_limit();
	s.polled = calloc(FIRST_FDS, sizeof(*s.polled));
	s.dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return s.polled && s.dir >= 0 ? serve(&s) : -errno;
}

/*
 * After a failure, stays alive until the application has exited, because closing the userfaultfds would
 * turn the missing pages into zeros.
 */
static void __attribute__((noreturn)) serve_and_report(int listener, int supervisor, const char *dir,
						       ckpt_lazy_done_fn *done, void *arg)
{
	struct pollfd end = {.fd = supervisor};
	int err = serve_one(listener, supervisor, dir);

	done(arg, err);
	if (err < 0)
		poll(&end, 1, -1);
	_exit(0);
}

int ckpt_lazy_serve(int listener, int supervisor, const char *dir, ckpt_lazy_done_fn *done, void *arg)
{
	struct clone_args args = {.flags = CLONE_FILES, .exit_signal = SIGCHLD};
	sigset_t all;
	pid_t pid;
	int status;

	prctl(PR_SET_PDEATHSIG, 0); /* the application must exit first */
	/*
	 * A terminal or service manager that stops the application signals us too, but the application may
	 * still need its memory to shut down.
	 */
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	/* Use a different name, so that killing the server by name does not kill both processes. */
	prctl(PR_SET_NAME, "ssi-run-guard");
	pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
	if (pid == 0)
		serve_and_report(listener, supervisor, dir, done, arg);
	if (pid < 0)
		return -errno;
	while (waitpid(pid, &status, 0) < 0)
		if (errno != EINTR)
			return -errno;
	return status ? -EIO : 0;
}

int ckpt_lazy_listen(const char *dir)
{
	_close_ int at = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct sockaddr_un to = {.sun_family = AF_UNIX};

	/* avoids the sun_path limit */
	snprintf(to.sun_path, sizeof(to.sun_path), "/proc/self/fd/%d/" SOCKET, at);
	if (at < 0 || fd < 0 || bind(fd, (struct sockaddr *)&to, sizeof(to)) < 0 || listen(fd, 1) < 0)
		return -errno;
	return take_fd(fd);
}
