// SPDX-License-Identifier: GPL-2.0
/* Checks of receive flags, timeouts, polling and notifications. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <linux/sockios.h>

#include "tests/vm/same/same.h"

#ifndef TCP_INQ
#define TCP_INQ 36
#endif

static void say_recv(int fd, size_t len, int flags)
{
	char got[64] = "";
	ssize_t n = recv(fd, got, len, flags);

	say_result("", n < 0 ? -errno : n);
	if (n > 0 && !(flags & MSG_TRUNC))
		say("%.*s", (int)n, got);
}

static int number(int fd, unsigned long what)
{
	int n = -1;

	ioctl(fd, what, &n);
	return n;
}

static void *write_later(void *fd)
{
	usleep(50000);
	write_all(*(int *)fd, "def", 3);
	return NULL;
}

static void peeked(struct pair *p)
{
	int offset = 2;

	write_all(p->caller, "abc", 3);
	write_all(p->caller, "def", 3);
	say_events(p->callee, POLLIN, true);
	say_recv(p->callee, 6, MSG_PEEK | MSG_WAITALL);
	say_recv(p->callee, 2, MSG_PEEK);
	say_result("offset", setsockopt(p->callee, SOL_SOCKET, SO_PEEK_OFF, &offset, sizeof(offset)));
	say_recv(p->callee, 2, MSG_PEEK);
	say_recv(p->callee, 2, MSG_PEEK);
	say_recv(p->callee, 6, MSG_WAITALL);
}

static void wait_for_all(struct pair *p)
{
	pthread_t t;

	write_all(p->caller, "abc", 3);
	pthread_create(&t, NULL, write_later, &p->caller);
	say_recv(p->callee, 6, MSG_WAITALL);
	pthread_join(t, NULL);
}

static void dropped(struct pair *p)
{
	write_all(p->caller, "abcdef", 6);
	say_recv(p->callee, 3, MSG_TRUNC | MSG_WAITALL);
	say_recv(p->callee, 3, MSG_WAITALL);
}

static void low_mark(struct pair *p)
{
	int mark = 5;

	setsockopt(p->callee, SOL_SOCKET, SO_RCVLOWAT, &mark, sizeof(mark));
	write_all(p->caller, "abc", 3);
	say_events(p->callee, POLLIN, false);
	write_all(p->caller, "de", 2);
	say_events(p->callee, POLLIN, true);
	say_recv(p->callee, 10, 0);
}

static void timeouts(struct pair *p)
{
	struct timeval t = {.tv_usec = 30000};
	static char data[100000];
	ssize_t n;

	setsockopt(p->callee, SOL_SOCKET, SO_RCVTIMEO, &t, sizeof(t));
	setsockopt(p->caller, SOL_SOCKET, SO_SNDTIMEO, &t, sizeof(t));
	say_recv(p->callee, 1, 0);
	do {
		n = send(p->caller, data, sizeof(data), 0);
	} while (n > 0);
	say_result("send", -errno);
}

static void amounts(struct pair *p)
{
	write_all(p->caller, "abcdef", 6);
	say_events(p->callee, POLLIN, true);
	say("%d", number(p->callee, FIONREAD));
	say_recv(p->callee, 2, 0);
	say("%d", number(p->callee, FIONREAD));
	say_recv(p->callee, 4, 0);
	say("%d", number(p->callee, FIONREAD));
	/* The reply acknowledges all of the writer's data. */
	write_all(p->callee, "x", 1);
	say_recv(p->caller, 1, 0);
	say("%d", number(p->caller, SIOCOUTQ));
}

static void amount_told(struct pair *p)
{
	char room[CMSG_SPACE(sizeof(int))] = "", got[2];
	struct iovec io = {got, 2};
	struct msghdr m = {
		.msg_iov = &io, .msg_iovlen = 1, .msg_control = room, .msg_controllen = sizeof(room)};
	int on = 1, left = -1;

	setsockopt(p->callee, IPPROTO_TCP, TCP_INQ, &on, sizeof(on));
	write_all(p->caller, "abcdef", 6);
	say_events(p->callee, POLLIN, true);
	say_result("recvmsg", recvmsg(p->callee, &m, 0));
	if (CMSG_FIRSTHDR(&m))
		memcpy(&left, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof(left));
	say("%d left", left);
}

/* The kernel enables timestamping asynchronously, so retry until a timestamp appears. */
static void stamped(struct pair *p)
{
	char room[256], got[8];
	struct iovec io = {got, 3};
	struct msghdr m = {.msg_iov = &io, .msg_iovlen = 1, .msg_control = room};
	int on = 1, tries = 0;

	write_all(p->caller, "abc", 3);
	say_recv(p->callee, 3, MSG_WAITALL);
	setsockopt(p->callee, SOL_SOCKET, SO_TIMESTAMP, &on, sizeof(on));
	do {
		usleep(5000);
		write_all(p->caller, "def", 3);
		m.msg_controllen = sizeof(room);
	} while (recvmsg(p->callee, &m, MSG_WAITALL) == 3 && !CMSG_FIRSTHDR(&m) && ++tries < 400);
	say("%s", CMSG_FIRSTHDR(&m) ? "stamped" : "no stamp");
}

static void urgent(struct pair *p)
{
	int on = 1;

	write_all(p->caller, "ab", 2);
	say_result("urgent", send(p->caller, "!", 1, MSG_OOB));
	write_all(p->caller, "cd", 2);
	say_events(p->callee, POLLPRI, true);
	say_recv(p->callee, 10, 0);
	say("at mark %d", number(p->callee, SIOCATMARK));
	say_recv(p->callee, 1, MSG_OOB);
	say_recv(p->callee, 2, MSG_WAITALL);
	setsockopt(p->callee, SOL_SOCKET, SO_OOBINLINE, &on, sizeof(on));
	send(p->caller, "e?", 2, MSG_OOB);
	write_all(p->caller, "f", 1);
	say_recv(p->callee, 1, MSG_WAITALL);
	say_recv(p->callee, 2, MSG_WAITALL);
}

static void edges(struct pair *p)
{
	struct epoll_event e = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET}, got;
	int ep = epoll_create1(0);

	epoll_ctl(ep, EPOLL_CTL_ADD, p->callee, &e);
	say_result("idle", epoll_wait(ep, &got, 1, 0));
	say("%x", got.events);
	say_result("no edge", epoll_wait(ep, &got, 1, 0));
	for (int i = 0; i < 2; i++) {
		write_all(p->caller, "abc", 3);
		say_result("data", epoll_wait(ep, &got, 1, 2000));
		say("%x", got.events);
		say_result("no edge", epoll_wait(ep, &got, 1, 0));
	}
	shutdown(p->caller, SHUT_WR);
	say_result("end", epoll_wait(ep, &got, 1, 2000));
	say("%x", got.events);
	close(ep);
}

static volatile sig_atomic_t signals;

static void count_signal(int sig)
{
	signals = signals + 1;
}

static void asynchronous(struct pair *p)
{
	signals = 0;
	signal(SIGIO, count_signal);
	fcntl(p->callee, F_SETOWN, getpid());
	fcntl(p->callee, F_SETFL, O_ASYNC);
	write_all(p->caller, "abc", 3);
	say_recv(p->callee, 3, MSG_WAITALL);
	say("%s", signals ? "told" : "not told");
	fcntl(p->callee, F_SETFL, 0);
	signal(SIGIO, SIG_DFL);
}

static void interrupted(struct pair *p)
{
	struct sigaction sa = {.sa_handler = count_signal};
	struct itimerval soon = {.it_value.tv_usec = 30000};

	signals = 0;
	sigaction(SIGALRM, &sa, NULL);
	setitimer(ITIMER_REAL, &soon, NULL);
	say_recv(p->callee, 3, 0);
	say("%d", (int)signals);
	signal(SIGALRM, SIG_DFL);
}

static void nothing(struct pair *p)
{
	say_recv(p->callee, 3, MSG_DONTWAIT);
	say_result("send", send(p->caller, "", 0, 0));
	say_recv(p->callee, 3, MSG_DONTWAIT);
	say_result("recv", recv(p->callee, NULL, 0, MSG_DONTWAIT));
	say_recv(p->callee, 1, MSG_OOB);
}

const struct question about_reading[] = {
	{"MSG_PEEK, with an offset", peeked},
	{"MSG_WAITALL", wait_for_all},
	{"MSG_TRUNC", dropped},
	{"SO_RCVLOWAT", low_mark},
	{"timeouts of reading and writing", timeouts},
	{"FIONREAD and SIOCOUTQ", amounts},
	{"TCP_INQ", amount_told},
	{"SO_TIMESTAMP", stamped},
	{"urgent data", urgent},
	{"edge-triggered epoll", edges},
	{"SIGIO", asynchronous},
	{"a signal during recv()", interrupted},
	{"nothing to read, nothing to write", nothing},
	{NULL, NULL},
};
