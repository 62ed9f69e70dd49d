// SPDX-License-Identifier: GPL-2.0
/*
 * Benchmark client and server like stream_peer.py, but with minimal overhead. ADDRESS is either a UNIX
 * socket path, "-" for standard input and output, or an IPv4 address. The last selects TCP with the encryption that dynstream carriers use:
 * kernel TLS 1.3 with AES-128-GCM.
 *
 *   stream-ends serve ADDRESS     serve one client
 *   stream-ends call ADDRESS DIR  whenever DIR/go appears, measure and write "us MB/s" to DIR/result
 */
#include <arpa/inet.h>
#include <err.h>
#include <linux/tls.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define PORT	7002
#define WARM	300 /* warm-up round trips; idle streams are not relayed in the kernel */
#define TRIPS	500
#define SECONDS 1.5
#define SHORT	64
#define BLOCK	(64 << 10)

/* The first byte of a message is its type. */
enum { ECHO = 'e', BULK = 'b' };

static char buffer[BLOCK];

static double now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void set_tls_key(int fd, int direction, int key)
{
	struct tls12_crypto_info_aes_gcm_128 info = {.info = {TLS_1_3_VERSION, TLS_CIPHER_AES_GCM_128}};

	memset(info.key, key, sizeof(info.key));
	if (setsockopt(fd, SOL_TLS, direction, &info, sizeof(info)) < 0)
		err(1, "kTLS");
}

static int connection(const char *address, bool serves)
{
	struct sockaddr_in in = {AF_INET, htons(PORT), {inet_addr(address)}};
	struct sockaddr_un un = {AF_UNIX};
	bool local = *address == '/';
	struct sockaddr *at = local ? (void *)&un : (void *)&in;
	socklen_t len = local ? sizeof(un) : sizeof(in);
	int fd = socket(at->sa_family, SOCK_STREAM, 0), on = 1;

	if (strcmp(address, "-") == 0)
		return STDIN_FILENO;
	snprintf(un.sun_path, sizeof(un.sun_path), "%s", address);
	if (serves ? bind(fd, at, len) || listen(fd, 1) || (fd = accept(fd, NULL, NULL)) < 0
		   : connect(fd, at, len))
		err(1, "%s", address);
	if (local)
		return fd;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_ULP, "tls", sizeof("tls"));
	set_tls_key(fd, TLS_TX, serves);
	set_tls_key(fd, TLS_RX, !serves);
	return fd;
}

static void send_message(int fd, char what, ssize_t len)
{
	*buffer = what;
	if (write(fd ?: STDOUT_FILENO, buffer, (size_t)len) != len)
		err(1, "write");
}

static void read_full(int fd, size_t at, size_t len)
{
	for (ssize_t n; at < len; at += (size_t)n)
		if ((n = read(fd, buffer + at, len - at)) <= 0)
			errx(1, "the peer closed the connection");
}

static void serve(int fd)
{
	for (;;) {
		ssize_t n = read(fd, buffer, BLOCK); /* no data follows an echo request */

		if (n <= 0)
			return;
		read_full(fd, (size_t)n, *buffer == BULK ? BLOCK : SHORT);
		if (*buffer == ECHO)
			send_message(fd, ECHO, SHORT);
	}
}

static double round_trip(int fd)
{
	double begun = now();

	send_message(fd, ECHO, SHORT);
	read_full(fd, 0, SHORT);
	return now() - begun;
}

static int by_value(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static void measure(int fd, FILE *result)
{
	double trips[TRIPS], begun, sent = 0;

	for (int i = 0; i < WARM; i++)
		round_trip(fd);
	for (int i = 0; i < TRIPS; i++)
		trips[i] = round_trip(fd);
	qsort(trips, TRIPS, sizeof(*trips), by_value);
	begun = now();
	while (now() - begun < SECONDS) {
		send_message(fd, BULK, BLOCK);
		sent += BLOCK;
	}
	round_trip(fd);
	fprintf(result, "%.1f %.2f\n", trips[TRIPS / 2] * 1e6, sent / (now() - begun) / 1e6);
}

static void call(int fd, const char *dir)
{
	if (chdir(dir) < 0)
		err(1, "%s", dir);
	for (;; usleep(200000)) {
		FILE *result = unlink("go") == 0 ? fopen("new", "w") : NULL;

		if (!result)
			continue;
		measure(fd, result);
		if (fclose(result) || rename("new", "result") < 0)
			err(1, "%s/result", dir);
	}
}

int main(int argc, char **argv)
{
	setresuid(65534, 0, 0); /* the kernel does not relay what root writes */
	if (argc == 3 && strcmp(argv[1], "serve") == 0)
		serve(connection(argv[2], true));
	else if (argc == 4 && strcmp(argv[1], "call") == 0)
		call(connection(argv[2], false), argv[3]);
	else
		errx(2, "usage: stream-ends serve ADDRESS | call ADDRESS DIR");
	return 0;
}
