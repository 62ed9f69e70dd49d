// SPDX-License-Identifier: GPL-2.0
/*
 * Starts and monitors workers. Each has one socket, and EOF on that socket means that the worker has
 * exited.
 */
#include "userland/run/system/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/inspect/open_sockets.h"

#define LATE_MAX 16
#define EXIT_MS	 1000

/* Children that were killed but have not exited yet, for example because they are blocked in disk I/O. */
static pid_t unreaped[LATE_MAX];

static bool has_exited(pid_t pid)
{
	return waitpid(pid, nullptr, WNOHANG) != 0;
}

void worker_reap_late(void)
{
	for (int i = 0; i < LATE_MAX; i++)
		if (unreaped[i] && has_exited(unreaped[i]))
			unreaped[i] = 0;
}

static void reap_later(pid_t pid)
{
	for (int i = 0; pid && i < LATE_MAX; i++) {
		if (unreaped[i])
			continue;
		unreaped[i] = pid;
		return;
	}
}

bool worker_reap(pid_t pid)
{
	_close_ int pidfd = pidfd_open(pid, 0);

	if (pidfd >= 0)
		TEMP_FAILURE_RETRY(poll(&(struct pollfd){.fd = pidfd, .events = POLLIN}, 1, EXIT_MS));
	if (has_exited(pid))
		return true;
	reap_later(pid);
	return false;
}

static void finish(struct worker *w)
{
	loop_unwatch(&w->w);
	jsonline_close(&w->line);
	if (w->pid > 0)
		worker_reap(w->pid);
	w->pid = 0;
	w->busy = false;
}

static void on_worker_event(struct watch *watch, short revents)
{
	struct worker *w = watch->arg;
	ssize_t n = jsonline_fill(&w->line);
	json_t *message;
	int r = 0;

	while (w->busy && n > 0 && (r = jsonline_next(&w->line, &message)) > 0) {
		w->on_message(&DECODE(worker_report, message));
		json_decref(message);
	}
	if (!w->busy || (r >= 0 && (n > 0 || n == -EAGAIN)))
		return;
	finish(w);
	w->ended();
}

static void begin(struct worker *w, int fd, pid_t pid)
{
	jsonline_init(&w->line, fd);
	w->pid = pid;
	w->busy = true;
	w->w = (struct watch){.fd = fd, .events = POLLIN, .fn = on_worker_event, .arg = w};
	loop_watch(&w->w);
}

int worker_inside(struct worker *w, struct app_namespaces *s, app_ns_fn *above, app_ns_fn *fn, json_t *order,
		  const int *fds, int n)
{
	_free_ char *text = nullptr;
	int all[APP_NS_FDS], p[2], pid;

	json_object_set_new(order, "sandbox",
			    json_string(app_sandbox.text)); /* PID 1 may be older than the rules */
	text = json_dumps(order, JSON_COMPACT);
	json_decref(order);
	if (!text || n + 1 > APP_NS_FDS)
		return -EINVAL;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, p) < 0)
		return -errno;
	all[0] = p[1];
	for (int i = 0; i < n; i++)
		all[i + 1] = fds[i];
	pid = above ? app_ns_run_function_below(s, above, fn, text, all, n + 1)
		    : app_ns_run_function(s, fn, text, all, n + 1, APP_NS_APART);
	close(p[1]);
	if (pid < 0) {
		close(p[0]);
		return pid;
	}
	begin(w, p[0], 0);
	return 0;
}

struct jsonline worker_line = {.fd = -1};

int worker_reply(json_t *line)
{
	const int err = jsonline_send(&worker_line, line, nullptr, 0);

	json_decref(line);
	return err;
}

static void child(worker_fn *fn, json_t *order, int sock, int fd)
{
	sigset_t none;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	setsid(); /* do not receive terminal signals */
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, nullptr);
	/* The child must not keep any other fd of the supervisor open. */
	dup2(sock, 3);
	dup2(fd, 4);
	close_range(5, ~0U, 0);
	open_sockets_forget();
	jsonline_init(&worker_line, 3);
	_exit(fn(order, 4) ? 1 : 0);
}

int worker_fork(struct worker *w, worker_fn *fn, json_t *order, int fd)
{
	int p[2], high, sock;
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, p) < 0)
		return -errno;
	high = fcntl(fd, F_DUPFD_CLOEXEC, 10);
	sock = fcntl(p[1], F_DUPFD_CLOEXEC, 10);
	close(p[1]);
	close(fd);
	pid = high < 0 || sock < 0 ? -1 : fork();
	if (pid == 0)
		child(fn, order, sock, high);
	close(sock);
	close(high);
	json_decref(order);
	if (pid < 0) {
		close(p[0]);
		return -errno;
	}
	begin(w, p[0], pid);
	return 0;
}

int worker_send(struct worker *w, json_t *line)
{
	int err = w->busy ? jsonline_send(&w->line, line, nullptr, 0) : -ENOTCONN;

	json_decref(line);
	return err;
}

void worker_pass(struct worker *w, const char *what, int fd)
{
	json_auto_t *command = ENCODE(worker_command, what);

	if (w->busy)
		jsonline_send(&w->line, command, &fd, 1);
	close(fd);
}

void worker_stop(struct worker *w)
{
	if (!w->busy)
		return;
	if (w->pid > 0)
		kill(w->pid, SIGKILL);
	finish(w);
}

void worker_dismiss(struct worker *w)
{
	if (w->pid > 0) {
		sched_setscheduler(w->pid, SCHED_OTHER, &(struct sched_param){0});
		reap_later(w->pid);
		kill(w->pid, SIGKILL);
		w->pid = 0;
	}
	worker_stop(w);
	worker_reap_late(); /* its SIGCHLD may have been handled already */
}

void worker_protect(void)
{
	value_write(-1000, "/proc/self/oom_score_adj");
}
