// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-tmpwatch passes each event of the node's fanotify group, and each report of names.bpf.c, to the application that
 * caused it; see lib/proto/supervisor/tmpwatch.h. The first supervisor on a node starts it, with the listening socket as
 * stdin. It exits after the last application, and does not depend on netd, which may be restarted at any time.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <sys/uio.h>

#include "userland/lib/bpf/inspect/exited.h"
#include "userland/lib/bpf/inspect/name_probe.h"
#include "userland/lib/proto/supervisor/tmpwatch.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/system/fd_limit.h"
#include "userland/lib/util/grow.h"

#define LISTENER      0
#define LINGER_MS     2000	  /* a series of short jobs does not start the program again and again */
#define BACKLOG_BYTES (128 << 20) /* of each client; about 260,000 events */
#define HELD_BYTES    (4 << 20)
#define BURST	      16 /* wakeups within PAUSE_MS, after which events are collected for that long */
#define PAUSE_MS      10

static struct client {
	int fd;
	ino_t ns;	  /* 0 for a supervisor */
	__u32 subscribed; /* the PID namespace of that supervisor's application, or 0 */
} *clients;
static size_t n_clients, clients_size;
static int group, ring, busy, poller;
static ino_t own_ns;

/* ---- events ---- */

/* The client is removed when epoll reports the shutdown. */
static void send_to(const struct client *c, const void *message, size_t len)
{
	if (send(c->fd, message, len, MSG_DONTWAIT | MSG_NOSIGNAL) < 0)
		shutdown(c->fd, SHUT_RDWR);
}

static void report_loss(void)
{
	const struct fanotify_event_metadata lost = {
		.event_len = sizeof(lost), .metadata_len = sizeof(lost), .mask = FAN_Q_OVERFLOW};

	for (const struct client *c = clients; c < clients + n_clients; c++)
		if (c->ns)
			send_to(c, &lost, sizeof(lost));
}

static void forward(ino_t ns, const char *event, size_t len)
{
	for (const struct client *c = clients; ns != own_ns && c < clients + n_clients; c++)
		if (c->ns == ns)
			send_to(c, event, len);
}

/* Returns false if an event is lost. The PID is 0 for a process outside this node's PID namespace. */
static bool forward_all(const char *events, size_t len, int *pending)
{
	struct fanotify_event_metadata head; /* events are aligned to only 4 bytes */
	bool complete = true;
	ino_t ns = own_ns;
	pid_t pid = 0;

	for (size_t at = 0; at < len; at += head.event_len) {
		memcpy(&head, events + at, sizeof(head));
		*pending -= (int)sizeof(head); /* FIONREAD counts only the heads */
		if (head.pid != pid)
			ns = head.pid ? exited_namespace_of(head.pid) : own_ns;
		pid = head.pid;
		if (head.mask & FAN_Q_OVERFLOW || !ns)
			complete = false;
		else
			forward(ns, events + at, head.event_len);
	}
	return complete;
}

static void drain_group(void)
{
	static char events[64 << 10];
	bool complete = true;
	eventfd_t count;
	int pending = 0;
	ssize_t n;

	eventfd_write(busy, 1);
	ioctl(group, FIONREAD, &pending);
	while (pending > 0 && (n = read(group, events, sizeof(events))) > 0)
		complete &= forward_all(events, (size_t)n, &pending);
	if (!complete)
		report_loss();
	eventfd_read(busy, &count);
}

/* Waking this program costs the creator of a file more than the event does. */
static bool is_burst(void)
{
	static int64_t began_ms;
	static int wakeups;

	if (monotonic_ms() - began_ms >= PAUSE_MS) {
		began_ms = monotonic_ms();
		wakeups = 0;
	}
	return ++wakeups >= BURST;
}

/* ---- the reports of the probe ---- */

static struct client *find_subscriber(__u32 ns)
{
	for (struct client *c = clients; c < clients + n_clients; c++)
		if (c->subscribed == ns)
			return c;
	return nullptr;
}

static const char *held_path(__u32 ns)
{
	static char path[64];

	snprintf(path, sizeof(path), TMPWATCH_SOCKET ".%u", ns);
	return path;
}

/* The supervisor has yet to reconnect after this program was killed. A file keeps its reports if that happens again. */
static void hold(__u32 ns, void *report, size_t len)
{
	const struct iovec parts[] = {{&len, sizeof(len)}, {report, len}};
	_close_ int fd = open(held_path(ns), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

	if (writev(fd, parts, 2) == (ssize_t)(sizeof(len) + len) && lseek(fd, 0, SEEK_CUR) < HELD_BYTES)
		return;
	name_probe_unsubscribe(ns);
	unlink(held_path(ns));
}

static void send_held(const struct client *c)
{
	_close_ int fd = open(held_path(c->subscribed), O_RDONLY | O_CLOEXEC);
	struct name_report report;
	size_t len;

	while (read(fd, &len, sizeof(len)) == sizeof(len) && len <= sizeof(report) &&
	       read(fd, &report, len) == (ssize_t)len)
		send_to(c, &report, len);
}

static int forward_report(void *unused, void *report, size_t len)
{
	const __u32 ns = ((const struct name_report *)report)->pid_namespace;
	const struct client *c = find_subscriber(ns);

	if (c)
		send_to(c, report, len);
	else if (name_probe_find_subscription(ns).creator)
		hold(ns, report, len);
	return 0;
}

/* A new namespace can have the number of one whose supervisor is still connected. */
static __u32 begin_subscription(const struct tmpwatch_subscription *s)
{
	const __u32 ns = name_probe_subscribe(s->init, s->creator);
	struct client *stale = ns ? find_subscriber(ns) : nullptr;

	if (stale)
		stale->subscribed = 0;
	return ns;
}

/* A subscriber that is still listed was dropped for its backlog. */
static __u32 resume_subscription(const struct tmpwatch_subscription *s)
{
	return name_probe_find_subscription(s->earlier).creator == s->creator && !find_subscriber(s->earlier)
		       ? s->earlier
		       : 0;
}

static void subscribe(struct client *c, const struct tmpwatch_subscription *s)
{
	name_probe_drain();
	c->subscribed = s->earlier ? resume_subscription(s) : begin_subscription(s);
	send_to(c, &c->subscribed, sizeof(c->subscribed));
	if (s->earlier)
		send_held(c);
	unlink(held_path(c->subscribed));
}

/* ---- clients ---- */

static int watch_fd(int fd)
{
	return epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN, .data.fd = fd});
}

static bool greet(int fd)
{
	return fdpass_send(fd, "", 1, (int[]){group, busy}, TMPWATCH_FDS, MSG_DONTWAIT) == 1;
}

static void accept_client(void)
{
	_close_ int fd = accept4(LISTENER, nullptr, nullptr, SOCK_CLOEXEC);
	struct ucred peer;
	socklen_t len = sizeof(peer);
	ino_t ns;

	if (fd < 0 && errno == EMFILE) /* otherwise the listener would stay readable forever */
		epoll_ctl(poller, EPOLL_CTL_DEL, LISTENER, nullptr);
	if (fd < 0 || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0 || !peer.pid)
		return;
	ns = exited_namespace_of(peer.pid);
	setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){BACKLOG_BYTES}, sizeof(int));
	if (!greet(fd) || watch_fd(fd) < 0)
		return;
	clients = grow(clients, &clients_size, n_clients * sizeof(*clients), sizeof(*clients));
	clients[n_clients++] = (struct client){take_fd(fd), ns == own_ns ? 0 : ns};
}

static void serve_client(int fd)
{
	struct client *c = clients;
	struct tmpwatch_subscription request;
	const ssize_t n = recv(fd, &request, sizeof(request), MSG_DONTWAIT);

	while (c->fd != fd)
		c++;
	if (n == sizeof(request)) {
		subscribe(c, &request);
		return;
	}
	if (n > 0) {
		if (c->ns)
			drain_group();
		else
			name_probe_drain();
		if (name_probe_find_subscription(c->subscribed).lost)
			send_to(c, &(char){TMPWATCH_LOST}, 1);
		send_to(c, "", 1);
		return;
	}
	name_probe_unsubscribe(c->subscribed);
	close(fd);
	*c = clients[--n_clients];
	watch_fd(LISTENER);
}

/* ---- main ---- */

/* The poller reports both under the number of the group. */
static void watch_sources(int operation)
{
	struct epoll_event event = {.events = EPOLLIN, .data.fd = group};

	epoll_ctl(poller, operation, group, &event);
	epoll_ctl(poller, operation, ring, &event);
}

static bool start(void)
{
	raise_fd_limit();
	group = fanotify_init(FAN_REPORT_DFID_NAME_TARGET | FAN_CLOEXEC | FAN_NONBLOCK | FAN_UNLIMITED_QUEUE,
			      O_RDONLY);
	busy = eventfd(0, EFD_CLOEXEC);
	poller = epoll_create1(EPOLL_CLOEXEC);
	if (group < 0 || busy < 0 || watch_fd(LISTENER) < 0 || exited_start() < 0)
		return false;
	own_ns = exited_namespace_of(getpid());
	ring = name_probe_start(forward_report);
	return true;
}

int main(void)
{
	int listens = 0;

	getsockopt(LISTENER, SOL_SOCKET, SO_ACCEPTCONN, &listens, &(socklen_t){sizeof(listens)});
	if (!listens) {
		fprintf(stderr, "ssi-tmpwatch is an internal helper; use ssi-run\n");
		return 125;
	}
	if (!start())
		return 1;
	for (bool paused = false;;) {
		struct epoll_event ready;
		int n;

		if (paused || !n_clients) /* other programs' files must not keep this program running */
			watch_sources(EPOLL_CTL_DEL);
		n = epoll_wait(poller, &ready, 1, !n_clients ? LINGER_MS : paused ? PAUSE_MS : -1);
		if (n == 0 && !n_clients)
			return 0;
		if (paused)
			watch_sources(EPOLL_CTL_ADD);
		paused = false;
		if (n <= 0)
			continue;
		if (ready.data.fd == group) {
			drain_group();
			name_probe_drain();
			paused = is_burst();
		} else if (ready.data.fd == LISTENER) {
			drain_group(); /* older events do not concern the new client */
			accept_client();
			watch_sources(EPOLL_CTL_ADD);
		} else {
			serve_client(ready.data.fd);
		}
	}
}
