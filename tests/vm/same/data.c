// SPDX-License-Identifier: GPL-2.0
/* Checks of data transfer: all data arrives in order, and writers are subject to flow control. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/vm/same/same.h"

#define MANY	    (3u << 20)
#define SOME_WRITES 65536 /* bytes */
#define RECORD	    1000

static void exchange(struct pair *p)
{
	char got[8] = "";

	for (int i = 0; i < 100; i++) {
		write_all(p->caller, "ask", 4);
		read_all(p->callee, got, 4);
		write_all(p->callee, "tell", 5);
		read_all(p->caller, got, 5);
	}
	say("%s", got);
}

static void sizes(struct pair *p)
{
	static const size_t len[] = {1, 2047, 2048, 2049, 4095, 32768, 32769, 65536, 100000, 1, 65535};
	static unsigned char data[100000];
	size_t at = 0;

	for (size_t i = 0; i < sizeof(len) / sizeof(*len); i++) {
		fill(data, len[i], at);
		say_result("", send(p->caller, data, len[i], MSG_DONTWAIT));
		say("%s", read_checked(p->callee, len[i], at) ? "" : "wrong");
		at += len[i];
	}
}

static void *write_much(void *fd)
{
	static unsigned char data[MANY];

	fill(data, MANY, 0);
	return (void *)(intptr_t)write_all(*(int *)fd, data, MANY);
}

static void both_at_once(struct pair *p)
{
	pthread_t one, other;

	pthread_create(&one, NULL, write_much, &p->caller);
	pthread_create(&other, NULL, write_much, &p->callee);
	say("%d", read_checked(p->callee, MANY, 0));
	say("%d", read_checked(p->caller, MANY, 0));
	pthread_join(one, NULL);
	pthread_join(other, NULL);
}

/* Both ends write before either one reads. */
static void write_first(struct pair *p)
{
	static unsigned char data[200000];

	fill(data, sizeof(data), 0);
	say("%d", write_all(p->caller, data, sizeof(data)));
	say("%d", write_all(p->callee, data, sizeof(data)));
	say("%d", read_checked(p->caller, sizeof(data), 0));
	say("%d", read_checked(p->callee, sizeof(data), 0));
}

/*
 * Writes `size` bytes at a time until EAGAIN persists, since a delayed ACK can free more space. Returns the
 * number of bytes written.
 */
static size_t write_full(int fd, size_t size)
{
	static unsigned char data[60000];
	struct pollfd room = {.fd = fd, .events = POLLOUT};
	size_t at = 0;
	ssize_t n;

	do {
		fill(data, size, at);
		n = send(fd, data, size, MSG_DONTWAIT);
		at += n > 0 ? (size_t)n : 0;
		if (n > 0 && at % SOME_WRITES < size)
			restart_timeout();
	} while (n > 0 || (errno == EAGAIN && poll(&room, 1, 100) > 0));
	say_result("full", n < 0 ? -errno : n);
	return at;
}

static void full(struct pair *p)
{
	static const size_t size[] = {60000, 100, 5000};

	for (int i = 0; i < 3; i++) {
		size_t n = write_full(p->caller, size[i]);

		say_events(p->caller, POLLOUT, false);
		say("%d", read_checked(p->callee, n, 0));
		say_events(p->caller, POLLOUT, true);
		say_events(p->callee, POLLIN, false);
	}
}

static void small_buffers(struct pair *p)
{
	int size = 5000;
	size_t n;

	setsockopt(p->callee, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
	setsockopt(p->caller, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
	n = write_full(p->caller, 700);
	say("%s", n < 200000 ? "bounded" : "too much");
	say("%d", read_checked(p->callee, n, 0));
}

struct writer {
	int fd;
	char mark;
};

static void *write_records(void *arg)
{
	struct writer *w = arg;
	char record[RECORD];

	memset(record, w->mark, sizeof(record));
	for (int i = 0; i < 500; i++)
		if (!write_all(w->fd, record, sizeof(record)))
			return NULL;
	return NULL;
}

static void two_writers(struct pair *p)
{
	struct writer w[2] = {{p->caller, 'a'}, {p->caller, 'b'}};
	int count[2] = {0}, torn = 0;
	char record[RECORD];
	pthread_t t[2];

	/*
	 * Make the buffer large enough for all records. TCP lets the other writer interleave if one blocks
	 * for space.
	 */
	setsockopt(p->caller, SOL_SOCKET, SO_SNDBUFFORCE, &(int){4 << 20}, sizeof(int));
	for (int i = 0; i < 2; i++)
		pthread_create(&t[i], NULL, write_records, &w[i]);
	for (int i = 0; i < 1000 && read_all(p->callee, record, sizeof(record)); i++) {
		count[record[0] == 'b']++;
		torn += record[0] != record[RECORD - 1];
	}
	for (int i = 0; i < 2; i++)
		pthread_join(t[i], NULL);
	say("%d and %d, %d torn", count[0], count[1], torn);
}

static void *read_to_end(void *fd)
{
	char data[3000];
	intptr_t sum = 0;
	ssize_t n;

	while ((n = read(*(int *)fd, data, sizeof(data))) > 0)
		sum += n;
	return (void *)sum;
}

static void two_readers(struct pair *p)
{
	pthread_t t[2];
	void *sum[2];

	for (int i = 0; i < 2; i++)
		pthread_create(&t[i], NULL, read_to_end, &p->callee);
	write_much(&p->caller);
	shutdown(p->caller, SHUT_WR);
	for (int i = 0; i < 2; i++)
		pthread_join(t[i], &sum[i]);
	say("%ld", (long)((intptr_t)sum[0] + (intptr_t)sum[1]));
}

static void forked(struct pair *p)
{
	char got[7] = "";
	pid_t child = fork();

	if (!child)
		_exit(!write_all(p->caller, "abc", 3));
	waitpid(child, NULL, 0);
	write_all(p->caller, "def", 3);
	read_all(p->callee, got, 6);
	say("%s", got);
}

static void handed_on(struct pair *p)
{
	char room[CMSG_SPACE(sizeof(int))] = "", byte = 0, got[4] = "";
	struct iovec io = {&byte, 1};
	struct msghdr m = {
		.msg_iov = &io, .msg_iovlen = 1, .msg_control = room, .msg_controllen = sizeof(room)};
	struct cmsghdr *c = CMSG_FIRSTHDR(&m);
	int way[2], fd = -1;

	socketpair(AF_UNIX, SOCK_STREAM, 0, way);
	*c = (struct cmsghdr){CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS};
	memcpy(CMSG_DATA(c), &p->caller, sizeof(int));
	sendmsg(way[0], &m, 0);
	close_end(&p->caller);
	recvmsg(way[1], &m, 0);
	memcpy(&fd, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof(int));
	say("%d", write_all(fd, "abc", 3));
	read_all(p->callee, got, 3);
	say("%s", got);
	close(fd);
	close(way[0]);
	close(way[1]);
}

static void vectors(struct pair *p)
{
	char a[3] = "", b[5] = "";
	struct iovec out[3] = {{"12", 2}, {"", 0}, {"345", 3}}, in[2] = {{a, 2}, {b, 3}};

	say_result("writev", writev(p->caller, out, 3));
	say_result("readv", readv(p->callee, in, 2));
	say("%s %s", a, b);
}

static void spliced(struct pair *p)
{
	char got[6] = "";
	int pipes[2];

	if (pipe(pipes))
		return;
	write_all(p->caller, "x", 1);
	read_all(p->callee, got, 1);
	write_all(pipes[1], "hello", 5);
	say_result("in", splice(pipes[0], NULL, p->caller, NULL, 5, 0));
	say_result("out", splice(p->callee, NULL, pipes[1], NULL, 5, 0));
	write_all(p->caller, "there", 5);
	say_result("out", splice(p->callee, NULL, pipes[1], NULL, 5, 0));
	for (int i = 0; i < 2; i++) {
		read_all(pipes[0], got, 5);
		say("%s", got);
	}
	close(pipes[0]);
	close(pipes[1]);
}

static void from_file(struct pair *p)
{
	static unsigned char data[70000];
	int fd = memfd_create("file", 0);
	size_t sent = 0;
	off_t at = 0;
	ssize_t n;

	fill(data, sizeof(data), 0);
	write_all(fd, data, sizeof(data));
	while (sent < sizeof(data) && (n = sendfile(p->caller, fd, &at, sizeof(data) - sent)) > 0)
		sent += (size_t)n;
	write_all(p->caller, data, 5000);
	say("%d", read_checked(p->callee, sizeof(data), 0));
	say("%d", read_checked(p->callee, 5000, 0));
	close(fd);
}

static void bad_memory(struct pair *p)
{
	long page = sysconf(_SC_PAGESIZE);
	char *two = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
	     got[5] = "";
	ssize_t n;

	munmap(two + page, page);
	n = send(p->caller, two + page, 10, 0);
	say_result("none", n < 0 ? -errno : n);
	n = send(p->caller, two + page - 10, 20, 0);
	say_result("half", n < 0 ? -errno : 1);
	while (n > 0)
		n -= recv(p->callee, got, 1, 0);
	write_all(p->caller, "good", 4);
	read_all(p->callee, got, 4);
	say("%s", got);
	munmap(two, page);
}

static void corked(struct pair *p)
{
	int on = 1, off = 0;
	char got[7] = "";

	setsockopt(p->caller, IPPROTO_TCP, TCP_CORK, &on, sizeof(on));
	write_all(p->caller, "abc", 3);
	say_events(p->callee, POLLIN, false);
	setsockopt(p->caller, IPPROTO_TCP, TCP_CORK, &off, sizeof(off));
	say_events(p->callee, POLLIN, true);
	say_result("more", send(p->caller, "de", 2, MSG_MORE));
	say_result("rest", send(p->caller, "f", 1, 0));
	read_all(p->callee, got, 6);
	say("%s", got);
}

static void many_small(struct pair *p)
{
	int off = 0;

	for (int round = 0; round < 2; round++) {
		for (size_t i = 0; i < 5000; i++) {
			unsigned char c = byte_at(i);

			write_all(p->caller, &c, 1);
		}
		say("%d", read_checked(p->callee, 5000, 0));
		setsockopt(p->caller, IPPROTO_TCP, TCP_NODELAY, &off, sizeof(off));
	}
}

const struct question about_data[] = {
	{"a hundred exchanges", exchange},
	{"writes of all sizes", sizes},
	{"bulk data in both directions", both_at_once},
	{"both write before they read", write_first},
	{"full buffers, then drained", full},
	{"small buffers", small_buffers},
	{"two writers on one socket", two_writers},
	{"two readers on one socket", two_readers},
	{"a child writes, then its parent", forked},
	{"a socket handed to another program", handed_on},
	{"writev and readv", vectors},
	{"splice in and out", spliced},
	{"sendfile, then a write", from_file},
	{"unmapped memory", bad_memory},
	{"cork and MSG_MORE", corked},
	{"many small writes", many_small},
	{NULL, NULL},
};
