// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/passed_calls.h"

#include <poll.h>
#include <sys/ioctl.h>

#include "userland/lib/image/call_filter.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/child.h"
#include "userland/run/app/run.h"
#include "userland/run/app/setup/listen_requests.h"
#include "userland/run/app/setup/setuid_requests.h"
#include "userland/run/system/loop.h"
#include "userland/run/system/paths.h"

#define SETUID_SOCKETS "/setuid"

constexpr int FILTERS_MAX =
	24; /* the program and each command in its root have one; the event loop is limited */
static int filters;

/* The kernel performs a listen() that has no error. */
static void respond(int listener, const struct seccomp_notif *call, int err)
{
	const bool continues = !err && call_is_listen(&call->data);

	ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND,
	      &(struct seccomp_notif_resp){.id = call->id,
					   .error = err,
					   .flags = continues ? SECCOMP_USER_NOTIF_FLAG_CONTINUE : 0});
}

static void answer(int listener, const struct seccomp_notif *call)
{
	const bool listens = call_is_listen(&call->data);
	json_auto_t *question = listens ? listen_request_describe(listener, call) : nullptr;

	if (listens && !question) {
		respond(listener, call, 0);
	} else if (child_fork_detached()) {
		/* A hung file server or netd must not keep the supervisor's sockets and locks open. */
		listener = dup2(listener, 0);
		close_range(1, ~0U, 0);
		respond(listener, call,
			listens ? listen_request_ask(listener, call, question)
				: setuid_request_perform(listener, call));
		_exit(0);
	} else if (errno) {
		respond(listener, call, -errno);
	}
}

static void on_call(struct watch *w, short revents)
{
	struct seccomp_notif call = {};

	if (!(revents & POLLIN)) { /* the filter's last process has exited */
		loop_unwatch(w);
		close(w->fd);
		free(w);
		filters--;
	} else if (ioctl(w->fd, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) {
		answer(w->fd, &call);
	}
}

static void on_listener(struct watch *w, short revents)
{
	struct watch *calls;
	_close_ int listener = -1;

	fdpass_recv(w->fd, &(char){0}, 1, &listener, 1, MSG_DONTWAIT);
	if (listener < 0 || filters == FILTERS_MAX)
		return;
	filters++;
	calls = must(malloc(sizeof(*calls)));
	*calls = (struct watch){.fd = take_fd(listener), .events = POLLIN, .fn = on_call};
	loop_watch(calls);
}

static struct watch listeners = {.fd = -1, .events = POLLIN, .fn = on_listener};
static struct sockaddr_un address = {AF_UNIX};

static int open_in(const char *dir)
{
	struct sockaddr_un wanted = {AF_UNIX};
	_close_ int sock = -1;

	snprintf(wanted.sun_path, sizeof(wanted.sun_path), "%s/%s", dir, run.opts.name);
	if (listeners.fd >= 0 && !strcmp(wanted.sun_path, address.sun_path))
		return 0;
	passed_calls_close();
	address = wanted;
	mkdir(RUN_DIR, 0755);
	mkdir(dir, 0700);
	unlink(address.sun_path);
	sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (bind(sock, (const struct sockaddr *)&address, sizeof(address)) < 0)
		return -errno;
	listeners.fd = take_fd(sock);
	loop_watch(&listeners);
	return 0;
}

int passed_calls_open(void)
{
	int err = 0;

	unsetenv(SETUID_SOCKET_ENV);
	if (setuid_requests_are_needed())
		err = open_in(RUN_DIR SETUID_SOCKETS)
			      ?: (setenv(SETUID_SOCKET_ENV, address.sun_path, 1) < 0 ? -errno : 0);
	else if (listen_requests_are_needed())
		err = open_in(RUN_DIR LISTEN_SOCKETS);
	else
		passed_calls_close();
	if (err < 0)
		run_say("error: cannot create a socket for %s in /run/netssi: %s; check the free space there",
			run.opts.name, strerror(-err));
	return err;
}

void passed_calls_close(void)
{
	if (listeners.fd < 0)
		return;
	loop_unwatch(&listeners);
	close(take_fd(listeners.fd));
	unlink(address.sun_path);
}
