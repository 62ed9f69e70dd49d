// SPDX-License-Identifier: GPL-2.0
/*
 * The sample consists of what CRIU mostly does: page faults, reads from /proc and short system calls. It is
 * timed in CPU time, because CRIU runs at a real-time priority and does not wait for other programs either.
 */
#include "node_speed.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define SAMPLES	     5
#define REPEATS	     16
#define PAGES	     8
#define PAGE	     4096
#define REFERENCE_NS 750000.0

static void work(void)
{
	char *memory =
		mmap(nullptr, PAGES * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	_close_ int sock = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	procfs_status(0, "Threads", 0, 0);
	if (memory == MAP_FAILED)
		return;
	for (int i = 0; i < PAGES; i++)
		memory[i * PAGE] = 1;
	munmap(memory, PAGES * PAGE);
}

static int64_t sample_ns(void)
{
	int64_t start = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);

	for (int i = 0; i < REPEATS; i++)
		work();
	return clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - start;
}

double node_measure_cpu_slowness(void)
{
	static int64_t fastest_ns;

	for (int i = fastest_ns ? SAMPLES : 0; i < SAMPLES; i++) {
		int64_t ns = sample_ns();

		if (!fastest_ns || ns < fastest_ns)
			fastest_ns = ns;
	}
	return fastest_ns ? (double)fastest_ns / REFERENCE_NS : 1;
}

static unsigned int interface_mbit(const char *interface)
{
	char path[PATH_MAX], text[16] = "";
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "/sys/class/net/%s/speed", interface);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 && atoi(text) > 0 ? (unsigned int)atoi(text)
										 : 0;
}

static bool is_cluster_address(const struct sockaddr *a, const struct node_info *self)
{
	if (a && a->sa_family == AF_INET)
		return ((const struct sockaddr_in *)a)->sin_addr.s_addr == self->ipv4;
	return a && a->sa_family == AF_INET6 &&
	       !memcmp(&((const struct sockaddr_in6 *)a)->sin6_addr, self->ipv6, sizeof(self->ipv6));
}

unsigned int node_cluster_link_speed_mbit(const struct node_info *self)
{
	struct ifaddrs *all = nullptr;
	unsigned int mbit = 0;

	if (getifaddrs(&all) < 0)
		return 0;
	for (struct ifaddrs *a = all; a && !mbit; a = a->ifa_next)
		if (is_cluster_address(a->ifa_addr, self))
			mbit = interface_mbit(a->ifa_name);
	freeifaddrs(all);
	return mbit;
}
