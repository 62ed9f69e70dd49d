// SPDX-License-Identifier: GPL-2.0
/*
 * A benchmark client and server with minimal overhead. ADDRESS is tcp:IPV4:PORT, udp:IPV4:PORT, the path of a UNIX
 * stream socket, or "-" for standard input and output.
 *
 *   stream-ends serve ADDRESS
 *   stream-ends call ADDRESS DIR   connect; whenever DIR/job appears, run it and write a figure to DIR/result
 *
 * The jobs are listed at the end of this file.
 */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

constexpr size_t SHORT = 64;
constexpr size_t BLOCK = 64 << 10;
constexpr int MAX_BUSY = 100;

/* The first byte on a socket says what the connection is for. */
enum : char { BUSY = 'B', IDLE = 'I', ONCE = 'O' };
/* The first byte of a message is its type. */
enum : char { ECHO = 'e', BULK = 'b' };

static struct {
	union {
		struct sockaddr any;
		struct sockaddr_in in;
		struct sockaddr_un un;
	};
	socklen_t len; /* 0 for standard input and output */
	int type;
} address;

static thread_local char buffer[BLOCK];
static int busy[MAX_BUSY], n_open, n_busy;

static double now()
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void parse_address(char *text)
{
	char *port = strrchr(text, ':');

	address.type = strncmp(text, "udp:", 4) == 0 ? SOCK_DGRAM : SOCK_STREAM;
	if (*text == '/') {
		address.un.sun_family = AF_UNIX;
		snprintf(address.un.sun_path, sizeof(address.un.sun_path), "%s", text);
		address.len = sizeof(address.un);
	} else if (port && port > text + 4) {
		*port++ = '\0';
		address.in = (struct sockaddr_in){
			AF_INET, htons((uint16_t)strtoul(port, nullptr, 10)), {inet_addr(text + 4)}};
		address.len = sizeof(address.in);
	} else if (strcmp(text, "-") != 0) {
		errx(2, "%s is not an address", text);
	}
}

static int new_socket()
{
	int fd = socket(address.any.sa_family, address.type, 0), on = 1;

	if (address.any.sa_family == AF_INET && address.type == SOCK_STREAM)
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	return fd;
}

static void send_message(int fd, char type, size_t len)
{
	*buffer = type;
	if (write(fd ?: STDOUT_FILENO, buffer, len) != (ssize_t)len)
		err(1, "write");
}

static bool read_full(int fd, size_t at, size_t len)
{
	for (ssize_t n; at < len; at += (size_t)n)
		if ((n = read(fd, buffer + at, len - at)) <= 0)
			return false;
	return true;
}

/* ---- The server ---- */

static void *answer(void *arg)
{
	int fd = (int)(intptr_t)arg;
	ssize_t n;

	/* No data follows an echo request, so a read never reaches into the next message. */
	while ((n = read(fd, buffer, BLOCK)) > 0 && read_full(fd, (size_t)n, *buffer == BULK ? BLOCK : SHORT))
		if (*buffer == ECHO)
			send_message(fd, ECHO, SHORT);
	close(fd);
	return nullptr;
}

static void answer_datagrams(int fd)
{
	for (;;) {
		struct sockaddr_in from;
		socklen_t len = sizeof(from);
		ssize_t n = recvfrom(fd, buffer, BLOCK, 0, (struct sockaddr *)&from, &len);

		if (n < 0 || sendto(fd, buffer, (size_t)n, 0, (struct sockaddr *)&from, len) < 0)
			err(1, "echo");
	}
}

static void answer_connections(int listener)
{
	if (listen(listener, SOMAXCONN) < 0)
		err(1, "listen");
	for (int fd; (fd = accept(listener, nullptr, nullptr)) >= 0;) {
		char purpose = read_full(fd, 0, 1) ? *buffer : 0;
		pthread_t thread;

		if (purpose)
			send_message(fd, purpose, 1);
		if (purpose == BUSY && pthread_create(&thread, nullptr, answer, (void *)(intptr_t)fd))
			errx(1, "cannot start a thread");
		if (purpose != BUSY && purpose != IDLE)
			close(fd);
	}
	err(1, "accept");
}

static void serve()
{
	int fd = address.len ? new_socket() : STDIN_FILENO;

	if (!address.len)
		answer(nullptr);
	else if (bind(fd, &address.any, address.len) < 0)
		err(1, "bind");
	else if (address.type == SOCK_DGRAM)
		answer_datagrams(fd);
	else
		answer_connections(fd);
}

/* ---- The client ---- */

static void await_reply(int fd, size_t len)
{
	if (!read_full(fd, 0, len))
		errx(1, "the server has closed the connection");
}

static int connection(char purpose)
{
	int fd = new_socket();

	if (connect(fd, &address.any, address.len) < 0)
		err(1, "connect");
	send_message(fd, purpose, 1);
	await_reply(fd, 1);
	return fd;
}

static void echo_on_all()
{
	for (int i = 0; i < n_busy; i++)
		send_message(busy[i], ECHO, SHORT);
	for (int i = 0; i < n_busy; i++)
		await_reply(busy[i], SHORT);
}

static int by_value(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static double trips(int n)
{
	int turns = n / n_busy;
	double *took = calloc((size_t)turns + 1, sizeof(*took)), median;

	if (!took)
		err(1, "calloc");
	for (int i = 0; i < turns; i++) {
		double begun = now();

		echo_on_all();
		took[i] = now() - begun;
	}
	qsort(took, (size_t)turns, sizeof(*took), by_value);
	median = took[turns / 2];
	free(took);
	return median * 1e6;
}

static double bulk(int n)
{
	double begun = now();

	for (int i = 0; i < n; i++)
		send_message(busy[i % n_busy], BULK, BLOCK);
	echo_on_all();
	return (double)n * BLOCK / (now() - begun) / 1e6;
}

static double flood(int)
{
	for (unsigned int i = 0; i % 64 || unlink("stop") < 0; i++)
		send_message(*busy, BULK, BLOCK);
	echo_on_all();
	return 0;
}

static double connects(int n)
{
	for (int i = 0; i < n; i++)
		close(connection(ONCE));
	return 0;
}

static double add_idle(int n)
{
	for (int i = 0; i < n; i++)
		connection(IDLE);
	return 0;
}

static double set_busy(int n)
{
	if (n < 1 || n > MAX_BUSY)
		errx(2, "1 to %d connections can be busy", MAX_BUSY);
	while (n_open < n)
		busy[n_open++] = address.len ? connection(BUSY) : STDIN_FILENO;
	n_busy = n;
	return 0;
}

static double script(int n)
{
	char command[32];

	snprintf(command, sizeof(command), "sh script %d", n);
	if (system(command) != 0) // NOLINT(cert-env33-c)
		errx(1, "the script has failed");
	return 0;
}

static double leave(int status)
{
	exit(status);
}

/* A job is a name and a number N. */
static const struct job {
	const char *name;
	double (*run)(int n);
} jobs[] = {
	{"trips", trips},	/* N round trips of 64 bytes, on all busy connections; the median in us */
	{"bulk", bulk},		/* N blocks of 64 KiB, on all busy connections; MB/s */
	{"flood", flood},	/* blocks until DIR/stop appears */
	{"connects", connects}, /* N times: connect, one byte each way, close */
	{"idle", add_idle},	/* N more connections that stay idle */
	{"busy", set_busy},	/* trips and bulk use N connections */
	{"script", script},	/* DIR/script with the argument N, as a child process */
	{"exit", leave},
};

static double run_job(FILE *file)
{
	char line[64] = "", *number = fgets(line, sizeof(line), file) ? strchr(line, ' ') : nullptr;

	fclose(file);
	unlink("job");
	for (size_t i = 0; number && i < sizeof(jobs) / sizeof(*jobs); i++)
		if (strncmp(line, jobs[i].name, (size_t)(number - line)) == 0)
			return jobs[i].run((int)strtol(number, nullptr, 10));
	errx(2, "unknown job: %s", line);
}

/* The client polls, because a descriptor to wait on would be relayed too, or would not migrate. */
static void call(const char *dir)
{
	if (chdir(dir) < 0)
		err(1, "%s", dir);
	set_busy(1);
	for (;; usleep(50'000)) {
		FILE *file = fopen("job", "r");
		double figure;

		if (!file)
			continue;
		figure = run_job(file);
		file = fopen("result.new", "w");
		if (!file || fprintf(file, "%.1f\n", figure) < 0 || fclose(file) ||
		    rename("result.new", "result") < 0)
			err(1, "%s/result", dir);
	}
}

int main(int argc, char **argv)
{
	bool serves = argc == 3 && strcmp(argv[1], "serve") == 0;

	if (!serves && (argc != 4 || strcmp(argv[1], "call") != 0))
		errx(2, "usage: stream-ends serve ADDRESS | call ADDRESS DIR");
	parse_address(argv[2]);
	setrlimit(RLIMIT_NOFILE, &(struct rlimit){4096, 4096});
	if (address.any.sa_family != AF_INET)
		setresuid(65534, 0, 0); /* dynstream does not relay what root writes. */
	if (serves)
		serve();
	else
		call(argv[3]);
	return 0;
}
