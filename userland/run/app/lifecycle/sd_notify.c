// SPDX-License-Identifier: GPL-2.0
/*
 * sd_notify proxy. The application's NOTIFY_SOCKET points to a socket of the supervisor, at the same path
 * on every node. Messages are forwarded to the service manager that started ssi-run, over the stdio stream
 * if that is on another node.
 */
#include <errno.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/run/system/inbox.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/run.h"

#define NOTIFY_DIR  RUN_DIR "/notify"
#define MESSAGE_MAX 4096
#define DRAIN_MAX   1024

static struct watch watch = {.fd = -1};
static struct inbox inbox;
static char *manager; /* original value of NOTIFY_SOCKET */

static bool foreign_line(const char *line)
{
	return strncmp(line, "MAINPID=", 8) == 0 || strncmp(line, "FDSTORE", 7) == 0 ||
	       strncmp(line, "MAINPIDFD", 9) == 0 || strncmp(line, "BARRIER=", 8) == 0;
}

/*
 * Forwards a message to the service manager. Lines about the main PID or passed fds are dropped, because
 * ssi-run is the service's main process.
 */
void notify_pass(const char *text, size_t len)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_free_ char *copy = must(strndup(text, len));
	char out[MESSAGE_MAX] = "", *line, *rest = copy;
	size_t n = 0, sa_len;
	_close_ int fd = -1;

	while ((line = strsep(&rest, "\n")))
		if (*line && !foreign_line(line) && n < sizeof(out) - 1)
			n += (size_t)snprintf(out + n, sizeof(out) - n, "%s\n", line);
	if (!manager || n == 0 || strlen(manager) >= sizeof(sa.sun_path))
		return;
	memcpy(sa.sun_path, manager, strlen(manager));
	sa_len = offsetof(struct sockaddr_un, sun_path) + strlen(manager);
	if (sa.sun_path[0] == '@')
		sa.sun_path[0] = '\0';
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0 && sendto(fd, out, strnlen(out, sizeof(out)), MSG_NOSIGNAL, (struct sockaddr *)&sa,
			      (socklen_t)sa_len) < 0)
		log_debug("cannot notify the service manager: %s", strerror(errno));
}

/* The sender may be a short-lived helper that has already exited, so its UID is accepted as well. */
static bool is_ours(const struct ucred *from)
{
	return app_ns_contains_pid(&run.ns, from->pid) || from->uid == 0 || from->uid == run.opts.uid;
}

/* Returns false if no message was queued. */
static bool receive(void)
{
	char text[MESSAGE_MAX + 1];
	struct ucred from;
	ssize_t n = inbox_recv(watch.fd, text, MESSAGE_MAX, &from);

	if (n <= 0 || !is_ours(&from))
		return n >= 0;
	if (run.user_away)
		relay_send_notify(text, (size_t)n);
	else
		notify_pass(text, (size_t)n);
	text[n] = '\0';
	for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
		lifecycle_notified(line);
	return true;
}

static void message(struct watch *w, short revents)
{
	receive();
}

/* The limit keeps a flood from another user from prolonging the downtime. */
void notify_drain(void)
{
	for (int i = 0; i < DRAIN_MAX && watch.fd >= 0 && receive(); i++)
		;
}

/*
 * Set `relay` on a node to which the application is migrated. The socket is then always created, because
 * only the application's environment says whether it is used.
 */
int notify_open(bool relay)
{
	const char *env = getenv("NOTIFY_SOCKET");
	bool has_manager = !relay && env && *env && !run.opts.detach;
	int fd;

	if (!relay && watch.fd >= 0) /* a job that has returned to the queue prepares twice */
		return 0;
	if (!relay && !has_manager && !lifecycle_needs_notify()) {
		unsetenv("NOTIFY_SOCKET");
		return 0;
	}
	if (has_manager)
		manager = must(strdup(env));
	fd = inbox_open(&inbox, NOTIFY_DIR, run.opts.name);
	if (fd < 0)
		return fd;
	watch = (struct watch){.fd = fd, .events = POLLIN, .fn = message};
	loop_watch(&watch);
	setenv("NOTIFY_SOCKET", inbox.path, 1);
	return 0;
}

void notify_close(void)
{
	if (watch.fd < 0)
		return;
	loop_unwatch(&watch);
	close(watch.fd);
	watch.fd = -1;
	unlink(inbox.path);
}
