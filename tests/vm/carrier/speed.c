// SPDX-License-Identifier: GPL-2.0
/*
 * Measures the latency and throughput of a UNIX socket relayed through two carriers, compared with a direct
 * kTLS connection. Both run over loopback.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "rig.h"

#define ROUNDS 2
#define TRIPS  200
#define SHORT  64
#define BLOCK  (64 << 10)
#define BLOCKS 32

static char buffer[BLOCK];

static double now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void take(int fd, size_t len)
{
	for (ssize_t n; len; len -= (size_t)n)
		CHECK((n = read(fd, buffer, len < BLOCK ? len : BLOCK)) > 0);
}

static void give(int fd, ssize_t len)
{
	CHECK(write(fd, buffer, (size_t)len) == len);
}

static void serve(int fd)
{
	if (fork())
		return;
	for (int round = 0; round < ROUNDS; round++) {
		for (int i = 0; i < TRIPS; i++) {
			take(fd, SHORT);
			give(fd, SHORT);
		}
		take(fd, (size_t)BLOCKS * BLOCK);
		give(fd, 1);
	}
	_exit(0);
}

static void measure(int fd, double *trip_us, double *mb_s)
{
	double begun = now_us();

	for (int i = 0; i < TRIPS; i++) {
		give(fd, SHORT);
		take(fd, SHORT);
	}
	*trip_us = (now_us() - begun) / TRIPS;
	begun = now_us();
	for (int i = 0; i < BLOCKS; i++)
		give(fd, BLOCK);
	take(fd, 1);
	*mb_s = (double)BLOCKS * BLOCK / (now_us() - begun);
}

void speed(void)
{
	struct rig r = rig_up(2), plain = rig_up(0);
	int carried = attached(r.carrier[0], 1, SOCK_STREAM, BOTH)->program;

	serve(attached(r.carrier[1], 1, SOCK_STREAM, BOTH)->program);
	serve(plain.wire[1]);
	for (int round = 0; round < ROUNDS; round++) {
		double trip[2], rate[2];

		measure(plain.wire[0], &trip[0], &rate[0]);
		measure(carried, &trip[1], &rate[1]);
		printf("round trip %.1f us against %.1f: %.2f; throughput %.1f MB/s against %.1f: %.2f\n",
		       trip[1], trip[0], trip[1] / trip[0], rate[1], rate[0], rate[1] / rate[0]);
	}
}
