// SPDX-License-Identifier: GPL-2.0
/*
 * An epoll echo server that needs no memory per connection, for measuring what a connection costs a migration.
 * It sets the socket options that Redis sets.
 *
 *   echo-server PORT
 */
#include <err.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

static void watch(int epoll, int fd)
{
	if (fd < 0 || epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.fd = fd}}) < 0)
		err(1, "cannot watch a socket");
}

static int listen_on(int port)
{
	static const int options[][3] = {{SOL_SOCKET, SO_REUSEADDR, 1}, {SOL_SOCKET, SO_KEEPALIVE, 1},
					 {SOL_TCP, TCP_NODELAY, 1},	{SOL_TCP, TCP_KEEPIDLE, 300},
					 {SOL_TCP, TCP_KEEPINTVL, 100}, {SOL_TCP, TCP_KEEPCNT, 3}};
	const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++)
		setsockopt(fd, options[i][0], options[i][1], &options[i][2], sizeof(int));
	if (bind(fd, (const struct sockaddr *)&any, sizeof(any)) < 0 || listen(fd, 4096) < 0)
		err(1, "cannot listen");
	return fd;
}

int main(int argc, char **argv)
{
	int epoll = epoll_create1(0), listener;
	struct epoll_event event;
	char text[256];
	ssize_t n;

	if (argc != 2)
		errx(2, "usage: echo-server PORT");
	listener = listen_on(atoi(argv[1]));
	watch(epoll, listener);
	for (;;) {
		if (epoll_wait(epoll, &event, 1, -1) != 1)
			continue;
		if (event.data.fd == listener)
			watch(epoll, accept4(listener, NULL, NULL, SOCK_NONBLOCK));
		else if ((n = read(event.data.fd, text, sizeof(text))) <= 0 ||
			 send(event.data.fd, text, (size_t)n, MSG_NOSIGNAL) != n)
			close(event.data.fd);
	}
}
