// SPDX-License-Identifier: GPL-2.0
/* Checks of connection teardown: close, half-close, reset and keepalive. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

static void say_read(int fd)
{
	char got[16] = "";
	ssize_t n = recv(fd, got, sizeof(got) - 1, 0);

	say_result("", n < 0 ? -errno : n);
	say("%s", got);
}

static void say_write(int fd)
{
	say_result("write", send(fd, "abc", 3, MSG_NOSIGNAL) < 0 ? -errno : 3);
}

static void say_error(int fd)
{
	int err = -1;
	socklen_t len = sizeof(err);

	getsockopt(fd, SOL_SOCKET, SO_ERROR, &err, &len);
	say_result("error", -err);
}

static void closed(struct pair *p)
{
	write_all(p->caller, "abc", 3);
	close_end(&p->caller);
	say_read(p->callee);
	say_read(p->callee);
	say_events(p->callee, POLLIN | POLLRDHUP | POLLHUP, true);
}

static void half_closed(struct pair *p)
{
	write_all(p->caller, "ask", 3);
	shutdown(p->caller, SHUT_WR);
	say_write(p->caller);
	say_read(p->callee);
	say_read(p->callee);
	for (int i = 0; i < 3; i++) {
		say_write(p->callee);
		say_read(p->caller);
	}
	close_end(&p->callee);
	say_read(p->caller);
}

static void closed_unread(struct pair *p)
{
	write_all(p->caller, "abc", 3);
	say_events(p->callee, POLLIN, true);
	close_end(&p->callee);
	say_events(p->caller, POLLIN | POLLERR | POLLHUP, true);
	say_read(p->caller);
	say_write(p->caller);
}

static volatile sig_atomic_t pipes;

static void count_pipe(int sig)
{
	pipes = pipes + 1;
}

static void write_after_close(struct pair *p)
{
	pipes = 0;
	signal(SIGPIPE, count_pipe);
	close_end(&p->callee);
	say_events(p->caller, POLLRDHUP, true);
	say_result("first", write(p->caller, "abc", 3));
	say_events(p->caller, POLLERR, true);
	say_result("second", write(p->caller, "abc", 3) < 0 ? -errno : 3);
	say_result("third", write(p->caller, "abc", 3) < 0 ? -errno : 3);
	say("%d signals", (int)pipes);
	signal(SIGPIPE, SIG_DFL);
}

static void reset(struct pair *p)
{
	struct linger now = {.l_onoff = 1};

	write_all(p->caller, "abc", 3);
	setsockopt(p->caller, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
	close_end(&p->caller);
	say_events(p->callee, POLLERR | POLLHUP, true);
	say_error(p->callee);
	say_read(p->callee);
}

static void lingering(struct pair *p)
{
	struct linger second = {.l_onoff = 1, .l_linger = 1};

	setsockopt(p->caller, SOL_SOCKET, SO_LINGER, &second, sizeof(second));
	write_all(p->caller, "abc", 3);
	close_end(&p->caller);
	say_read(p->callee);
	say_read(p->callee);
}

/* Data queued in the send and receive buffers is still delivered after the writer closes. */
static void closed_full(struct pair *p)
{
	static unsigned char data[50000];
	size_t at = 0;
	ssize_t n;

	do {
		fill(data, sizeof(data), at);
		n = send(p->caller, data, sizeof(data), MSG_DONTWAIT);
		at += n > 0 ? (size_t)n : 0;
	} while (n > 0);
	close_end(&p->caller);
	say("%d", read_checked(p->callee, at, 0));
	say_read(p->callee);
}

static void reading_ended(struct pair *p)
{
	shutdown(p->callee, SHUT_RD);
	say_read(p->callee);
	say_write(p->caller);
	say_events(p->callee, POLLIN | POLLRDHUP, true);
	say_read(p->callee);
	say_read(p->callee);
}

static void both_ended(struct pair *p)
{
	write_all(p->caller, "abc", 3);
	write_all(p->callee, "def", 3);
	shutdown(p->caller, SHUT_WR);
	shutdown(p->callee, SHUT_WR);
	say_read(p->callee);
	say_read(p->caller);
	say_read(p->callee);
	say_read(p->caller);
	say_write(p->callee);
	say_events(p->caller, POLLHUP, true);
}

static void kept_alive(struct pair *p)
{
	int one = 1, two = 2;

	for (int i = 0; i < 2; i++) {
		int fd = i ? p->callee : p->caller;

		setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
		setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &one, sizeof(one));
		setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &one, sizeof(one));
		setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &two, sizeof(two));
	}
	say_write(p->caller);
	say_read(p->callee);
	usleep(3500000); /* long enough for unanswered keepalives to time out */
	say_events(p->caller, POLLERR | POLLHUP, false);
	say_events(p->callee, POLLERR | POLLHUP, false);
	say_write(p->callee);
	say_read(p->caller);
}

const struct question about_ends[] = {
	{"closed", closed},
	{"half-close", half_closed},
	{"closed with unread data", closed_unread},
	{"writes after the other end has closed", write_after_close},
	{"reset by SO_LINGER", reset},
	{"SO_LINGER waits", lingering},
	{"closed with full buffers", closed_full},
	{"shutdown(SHUT_RD)", reading_ended},
	{"both halves closed", both_ended},
	{"keepalive", kept_alive},
	{NULL, NULL},
};
