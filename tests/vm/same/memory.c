// SPDX-License-Identifier: GPL-2.0
/*
 * Measures the memory cost of connections, as charged to this program's cgroup. The cgroup must have the
 * memory controller enabled.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define IDLE_MORE 1024	     /* allowed overhead per idle connection, in bytes */
#define UNREAD	  (48 << 10) /* unread bytes on each of FEW connections */
#define FEW	  100
#define PATIENCE  60 /* seconds */

static long number_in(const char *dir, const char *file, const char *name)
{
	char path[700], line[256];
	long n = -1;
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, file);
	f = fopen(path, "re");
	while (f && fgets(line, sizeof(line), f))
		if (!strncmp(line, name, strlen(name)))
			n = atol(line + strlen(name));
	if (n < 0)
		fprintf(stderr, "same: no '%s' in %s\n", name, path), exit(2);
	fclose(f);
	return n;
}

static long buffers(void)
{
	return number_in(own_group(), "memory.stat", "sock ");
}

/* Returns the cgroup's socket buffer memory plus the system-wide unreclaimable slab memory. */
static long taken(void)
{
	return buffers() + 1024 * number_in("/proc", "meminfo", "SUnreclaim:");
}

/*
 * Polls until the socket memory is in range, because cgroup counters lag and idle buffers are freed after a
 * delay.
 */
static bool buffers_come_to(long least, long most)
{
	const time_t end = time(NULL) + PATIENCE;

	while (buffers() < least || buffers() > most) {
		if (time(NULL) > end)
			return printf("FAIL %ld bytes are charged, not %ld to %ld\n", buffers(), least, most),
			       false;
		usleep(100000);
	}
	return true;
}

/*
 * Returns the memory per idle connection, or -1. The connections stay open so that the next measurement
 * cannot reuse their memory.
 */
static long idle_cost(struct pair *pairs, int n)
{
	const long before = taken();
	struct server server;

	server_open(&server, "127.0.0.1");
	for (int i = 0; i < n; i++)
		connect_pair(&server, &pairs[i]);
	for (int i = 0; i < n; i++)
		if (!exchange_once(&pairs[i]))
			return -1;
	return buffers_come_to(0, (long)n * IDLE_MORE / 8) ? (taken() - before) / n : -1;
}

static bool unread_is_charged(struct pair *pairs)
{
	static unsigned char data[UNREAD];
	const uint64_t before = short_calls();

	fill(data, sizeof(data), 0);
	for (int i = 0; i < FEW; i++)
		write_all(pairs[i].caller, data, sizeof(data));
	if (short_calls() - before < FEW)
		return printf("FAIL the data did not use the bypass\n"), false;
	if (!buffers_come_to(FEW * UNREAD, 2 * FEW * UNREAD))
		return false;
	printf("%d unread bytes are charged as %ld\n", FEW * UNREAD, buffers());
	for (int i = 0; i < FEW; i++)
		if (!read_checked(pairs[i].callee, sizeof(data), 0))
			return printf("FAIL wrong bytes\n"), false;
	return buffers_come_to(0, FEW * IDLE_MORE);
}

int memory(int connections)
{
	const struct rlimit files = {4 * (rlim_t)connections + 100, 4 * (rlim_t)connections + 100};
	struct pair *pairs = calloc(2 * (size_t)connections, sizeof(*pairs));
	long plain, passed;
	bool good;

	if (connections < FEW || !pairs || setrlimit(RLIMIT_NOFILE, &files))
		return fprintf(stderr, "same: %d connections: need at least %d, and enough fds\n",
			       connections, FEW),
		       2;
	plain = idle_cost(pairs, connections);
	name_group(true);
	passed = idle_cost(pairs + connections, connections);
	printf("an idle connection uses %ld bytes, plain TCP %ld\n", passed, plain);
	good = plain > 0 && passed > 0 && passed <= plain + IDLE_MORE &&
	       unread_is_charged(pairs + connections);
	name_group(false);
	free(pairs);
	return !good;
}
