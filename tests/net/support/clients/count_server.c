// SPDX-License-Identifier: GPL-2.0
/*
 * A minimal server for count-client. It keeps one counter and serves one connection at a time.
 *
 *   count-server PORT
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static void serve(int fd)
{
	static long value;
	char buf[256];

	while (recv(fd, buf, sizeof(buf), 0) > 0)
		if (dprintf(fd, ":%ld\r\n", ++value) < 0)
			break;
	close(fd);
}

int main(int argc, char **argv)
{
	struct sockaddr_in6 any = {.sin6_family = AF_INET6,
				   .sin6_port = htons(argc == 2 ? atoi(argv[1]) : 0)};
	int s = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0), fd;

	if (!any.sin6_port) {
		fputs("usage: count-server PORT\n", stderr);
		return 2;
	}
	setsockopt(s, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	setsockopt(s, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	if (bind(s, (struct sockaddr *)&any, sizeof(any)) < 0 || listen(s, 8) < 0) {
		perror("count-server");
		return 1;
	}
	while ((fd = accept(s, NULL, NULL)) >= 0)
		serve(fd);
	perror("count-server");
	return 1;
}
