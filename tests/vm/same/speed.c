// SPDX-License-Identifier: GPL-2.0
/* Benchmarks common traffic patterns with and without the bypass. The server runs in a separate process. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define ROUNDS 9

static char data[65536];

static double now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

/* ---- server ----------------------------------------------------------------------------- */
static void answer_each(int fd, size_t size)
{
	while (read_all(fd, data, size) && write_all(fd, data, size))
		;
}

static void answer_events(int fd, size_t size)
{
	struct epoll_event e = {.events = EPOLLIN};
	int ep = epoll_create1(0);

	epoll_ctl(ep, EPOLL_CTL_ADD, fd, &e);
	while (epoll_wait(ep, &e, 1, -1) == 1 && read_all(fd, data, size) && write_all(fd, data, size))
		;
}

/* Discards the stream and replies once, after its final byte. */
static void take_all(int fd, size_t size)
{
	ssize_t n;

	(void)size;
	while ((n = read(fd, data, sizeof(data))) > 0)
		if (data[n - 1] == 'e')
			write_all(fd, data, 1);
}

static void take_whole(int fd, size_t size)
{
	while (recv(fd, data, size, MSG_WAITALL) > 0)
		if (data[size - 1] == 'e')
			write_all(fd, data, 1);
}

/* ---- client ------------------------------------------------------------------------------- */
static void ask_each(int fd, size_t size, int times)
{
	for (int i = 0; i < times; i++) {
		write_all(fd, data, size);
		read_all(fd, data, size);
	}
}

static void send_all(int fd, size_t size, int times)
{
	data[size - 1] = 0;
	for (int i = 0; i < times; i++)
		write_all(fd, data, size);
	data[size - 1] = 'e';
	write_all(fd, data, size);
	read_all(fd, data, 1);
}

static const struct speed {
	const char *text;
	void (*server)(int fd, size_t size);
	void (*client)(int fd, size_t size, int times); /* NULL: one connection per request */
	size_t size;
	int times;
} speeds[] = {
	{"request and answer, 1 B", answer_each, ask_each, 1, 1500},
	{"request and answer, 64 B", answer_each, ask_each, 64, 1500},
	{"request and answer, 1 KiB", answer_each, ask_each, 1024, 1500},
	{"the same, 64 B, with epoll", answer_events, ask_each, 64, 1500},
	{"stream, writes of 64 B", take_all, send_all, 64, 10000},
	{"stream, writes of 1 KiB", take_all, send_all, 1024, 10000},
	{"stream, writes of 64 KiB", take_all, send_all, 65536, 500},
	{"stream, 64 KiB, read by MSG_WAITALL", take_whole, send_all, 65536, 500},
	{"stream, TLS records, read by MSG_WAITALL", take_whole, send_all, 16406, 2000},
	{"connect, one exchange, close", answer_each, NULL, 64, 400},
};

static int connect_to(const struct sockaddr_in *at)
{
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	if (connect(fd, (const void *)at, sizeof(*at)))
		perror("same: connect"), exit(2);
	return fd;
}

/* Pins the process so that client and server use different CPUs, if there are two. */
static void stay_on(int cpu)
{
	cpu_set_t set;

	CPU_ZERO(&set);
	CPU_SET(cpu % sysconf(_SC_NPROCESSORS_ONLN), &set);
	sched_setaffinity(0, sizeof(set), &set);
}

static void serve(int server, const struct speed *s)
{
	stay_on(1);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (;;) {
		int fd = accept(server, NULL, NULL);

		s->server(fd, s->size);
		close(fd);
	}
}

static void call(const struct speed *s, const struct sockaddr_in *at)
{
	for (int i = 0; i < s->times; i++) {
		int fd = connect_to(at);

		ask_each(fd, s->size, 1);
		close(fd);
	}
}

static double measured(const struct speed *s)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int server = socket(AF_INET, SOCK_STREAM, 0), fd;
	socklen_t len = sizeof(at);
	double begin;
	pid_t child;

	setsockopt(server, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5);
	bind(server, (void *)&at, len);
	listen(server, 8);
	getsockname(server, (void *)&at, &len);
	child = fork();
	if (!child)
		serve(server, s);
	fd = connect_to(&at);
	if (s->client)
		s->client(fd, s->size, s->times / 10);
	begin = now_us();
	if (s->client)
		s->client(fd, s->size, s->times);
	else
		close(fd), call(s, &at);
	begin = now_us() - begin;
	kill(child, SIGKILL);
	waitpid(child, NULL, 0);
	close(server);
	return begin / s->times;
}

static int by_value(const void *a, const void *b)
{
	const double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static double median(double *values, int n)
{
	qsort(values, (size_t)n, sizeof(*values), by_value);
	return values[n / 2];
}

void speed(void)
{
	/* Busy polling is measured in wall-clock time, which is noisy, so take the median of several runs. */
	const int rounds = spin_us ? ROUNDS : 1;

	stay_on(0);
	for (size_t i = 0; i < sizeof(speeds) / sizeof(*speeds); i++) {
		double plain[ROUNDS], passed[ROUNDS];

		if (spin_us && speeds[i].client != ask_each)
			continue;
		for (int r = 0; r < rounds; r++) {
			plain[r] = measured(&speeds[i]);
			name_group(true);
			passed[r] = measured(&speeds[i]);
			name_group(false);
		}
		printf("%s|%.2f|%.2f\n", speeds[i].text, median(plain, rounds), median(passed, rounds));
		fflush(stdout);
	}
}
