// SPDX-License-Identifier: GPL-2.0
/*
 * A traffic generator and the application `talk`, which echoes data over three channels: a UNIX stream
 * socket, a UNIX seqpacket socket and a pair of pipes.
 *
 * carried-talk run DIR   Start the application, write continuously and verify the echoed data.
 * carried-talk cut PID   Shut down the kTLS connections of process PID.
 * carried-talk played N  Simulate N round-trip migrations on one machine (carried_played.c).
 *
 * In `run` mode, DIR/state holds the number of bytes echoed on each channel, followed by "quiet" once
 * writing is paused and all data has returned. Writing pauses while DIR/quiet exists and ends when DIR/stop
 * exists. DIR/bytes holds the pattern that each channel repeats.
 */
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "carried_talk.h"

#define PIECE_MAX 90001
#define FDS_MAX	  1024

enum order { WRITE, QUIET, STOP };

struct way {
	int from, to;
	_Atomic size_t sent, came;
	_Atomic bool rests, ended;
	pthread_t writer, reader;
};

static const struct sockaddr_un paths[] = {{AF_UNIX, "/run/talk.stream"}, {AF_UNIX, "/run/talk.packets"}};
static const int types[] = {SOCK_STREAM, SOCK_SEQPACKET};
static struct way ways[WAYS];
static char text[2 * PERIOD];
static _Atomic enum order order;

static void put(int fd, const char *data, size_t len)
{
	for (ssize_t n; len; data += n, len -= (size_t)n)
		if ((n = write(fd, data, len)) < 0)
			err(1, "write");
}

static void end(const struct way *w)
{
	if (w == &ways[PIPES])
		close(w->to);
	else
		shutdown(w->to, SHUT_WR);
}

static pthread_t start(void *(*does)(void *), struct way *w)
{
	pthread_t thread;

	if (pthread_create(&thread, NULL, does, w))
		errx(1, "cannot create a thread");
	return thread;
}

/* ---- the application -------------------------------------------------------------------------------- */

static void *echoes(void *way)
{
	const struct way *w = way;
	char buf[PERIOD];

	for (ssize_t n; (n = read(w->from, buf, sizeof(buf))) > 0;)
		put(w->to, buf, (size_t)n);
	end(w);
	return NULL;
}

static void application(void)
{
	pthread_t threads[PIPES];

	for (int i = 0; i < PIPES; i++) {
		ways[i].from = ways[i].to = socket(AF_UNIX, types[i], 0);
		if (connect(ways[i].to, (const void *)&paths[i], sizeof(paths[i])) < 0)
			err(1, "%s", paths[i].sun_path);
		threads[i] = start(echoes, &ways[i]);
	}
	ways[PIPES].to = STDOUT_FILENO;
	echoes(&ways[PIPES]);
	for (int i = 0; i < PIPES; i++)
		pthread_join(threads[i], NULL);
}

/* ---- traffic generator ------------------------------------------------------------------------------ */

/* Returns the length of the write at this stream offset. Short and long writes are mixed. */
static size_t piece(size_t at)
{
	return 1 + at * 7919 % (at % 5 ? 3001 : PIECE_MAX);
}

static void *writes(void *way)
{
	struct way *w = way;

	for (enum order is; (is = order) != STOP;) {
		w->rests = is == QUIET;
		if (w->rests) {
			usleep(200000);
			continue;
		}
		put(w->to, text + w->sent % PERIOD, piece(w->sent));
		w->sent += piece(w->sent);
	}
	end(w);
	return NULL;
}

static void *reads(void *way)
{
	struct way *w = way;
	char buf[PERIOD];

	for (ssize_t n; (n = read(w->from, buf, sizeof(buf))) > 0; w->came += (size_t)n)
		if (memcmp(buf, text + w->came % PERIOD, (size_t)n) != 0 ||
		    (w == &ways[PACKETS] && (size_t)n != piece(w->came)))
			errx(1, "channel %td: wrong data after byte %zu", w - ways, w->came);
	if (order != STOP)
		errx(1, "channel %td: unexpected EOF after byte %zu", w - ways, w->came);
	w->ended = true;
	return NULL;
}

void talk_begin(int way, int from, int to)
{
	ways[way].from = from;
	ways[way].to = to;
	ways[way].writer = start(writes, &ways[way]);
	ways[way].reader = start(reads, &ways[way]);
}

size_t talk_came(int way)
{
	return ways[way].came;
}

void talk_stop(void)
{
	order = STOP;
}

void talk_check(void)
{
	for (const struct way *w = ways; w < ways + WAYS; w++)
		if (pthread_join(w->writer, NULL) || pthread_join(w->reader, NULL) || w->sent != w->came)
			errx(1, "channel %td: %zu of %zu bytes echoed", w - ways, w->came, w->sent);
}

static void start_application(const char *self)
{
	int listeners[PIPES], there[2], back[2];

	for (int i = 0; i < PIPES; i++) {
		listeners[i] = socket(AF_UNIX, types[i] | SOCK_CLOEXEC, 0);
		if (bind(listeners[i], (const void *)&paths[i], sizeof(paths[i])) < 0 ||
		    listen(listeners[i], 1) < 0)
			err(1, "%s", paths[i].sun_path);
	}
	if (pipe2(there, O_CLOEXEC) < 0 || pipe2(back, O_CLOEXEC) < 0)
		err(1, "pipe");
	if (!fork()) {
		dup2(there[0], STDIN_FILENO);
		dup2(back[1], STDOUT_FILENO);
		execlp("ssi-run", "ssi-run", "--name", "talk", "--local-tcp", "plain", self, "echo", NULL);
		err(1, "ssi-run");
	}
	close(there[0]);
	close(back[1]);
	for (int i = 0; i < PIPES; i++) {
		int fd = accept(listeners[i], NULL, NULL);

		talk_begin(i, fd, fd);
		close(listeners[i]);
		unlink(paths[i].sun_path);
	}
	talk_begin(PIPES, back[0], there[1]);
}

static void write_file(int dir, const char *name, const char *data, size_t len)
{
	int fd = openat(dir, "new", O_WRONLY | O_CREAT | O_TRUNC, 0644);

	put(fd, data, len);
	close(fd);
	renameat(dir, "new", dir, name);
}

/* Checks the control files and updates DIR/state. Returns false once all channels have closed. */
static bool update_state(int dir)
{
	bool quiet = true, ended = true;
	char line[128];

	order = !faccessat(dir, "stop", F_OK, 0) ? STOP : !faccessat(dir, "quiet", F_OK, 0) ? QUIET : WRITE;
	for (const struct way *w = ways; w < ways + WAYS; w++) {
		quiet &= w->rests && w->sent == w->came;
		ended &= w->ended;
	}
	write_file(dir, "state", line,
		   (size_t)snprintf(line, sizeof(line), "%zu %zu %zu %s\n", ways[STREAM].came,
				    ways[PACKETS].came, ways[PIPES].came, quiet ? "quiet" : ""));
	return !ended;
}

static void run(const char *self, const char *where)
{
	int dir = open(where, O_DIRECTORY | O_CLOEXEC), status = -1;

	write_file(dir, "bytes", text, PERIOD);
	start_application(self);
	setresuid(65534, 0, 0);
	while (update_state(dir))
		usleep(500000);
	talk_check();
	if (wait(&status) < 0 || status)
		errx(1, "the application exited with status %#x", status);
}

/* ---- breaking the inter-node connection ------------------------------------------------------------- */

void cut(pid_t pid)
{
	int process = pidfd_open(pid, 0), found = 0;

	for (int i = 0; i < FDS_MAX; i++) {
		int fd = pidfd_getfd(process, i, 0);
		char ulp[8] = "";
		socklen_t len = sizeof(ulp);

		if (getsockopt(fd, IPPROTO_TCP, TCP_ULP, ulp, &len) == 0 && strcmp(ulp, "tls") == 0)
			found += shutdown(fd, SHUT_RDWR) == 0;
		close(fd);
	}
	if (!found)
		errx(1, "process %d has no kTLS connection", pid);
}

int main(int argc, char **argv)
{
	if (argc > 1 && (!strcmp(argv[1], "echo") || !strcmp(argv[1], "played")))
		setresuid(65534, 0, 0); /* the kernel does not relay what root writes */
	for (size_t i = 0; i < PERIOD; i++)
		text[i] = text[PERIOD + i] = (char)random();
	if (argc == 2 && strcmp(argv[1], "echo") == 0)
		application();
	else if (argc == 3 && strcmp(argv[1], "run") == 0)
		run(argv[0], argv[2]);
	else if (argc == 3 && strcmp(argv[1], "cut") == 0)
		cut(atoi(argv[2]));
	else if (argc == 3 && strcmp(argv[1], "played") == 0)
		played(atoi(argv[2]));
	else
		errx(2, "usage: carried-talk run DIR | cut PID | played N");
	return 0;
}
