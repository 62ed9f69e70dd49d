// SPDX-License-Identifier: GPL-2.0
/* Checks of MSG_WAITALL reads that have taken some data when something else happens. */
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/time.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define LARGE (3 << 20) /* more than the socket buffers hold */

struct scene {
	struct pair *p;
	pthread_t reader;
	void (*then)(struct scene *s);
};

static void wait_until_read(int fd)
{
	int unread;

	while (!ioctl(fd, FIONREAD, &unread) && unread)
		usleep(100);
}

static void *play(void *arg)
{
	struct scene *s = arg;

	wait_until_read(s->p->callee);
	s->then(s);
	return NULL;
}

static void say_recv(int fd, size_t len, int flags)
{
	char got[16] = "";
	const ssize_t n = recv(fd, got, len, flags);

	say_result(got, n < 0 ? -errno : n);
}

/* Reads six bytes, of which three are queued. Another thread calls `then` once those are taken. */
static void read_six(struct pair *p, void (*then)(struct scene *s))
{
	struct scene s = {p, pthread_self(), then};
	pthread_t other;

	exchange_once(p);
	write_all(p->caller, "abc", 3);
	pthread_create(&other, NULL, play, &s);
	say_recv(p->callee, 6, MSG_WAITALL);
	pthread_join(other, NULL);
}

static void write_rest(struct scene *s)
{
	write_all(s->p->caller, "def", 3);
}

static void write_segments(struct scene *s)
{
	send(s->p->caller, "d", 1, MSG_EOR); /* this flag needs a real segment */
	wait_until_read(s->p->callee);
	write_all(s->p->caller, "efg", 3);
}

static void finish(struct scene *s)
{
	write_all(s->p->caller, "d", 1);
	shutdown(s->p->caller, SHUT_WR);
}

static void reset(struct scene *s)
{
	const struct linger at_once = {.l_onoff = 1};

	setsockopt(s->p->caller, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
	close_end(&s->p->caller);
}

static void write_urgent(struct scene *s)
{
	send(s->p->caller, "!", 1, MSG_OOB);
	write_rest(s);
}

static void half_close(struct scene *s)
{
	char byte;

	shutdown(s->p->callee, SHUT_WR);
	recv(s->p->caller, &byte, 1, 0);
	write_rest(s);
}

static void ignore(int sig)
{
}

static void interrupt(struct scene *s)
{
	signal(SIGUSR1, ignore);
	pthread_kill(s->reader, SIGUSR1);
}

#define CHECK_THEN(then, next_len)                        \
	static void check_##then(struct pair *p)          \
	{                                                 \
		read_six(p, then);                        \
		if (next_len)                             \
			say_recv(p->callee, next_len, 0); \
	}

CHECK_THEN(write_rest, 0)
CHECK_THEN(write_segments, 1)
CHECK_THEN(finish, 1)
CHECK_THEN(reset, 1)
CHECK_THEN(write_urgent, 1)
CHECK_THEN(half_close, 0)
CHECK_THEN(interrupt, 0)

static void check_limits(struct pair *p)
{
	const struct timeval soon = {.tv_usec = 30000};

	exchange_once(p);
	write_all(p->caller, "abc", 3);
	say_recv(p->callee, 6, MSG_WAITALL | MSG_DONTWAIT);
	setsockopt(p->callee, SOL_SOCKET, SO_RCVTIMEO, &soon, sizeof(soon));
	write_all(p->caller, "def", 3);
	say_recv(p->callee, 6, MSG_WAITALL);
	say_recv(p->callee, 6, MSG_WAITALL);
}

static unsigned char sent[LARGE], received[LARGE];

static void write_large(struct scene *s)
{
	write_all(s->p->caller, sent + 3, LARGE - 3);
}

static void check_large(struct pair *p)
{
	struct scene s = {p, pthread_self(), write_large};
	size_t same = 0;
	pthread_t other;

	fill(sent, LARGE, 0);
	exchange_once(p);
	write_all(p->caller, sent, 3);
	pthread_create(&other, NULL, play, &s);
	say_result("read", recv(p->callee, received, LARGE, MSG_WAITALL));
	pthread_join(other, NULL);
	for (; same < LARGE && received[same] == sent[same]; same++)
		received[same] ^= 1;
	say_result("correct", (long)same);
}

const struct question about_waitall[] = {
	{"the rest arrives", check_write_rest},
	{"the rest arrives in segments", check_write_segments},
	{"EOF", check_finish},
	{"a reset", check_reset},
	{"urgent data", check_write_urgent},
	{"the reader's half-close", check_half_close},
	{"a signal", check_interrupt},
	{"MSG_DONTWAIT and SO_RCVTIMEO", check_limits},
	{"more than the buffers hold", check_large},
	{NULL, NULL},
};

int read_in_parts(int count)
{
	struct server server;
	struct pair p;

	server_open(&server, "127.0.0.1");
	connect_pair(&server, &p);
	while (count--)
		check_write_rest(&p);
	return 0;
}
