// SPDX-License-Identifier: GPL-2.0
/* Opens and closes the application's namespaces, and sends requests to their PID 1. */
#include "userland/run/system/namespaces_int.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/bpf/network/listen_filter.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/log.h"

static int transact(struct app_namespaces *s, const struct init_request *r, size_t len, const int *fds, int n)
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
static void replace_worker(struct app_namespaces *s, pid_t old, pid_t pid, int flags)
{
	for (int i = 0; i < APP_NS_WORKERS; i++) {
		if (s->workers[i] != old)
			continue;
		s->workers[i] = pid;
		s->session[i] = flags & APP_NS_SESSION;
		return;
	}
}

static pid_t run_in(struct app_namespaces *s, app_ns_fn *above, app_ns_fn *fn, const char *blob,
		    const int *fds, int n, int flags)
{
	static struct init_request r;
	size_t len = blob ? strlen(blob) + 1 : 1;
	pid_t pid;

	if (len > APP_NS_BLOB || n > APP_NS_FDS)
		return -EMSGSIZE;
	r.op = REQUEST_RUN;
	r.pid = s->first;
	r.free_pids = s->free_pids;
	memcpy(r.workers, s->workers, sizeof(r.workers));
	r.flags = flags;
	r.fn = fn;
	r.above = above;
	memcpy(r.blob, blob ? blob : "", len);
	pid = app_ns_set_up(s) ?: transact(s, &r, offsetof(struct init_request, blob) + len, fds, n);
	if (pid > 0 && flags & APP_NS_APART)
		replace_worker(s, 0, pid, flags);
	return pid;
}

pid_t app_ns_run_function(struct app_namespaces *s, app_ns_fn *fn, const char *blob, const int *fds, int n,
			  int flags)
{
	return run_in(s, nullptr, fn, blob, fds, n, flags);
}

pid_t app_ns_run_function_below(struct app_namespaces *s, app_ns_fn *above, app_ns_fn *fn, const char *blob,
				const int *fds, int n)
{
	return run_in(s, above, fn, blob, fds, n, APP_NS_APART);
}

pid_t app_ns_find_free_pids(struct app_namespaces *s)
{
	static struct init_request r;
	pid_t found = 0;

	r.op = REQUEST_FREE_PIDS;
	if (!s->nested && !cgroup_is_fenced(s->cgroup))
		found = transact(s, &r, offsetof(struct init_request, blob) + 1, nullptr, 0);
	return found < 0 ? 0 : found;
}

int app_ns_kill_process(struct app_namespaces *s, pid_t pid, int sig)
{
	static struct init_request r;

	if (!pid)
		return -ESRCH;
	if (s->init > 0 && cgroup_is_fenced(s->cgroup))
		return app_ns_kill_from_outside(s, pid, sig);
	r.op = REQUEST_KILL;
	r.pid = pid;
	r.sig = sig;
	return transact(s, &r, offsetof(struct init_request, blob) + 1, nullptr, 0);
}

void app_ns_kill_workers(struct app_namespaces *s, int sig)
{
	for (int i = 0; i < APP_NS_WORKERS; i++)
		if (s->workers[i] && !s->session[i])
			app_ns_kill_process(s, -s->workers[i], sig);
}

int app_ns_set_up(struct app_namespaces *s)
{
	static struct init_request r;

	if (s->is_set_up)
		return 0;
	s->is_set_up = true;
	r.op = REQUEST_SET_UP;
	r.cgroup_id = s->cgroup_id;
	return transact(s, &r, offsetof(struct init_request, blob) + 1, nullptr, 0);
}

static void child_ended(struct watch *w, short revents)
{
	struct app_namespaces *s = w->arg;
	struct init_exit e;

	if (recv(w->fd, &e, sizeof(e), MSG_DONTWAIT) == sizeof(e)) {
		replace_worker(s, e.pid, 0, 0);
		s->ended(s, e.pid, e.status);
	} else if (revents & POLLHUP)
		loop_unwatch(w); /* the exit of PID 1 is reported by SIGCHLD */
}

int app_ns_create(struct app_namespaces *s, const char *name, bool own_shm)
{
	int ctl[2] = {-1, -1}, events[2] = {-1, -1}, err;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ctl) < 0 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, events) < 0)
		return -errno;
	s->first = s->nested ? 0 : APP_NS_FIRST;
	s->ctl = ctl[0];
	s->events = (struct watch){.fd = events[0], .events = POLLIN, .fn = child_ended, .arg = s};
	s->init = app_ns_start_init(s, name, ctl[1], events[1], own_shm);
	close(ctl[1]);
	close(events[1]);
	loop_watch(&s->events);
	if (s->init < 0) {
		err = s->init;
		log_err("cannot create namespaces: %s; run as root on a kernel with PID namespaces",
			strerror(-err));
		s->init = 0;
		app_ns_destroy(s);
		return err;
	}
	err = cgroup_scope(name, s->init, &s->terms, s->cgroup, sizeof(s->cgroup), &s->cgroup_id);
	s->is_set_up = false;
	if (err == 0 && !cgroup_is_fenced(s->cgroup))
		err = app_ns_set_up(s);
	if (err < 0) {
		log_err("cannot set up the application's namespaces and cgroup: %s; run `netctl check`",
			strerror(-err));
		app_ns_destroy(s);
	}
	return err;
}

void app_ns_destroy(struct app_namespaces *s)
{
	loop_unwatch(&s->events);
	if (s->events.fd >= 0)
		close(s->events.fd);
	if (s->ctl >= 0)
		close(s->ctl);
	s->ctl = s->events.fd = -1;
	if (s->init > 0) {
		kill(s->init, SIGKILL);
		while (waitpid(s->init, nullptr, 0) < 0 && errno == EINTR)
			;
	}
	s->init = 0;
	if (s->emptied)
		s->emptied();
	memset(s->workers, 0, sizeof(s->workers));
	memset(s->session, 0, sizeof(s->session));
	if (s->cgroup[0]) {
		listen_filter_unregister(s->cgroup_id);
		cgroup_remove(s->cgroup);
	}
	s->cgroup[0] = '\0';
}

void app_ns_reap(struct app_namespaces *s)
{
	if (s->init <= 0 || waitpid(s->init, nullptr, WNOHANG) != s->init)
		return;
	s->init = 0;
	app_ns_destroy(s);
	s->lost(s);
}
