// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzzing, fault injection and unload tests for the TCP bypass. The test runner checks the kernel log for
 * bugs.
 */
#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define GENL_HEAD 4 /* struct genlmsghdr */

/* Checks that a new connection uses the bypass and transfers data correctly. */
static bool still_works(void)
{
	const uint64_t before = short_calls();
	struct server server;
	struct pair p;
	bool good;

	name_group(true);
	server_open(&server, "127.0.0.1");
	connect_pair(&server, &p);
	good = exchange_once(&p) && short_calls() > before;
	close_pair(&p);
	close(server.fd);
	name_group(false);
	if (!good)
		printf("FAIL the bypass no longer works\n");
	return good;
}

/* ---- messages ----------------------------------------------------------------------------- */
static void mutate(struct nlmsghdr *nlh, unsigned int *seed)
{
	unsigned char *payload = mnl_nlmsg_get_payload(nlh);
	const unsigned int len = (unsigned int)mnl_nlmsg_get_payload_len(nlh), n = (unsigned int)rand_r(seed);
	const uint64_t value[2] = {(uint64_t)rand_r(seed) << (n % 40), n};

	switch (rand_r(seed) % 4) {
	case 0:
		payload[n % len] ^= (unsigned char)(1 << rand_r(seed) % 8);
		break;
	case 1:
		payload[n % len] = (unsigned char)rand_r(seed);
		break;
	case 2:
		nlh->nlmsg_len = MNL_NLMSG_HDRLEN + MNL_ALIGN(GENL_HEAD + n % (len - GENL_HEAD + 1));
		break;
	default:
		mnl_attr_put(nlh, (uint16_t)(n % (SSI_DYNSTREAM_A_MAX + 3)), (size_t)rand_r(seed) % 13,
			     value);
	}
}

/*
 * Run this in a private network namespace, because a fuzzed message may enable the bypass for another
 * cgroup.
 */
int mutated_messages(int count, unsigned int seed)
{
	int taken = 0;

	for (int i = 0; i < count; i++) {
		struct nlmsghdr *nlh =
			group_message(i % 2 ? SSI_DYNSTREAM_CMD_ADD : SSI_DYNSTREAM_CMD_REMOVE);

		for (int n = 1 + rand_r(&seed) % 3; n > 0; n--)
			mutate(nlh, &seed);
		taken += !module_talk(nlh);
	}
	printf("%d of %d messages were accepted\n", taken, count);
	spin_us = SSI_DYNSTREAM_SPIN_MAX + 1;
	if (module_talk(group_message(SSI_DYNSTREAM_CMD_ADD)) != -ERANGE)
		return printf("FAIL an excessive busy-poll time was accepted\n"), 1;
	spin_us = 0;
	return !taken || taken == count || !still_works();
}

/* ---- no memory ------------------------------------------------------------------------------ */
static int nth_fd;

static void fail_nth(int n)
{
	dprintf(nth_fd, "%d", n);
}

/* Turns off fault injection. Returns true if an allocation was made to fail. */
static bool has_failed(void)
{
	char left[16] = "";

	if (pread(nth_fd, left, sizeof(left) - 1, 0) <= 0)
		perror("same: fail-nth"), exit(2);
	fail_nth(0);
	return !atoi(left);
}

static bool name_starved(int n, bool *good)
{
	struct nlmsghdr *nlh;
	bool failed;
	int err;

	name_group(false);
	nlh = group_message(SSI_DYNSTREAM_CMD_ADD);
	fail_nth(n);
	err = module_talk(nlh);
	failed = has_failed();
	*good = !err || failed;
	return failed;
}

/*
 * The bytes that write() reports as sent must arrive exactly once. The sleep lets the module free its
 * cached buffers, so that the write has to allocate.
 */
static bool send_starved(const struct server *server, size_t len, int n, bool *good)
{
	static unsigned char data[40000];
	struct pair p;
	ssize_t sent;
	bool failed;

	connect_pair(server, &p);
	usleep(200000);
	fill(data, len, 0);
	fail_nth(n);
	sent = write(p.caller, data, len);
	failed = has_failed();
	*good = (sent > 0 || failed) && read_checked(p.callee, sent > 0 ? (size_t)sent : 0, 0) &&
		exchange_once(&p);
	close_pair(&p);
	return failed;
}

static bool give_back_starved(const struct server *server, int n, bool *good)
{
	struct pair p;
	bool failed;

	connect_pair(server, &p);
	fail_nth(n);
	setsockopt(p.caller, IPPROTO_TCP, TCP_ULP, "tls", 4);
	failed = has_failed();
	*good = exchange_once(&p);
	close_pair(&p);
	return failed;
}

int starved(void)
{
	static const size_t sizes[] = {100, 9000, 40000};
	struct server server;
	bool good = true;
	int n, all = 0;

	nth_fd = open("/proc/thread-self/fail-nth", O_RDWR | O_CLOEXEC);
	if (nth_fd < 0)
		return perror("same: fail-nth"), 2;
	for (n = 1; good && name_starved(n, &good); n++) {
		all++;
		module_open(); /* reconnect, because a reply may have been lost */
	}
	server_open(&server, "127.0.0.1");
	for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++)
		for (n = 1; good && send_starved(&server, sizes[i], n, &good); n++)
			all++;
	for (n = 1; good && give_back_starved(&server, n, &good); n++)
		all++;
	printf("%s %d allocations have failed\n", good && all >= 10 ? "ok:" : "FAIL", all);
	return !good || all < 10 || !still_works();
}

/* ---- a writer blocked in the module ------------------------------------------------------------- */
#define MUCH (16 << 20)

static void *write_much(void *fd)
{
	unsigned char *data = malloc(MUCH);

	fill(data, MUCH, 0);
	write_all(*(int *)fd, data, MUCH);
	free(data);
	return NULL;
}

int blocked(const char *file)
{
	struct server server;
	pthread_t writer;
	struct pair p;
	char first;

	name_group(true);
	server_open(&server, "127.0.0.1");
	connect_pair(&server, &p);
	close(server.fd);
	name_group(false);
	pthread_create(&writer, NULL, write_much, &p.caller);
	recv(p.callee, &first, 1, MSG_PEEK);
	if (setsockopt(p.caller, IPPROTO_TCP, TCP_ULP, "tls", 4) ||
	    setsockopt(p.callee, IPPROTO_TCP, TCP_ULP, "tls", 4))
		return perror("same: TCP_ULP"), 2;
	printf("blocked\n");
	fflush(stdout);
	while (access(file, F_OK))
		usleep(100000);
	return !read_checked(p.callee, MUCH, 0) || pthread_join(writer, NULL);
}
