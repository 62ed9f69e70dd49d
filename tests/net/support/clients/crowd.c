// SPDX-License-Identifier: GPL-2.0
/*
 * A client with thousands of connections:
 *
 *   crowd ADDRESS PORT CONNECTIONS RATE redis|http
 *
 * It sends RATE requests per second in total, using the connections in turn. A connection has at most one
 * request outstanding. The client prints "ready" when every connection has replied once. For each line on
 * stdin, it waits until every connection has replied again and prints the longest round trip since the
 * previous line, in milliseconds. It exits with 0 at the end of stdin, and with 1 if a connection breaks or a
 * reply is wrong.
 *
 * A round trip ends when the kernel receives the reply, so it excludes the time that this program needs for
 * the replies of other connections.
 */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

#include "userland/lib/util/clock.h"

#define EVENTS		 1024
#define LOCAL_PORT_RANGE 51 /* IP_LOCAL_PORT_RANGE */
#define TIMEOUT_MS	 120000
#define BURST_MS	 10 /* requests that are overdue by more than this are not sent */

static struct connection {
	int fd;
	double sent_ms; /* 0 if no request is outstanding */
	unsigned int sequence;
	bool owes; /* the next report waits for its reply */
} *all;

static int count, owing, epoll;
static bool http;
static double longest_ms;

static double now_ms(void)
{
	return (double)clock_read_ns(CLOCK_REALTIME) / 1e6; /* the clock of SO_TIMESTAMPNS */
}

static void request(struct connection *c)
{
	char text[64];
	int len;

	if (c->sent_ms)
		return;
	len = snprintf(text, sizeof(text), http ? "GET /%08x HTTP/1.1\r\nHost: a\r\n\r\n" : "ECHO %08x\r\n",
		       ++c->sequence);
	c->sent_ms = now_ms();
	if (send(c->fd, text, (size_t)len, MSG_NOSIGNAL) != len)
		err(1, "connection %td: send", c - all);
}

static ssize_t read_timed(int fd, char *text, size_t size, double *arrived_ms)
{
	char control[CMSG_SPACE(sizeof(struct timespec))] __attribute__((aligned(8)));
	struct iovec into = {text, size};
	struct msghdr m = {
		.msg_iov = &into, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(fd, &m, 0);
	const struct timespec *at = n > 0 && CMSG_FIRSTHDR(&m) ? (void *)CMSG_DATA(CMSG_FIRSTHDR(&m)) : NULL;

	*arrived_ms = at ? (double)at->tv_sec * 1e3 + (double)at->tv_nsec / 1e6 : now_ms();
	return n;
}

/* Both servers repeat the request's sequence number in a reply of one segment. */
static void receive(struct connection *c)
{
	char text[1024], expected[16];
	double arrived_ms;
	ssize_t n = read_timed(c->fd, text, sizeof(text) - 1, &arrived_ms);
	double waited = arrived_ms - c->sent_ms;

	if (n <= 0)
		err(1, "connection %td: read returned %zd", c - all, n);
	text[n] = '\0';
	snprintf(expected, sizeof(expected), "%08x", c->sequence);
	if (!c->sent_ms || !strstr(text, expected))
		errx(1, "connection %td: wrong reply: %s", c - all, text);
	longest_ms = waited > longest_ms ? waited : longest_ms;
	owing -= c->owes;
	c->owes = false;
	c->sent_ms = 0;
}

/* Returns true if stdin is readable. */
static bool receive_replies(int wait_ms)
{
	struct epoll_event events[EVENTS];
	int n = epoll_wait(epoll, events, EVENTS, wait_ms);
	bool asked = false;

	for (int i = 0; i < n; i++)
		if (events[i].data.ptr)
			receive(events[i].data.ptr);
		else
			asked = true;
	return asked;
}

/* The requests of this check are not paced, so their round trips do not count. */
static double check_all(void)
{
	double end = now_ms() + TIMEOUT_MS, longest = 0;

	for (int pass = 0; pass < 2; pass++) {
		for (struct connection *c = all; c < all + count; c++) {
			if (pass)
				request(c);
			c->owes = c->sent_ms;
			owing += c->owes;
		}
		while (owing && now_ms() < end)
			receive_replies(100);
		if (owing)
			errx(1, "%d connections do not reply", owing);
		longest = pass ? longest : longest_ms;
	}
	longest_ms = 0;
	return longest;
}

static void connect_all(const char *address, int port)
{
	struct sockaddr_in to = {AF_INET, htons((uint16_t)port), {inet_addr(address)}, {0}};
	const struct linger reset = {.l_onoff = 1}; /* no FIN is retransmitted during a later measurement */
	const int on = 1;
	/* With this option, connect() does not search all even ports before it takes an odd one. */
	const uint32_t any_port = 65535U << 16 | 1;

	for (struct connection *c = all; c < all + count; c++) {
		struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};

		c->fd = socket(AF_INET, SOCK_STREAM, 0);
		setsockopt(c->fd, IPPROTO_IP, LOCAL_PORT_RANGE, &any_port, sizeof(any_port));
		if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof(to)) < 0 ||
		    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) < 0 ||
		    setsockopt(c->fd, SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof(on)) < 0 ||
		    setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) < 0 ||
		    epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &event) < 0)
			err(1, "connection %td", c - all);
	}
}

static void run(double interval_ms)
{
	double due = now_ms();
	char line[64];

	for (int next = 0;;) {
		double now = now_ms();

		for (due = due < now - BURST_MS ? now - BURST_MS : due; due <= now; due += interval_ms) {
			request(&all[next]);
			next = (next + 1) % count;
		}
		if (!receive_replies(interval_ms > 1 ? (int)(due - now) + 1 : 1))
			continue;
		if (read(0, line, sizeof(line)) <= 0)
			return;
		printf("%.1f\n", check_all());
	}
}

int main(int argc, char **argv)
{
	struct rlimit files;

	if (argc != 6 || (count = atoi(argv[3])) <= 0 || atoi(argv[4]) <= 0)
		errx(2, "usage: crowd ADDRESS PORT CONNECTIONS RATE redis|http");
	http = strcmp(argv[5], "http") == 0;
	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = files.rlim_max;
	setrlimit(RLIMIT_NOFILE, &files);
	setlinebuf(stdout);
	all = calloc((size_t)count, sizeof(*all));
	epoll = epoll_create1(0);
	if (!all || epoll_ctl(epoll, EPOLL_CTL_ADD, 0, &(struct epoll_event){.events = EPOLLIN}) < 0)
		err(1, "stdin must be a pipe");
	connect_all(argv[1], atoi(argv[2]));
	check_all();
	puts("ready");
	run(1000.0 / atoi(argv[4]));
	return 0;
}
