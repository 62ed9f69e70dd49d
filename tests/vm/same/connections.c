// SPDX-License-Identifier: GPL-2.0
/* Helpers for creating connections within this process and for generating and verifying test data. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

bool write_all(int fd, const void *data, size_t len)
{
	while (len) {
		ssize_t n = write(fd, data, len);

		if (n <= 0)
			return false;
		data = (const char *)data + n;
		len -= (size_t)n;
	}
	return true;
}

bool read_all(int fd, void *data, size_t len)
{
	while (len) {
		ssize_t n = read(fd, data, len);

		if (n <= 0)
			return false;
		data = (char *)data + n;
		len -= (size_t)n;
	}
	return true;
}

unsigned char byte_at(size_t n)
{
	return (unsigned char)((n * 2654435761u) >> 13);
}

void fill(unsigned char *data, size_t len, size_t from)
{
	for (size_t i = 0; i < len; i++)
		data[i] = byte_at(from + i);
}

bool read_checked(int fd, size_t len, size_t from)
{
	unsigned char data[16384];

	while (len) {
		ssize_t n = read(fd, data, len < sizeof(data) ? len : sizeof(data));

		if (n <= 0)
			return false;
		for (ssize_t i = 0; i < n; i++)
			if (data[i] != byte_at(from + (size_t)i))
				return false;
		from += (size_t)n;
		len -= (size_t)n;
	}
	return true;
}

void close_end(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

void close_pair(struct pair *p)
{
	close_end(&p->caller);
	close_end(&p->callee);
}

static socklen_t address(const char *text, struct sockaddr_storage *out)
{
	struct sockaddr_in *v4 = (struct sockaddr_in *)out;
	struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)out;

	memset(out, 0, sizeof(*out));
	if (inet_pton(AF_INET, text, &v4->sin_addr) == 1)
		return v4->sin_family = AF_INET, sizeof(*v4);
	if (inet_pton(AF_INET6, text, &v6->sin6_addr) == 1)
		return v6->sin6_family = AF_INET6, sizeof(*v6);
	fprintf(stderr, "same: %s is not an IP address\n", text);
	exit(2);
}

void server_open(struct server *s, const char *text)
{
	s->len = address(text, &s->at);
	s->fd = socket(s->at.ss_family, SOCK_STREAM, 0);
	if (bind(s->fd, (void *)&s->at, s->len) || listen(s->fd, 8) ||
	    getsockname(s->fd, (void *)&s->at, &s->len))
		perror("same: server"), exit(2);
}

/* Sets TCP_NODELAY. Otherwise a write that follows a plain TCP write would wait for its ACK. */
void connect_pair(const struct server *s, struct pair *p)
{
	char early[6] = "";
	int on = 1;

	p->caller = socket(s->at.ss_family, SOCK_STREAM, 0);
	if (connect(p->caller, (const void *)&s->at, s->len))
		perror("same: connect"), exit(2);
	write_all(p->caller, "early", 5);
	p->callee = accept(s->fd, NULL, NULL);
	read_all(p->callee, early, 5);
	if (strcmp(early, "early"))
		fprintf(stderr, "FAIL wrong data sent before accept(): '%s'\n", early), exit(1);
	setsockopt(p->caller, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(p->callee, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

bool exchange_once(struct pair *p)
{
	char got[4] = "";

	return write_all(p->caller, "ask", 3) && read_all(p->callee, got, 3) &&
	       write_all(p->callee, "say", 3) && read_all(p->caller, got, 3) && !strcmp(got, "say");
}
