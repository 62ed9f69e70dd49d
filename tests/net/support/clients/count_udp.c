// SPDX-License-Identifier: GPL-2.0
/*
 * A UDP echo client that detects every lost or wrong reply, and its server:
 *
 *   count-udp [-i INTERVAL_MS] [-s BYTES] ADDRESS PORT
 *       Send a numbered datagram of BYTES (8) every INTERVAL_MS (10) until SIGTERM or SIGINT.
 *   count-udp -l ADDRESS PORT
 *       Echo each datagram, with ADDRESS as the source.
 *
 * The client prints "number, ms" for each reply, and "lost NUMBER" when the reply to a later request
 * arrives first. The last line is machine-readable:
 *
 *   summary sent=N answered=N lost=N refused=N wrong=N twice=N longest_ms=X
 *
 * `lost` counts requests still unanswered ANSWER_MS after the last was sent, `refused` counts ICMP errors,
 * `wrong` counts replies that match no request, and `twice` counts duplicates, which UDP allows.
 * `longest_ms` is the longest round trip. The exit status is 0 if nothing was lost, refused or wrong, 1
 * otherwise and 2 for a usage error.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define ANSWER_MS 5000
#define WAITING	  65536 /* maximum number of outstanding requests */

struct question {
	uint64_t number; /* 0 once answered */
	double sent;	 /* send time in ms */
};

static struct question waiting[WAITING];
static struct {
	uint64_t sent, answered, lost, refused, wrong, twice;
	double longest_ms;
} sum;
static union {
	uint64_t number;
	char bytes[65507];
} datagram;
static long size = sizeof(datagram.number);
static volatile sig_atomic_t stop;

static void on_signal(int sig)
{
	stop = 1;
}

static double now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1e3 + ts.tv_nsec / 1e6;
}

static void usage(void)
{
	fputs("usage: count-udp [-i INTERVAL_MS] [-s BYTES] ADDRESS PORT, or count-udp -l ADDRESS PORT\n",
	      stderr);
	exit(2);
}

static socklen_t parse_address(const char *address, const char *port, struct sockaddr_storage *ss)
{
	struct sockaddr_in *in = (struct sockaddr_in *)ss;
	struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)ss;

	memset(ss, 0, sizeof(*ss));
	if (inet_pton(AF_INET, address, &in->sin_addr) == 1) {
		in->sin_family = AF_INET;
		in->sin_port = htons(atoi(port));
		return sizeof(*in);
	}
	if (inet_pton(AF_INET6, address, &in6->sin6_addr) != 1)
		usage();
	in6->sin6_family = AF_INET6;
	in6->sin6_port = htons(atoi(port));
	return sizeof(*in6);
}

static void serve(int fd)
{
	struct sockaddr_storage from;

	for (;;) {
		socklen_t len = sizeof(from);
		ssize_t n = recvfrom(fd, &datagram, sizeof(datagram), 0, (struct sockaddr *)&from, &len);

		if (n > 0)
			sendto(fd, &datagram, n, 0, (struct sockaddr *)&from, len);
	}
}

static void send_datagram(int fd)
{
	uint64_t number = ++sum.sent;

	waiting[number % WAITING] = (struct question){number, now_ms()};
	datagram.number = number;
	if (send(fd, &datagram, size, 0) < 0 && errno == ECONNREFUSED)
		sum.refused++;
}

/* Report the unanswered requests that were sent before `number`. */
static void report_overtaken(uint64_t number)
{
	static uint64_t told;

	for (; told + 1 < number; told++)
		if (waiting[(told + 1) % WAITING].number == told + 1)
			printf("lost %llu\n", (unsigned long long)told + 1);
	if (told < number)
		told = number;
}

static void receive_reply(int fd)
{
	struct question *q;
	ssize_t n = recv(fd, &datagram, sizeof(datagram), MSG_DONTWAIT);
	uint64_t number;
	double ms;

	if (n < 0) {
		sum.refused += errno == ECONNREFUSED;
		return;
	}
	number = datagram.number;
	q = &waiting[number % WAITING];
	if (n == size && number && number <= sum.sent && !q->number) {
		sum.twice++;
		return;
	}
	if (n != size || !number || q->number != number) {
		sum.wrong++;
		return;
	}
	ms = now_ms() - q->sent;
	q->number = 0;
	sum.answered++;
	if (ms > sum.longest_ms)
		sum.longest_ms = ms;
	report_overtaken(number);
	printf("%llu, %.2f\n", (unsigned long long)number, ms);
	fflush(stdout);
}

static void count(int fd, long interval_ms)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};
	double next = now_ms(), end = 0;

	while (!end || (sum.answered < sum.sent && now_ms() < end)) {
		double now = now_ms();

		if (stop && !end)
			end = now + ANSWER_MS;
		if (!end && now >= next) {
			send_datagram(fd);
			next = now > next + 10 * interval_ms ? now : next + interval_ms;
		}
		if (poll(&p, 1, 1) == 1)
			receive_reply(fd);
	}
	sum.lost = sum.sent - sum.answered;
}

int main(int argc, char **argv)
{
	struct sigaction sa = {.sa_handler = on_signal};
	struct sockaddr_storage ss;
	long interval_ms = 10;
	bool server = false;
	socklen_t len;
	int o, fd, buffer = 16 << 20;

	while ((o = getopt(argc, argv, "i:ls:")) != -1) {
		if (o == 'i')
			interval_ms = atol(optarg);
		else if (o == 's')
			size = atol(optarg);
		else if (o == 'l')
			server = true;
		else
			usage();
	}
	if (argc - optind != 2 || interval_ms < 1 || size < (long)sizeof(datagram.number) ||
	    size > (long)sizeof(datagram))
		usage();
	len = parse_address(argv[optind], argv[optind + 1], &ss);
	fd = socket(ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 ||
	    (server ? bind(fd, (struct sockaddr *)&ss, len) : connect(fd, (struct sockaddr *)&ss, len))) {
		perror("count-udp");
		return 1;
	}
	/*
	 * Held requests and their replies arrive in one burst. The default buffer holds about 40 of them, and
	 * overflows if the receiver is waiting for a CPU.
	 */
	setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer, sizeof(buffer));
	if (server)
		serve(fd);
	sigaction(SIGTERM, &sa, NULL);
	sigaction(SIGINT, &sa, NULL);
	count(fd, interval_ms);
	printf("summary sent=%llu answered=%llu lost=%llu refused=%llu wrong=%llu twice=%llu "
	       "longest_ms=%.2f\n",
	       (unsigned long long)sum.sent, (unsigned long long)sum.answered, (unsigned long long)sum.lost,
	       (unsigned long long)sum.refused, (unsigned long long)sum.wrong, (unsigned long long)sum.twice,
	       sum.longest_ms);
	return sum.lost || sum.refused || sum.wrong;
}
