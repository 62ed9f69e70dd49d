// SPDX-License-Identifier: GPL-2.0
/*
 * Stress test of the TCP bypass. Each connection has a process with four threads. Both ends write a known
 * pattern and verify the other's, with random sizes and flags.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define LARGEST 200000

struct flow {
	int fd;
	unsigned int seed;
	size_t bytes;
	bool wrong;
	time_t end;
	pthread_t thread;
};

static size_t random_size(unsigned int *seed)
{
	static const size_t up_to[] = {100, 100, 3000, 3000, 40000, LARGEST};

	return 1 + (size_t)rand_r(seed) % up_to[rand_r(seed) % 6];
}

static int random_flags(unsigned int *seed, int other)
{
	int n = rand_r(seed) % 16;

	return n < 4 ? MSG_DONTWAIT : n == 4 ? other : 0;
}

static void wait_if_full(int fd, short events)
{
	struct pollfd p = {.fd = fd, .events = events};

	poll(&p, 1, 30000);
}

static void *write_stream(void *arg)
{
	struct flow *f = arg;
	unsigned char *data = malloc(LARGEST);

	while (time(NULL) < f->end) {
		size_t len = random_size(&f->seed);
		ssize_t n;

		fill(data, len, f->bytes);
		n = send(f->fd, data, len, MSG_NOSIGNAL | random_flags(&f->seed, MSG_MORE));
		if (n < 0 && errno != EAGAIN)
			break;
		if (n < 0)
			wait_if_full(f->fd, POLLOUT);
		f->bytes += n > 0 ? (size_t)n : 0;
	}
	shutdown(f->fd, SHUT_WR);
	free(data);
	return NULL;
}

static void *read_stream(void *arg)
{
	struct flow *f = arg;
	unsigned char *data = malloc(LARGEST);
	ssize_t n;

	do {
		n = recv(f->fd, data, random_size(&f->seed), random_flags(&f->seed, MSG_WAITALL));
		if (n < 0 && errno == EAGAIN)
			wait_if_full(f->fd, POLLIN);
		for (ssize_t i = 0; i < n; i++)
			f->wrong |= data[i] != byte_at(f->bytes + (size_t)i);
		f->bytes += n > 0 ? (size_t)n : 0;
	} while (n > 0 || (n < 0 && errno == EAGAIN));
	free(data);
	return NULL;
}

static void connect_ends(int fd[2])
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int server = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t len = sizeof(at);

	bind(server, (void *)&at, len);
	listen(server, 1);
	getsockname(server, (void *)&at, &len);
	fd[0] = socket(AF_INET, SOCK_STREAM, 0);
	if (connect(fd[0], (void *)&at, len))
		perror("same: connect");
	fd[1] = accept(server, NULL, NULL);
	close(server);
}

/* Returns true if the data arrived intact in both directions. */
static bool one_pair(unsigned int seed, time_t end)
{
	struct flow f[4] = {0};
	int fd[2];

	connect_ends(fd);
	for (int i = 0; i < 4; i++) {
		f[i] = (struct flow){.fd = fd[i / 2], .seed = seed * 4 + (unsigned int)i, .end = end};
		pthread_create(&f[i].thread, NULL, i % 2 ? read_stream : write_stream, &f[i]);
	}
	for (int i = 0; i < 4; i++)
		pthread_join(f[i].thread, NULL);
	close(fd[0]);
	close(fd[1]);
	if (f[0].bytes == f[3].bytes && f[2].bytes == f[1].bytes && !f[1].wrong && !f[3].wrong)
		return true;
	printf("FAIL seed %u: %zu of %zu, %zu of %zu bytes%s\n", seed, f[3].bytes, f[0].bytes, f[1].bytes,
	       f[2].bytes, f[1].wrong || f[3].wrong ? ", wrong ones" : "");
	return false;
}

static void *close_now(void *fd)
{
	close(*(int *)fd);
	return NULL;
}

/* Repeatedly closes both ends of a connection at the same time, with or without unread data. */
static void many_ends(unsigned int seed, time_t end)
{
	while (time(NULL) < end) {
		pthread_t other;
		int fd[2];

		connect_ends(fd);
		for (int i = rand_r(&seed) % 4; i > 0; i--)
			write_all(fd[rand_r(&seed) % 2], "some bytes", 10);
		pthread_create(&other, NULL, close_now, &fd[0]);
		close(fd[1]);
		pthread_join(other, NULL);
	}
}

/*
 * Runs a command while keeping a connection open, so that the module stays in use even if the workers
 * finish first.
 */
static int beside(char **cmd)
{
	int fd[2], failed;

	connect_ends(fd);
	failed = run_command(cmd);
	close(fd[0]);
	close(fd[1]);
	return failed;
}

int stress(int pairs, int seconds, char **cmd)
{
	time_t end = time(NULL) + seconds;
	int status, failed = 0;

	for (int i = 0; i <= pairs; i++)
		if (!fork()) {
			alarm((unsigned int)seconds + 120);
			if (i == pairs)
				many_ends((unsigned int)i, end);
			_exit(i < pairs && !one_pair((unsigned int)i, end) ? (fflush(stdout), 1) : 0);
		}
	if (*cmd)
		failed = beside(cmd);
	while (wait(&status) > 0)
		failed |= status;
	return !!failed;
}
