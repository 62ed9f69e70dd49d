// SPDX-License-Identifier: GPL-2.0
/*
 * Simulates migrations on one machine. Two ssi-streams processes run, each with a private /run. This
 * process plays all other roles: netd on both nodes, the supervisor, CRIU and the application. A migration
 * is therefore almost instantaneous, and even a slow debug kernel completes many.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <ssi/carrier.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "carried_talk.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/proto/relay/handoff.h"
#include "userland/lib/proto/relay/streams.h"

#define PATIENCE_S 600 /* on a debug kernel, ssi-streams takes minutes to load its BPF programs */
#define BEYOND	   (3 * SSI_CARRIER_WINDOW) /* more than can be in flight */
#define ENDS	   4

#define MUST(is) ((is) ? (void)0 : err(1, "line %d: check failed: %s", __LINE__, #is))
#define UNTIL(is)                                                 \
	for (time_t end = time(NULL) + PATIENCE_S; !(is); echo()) \
	MUST(time(NULL) < end)

enum node { HOME, AWAY };

static const char *const names[] = {"n1", "n2"};
static pid_t holders[2];
static int ends[ENDS]; /* the application's fds: one per channel, then its output pipe */

/* ---- the application -------------------------------------------------------------------------------- */

static void echo(void)
{
	static struct {
		char data[PERIOD];
		ssize_t at, len;
	} has[WAYS];
	struct pollfd fds[WAYS];

	for (int i = 0; i < WAYS; i++) {
		int to = ends[i + (i == PIPES)];
		ssize_t n;

		if (has[i].at >= has[i].len) {
			has[i].at = 0;
			has[i].len = ends[i] < 0 ? -1 : read(ends[i], has[i].data, PERIOD);
		}
		if (!has[i].len) {
			close(to);
			ends[i] = -1;
		}
		n = has[i].len > 0 ? write(to, has[i].data + has[i].at, (size_t)(has[i].len - has[i].at)) : 0;
		MUST(n >= 0 || errno == EAGAIN);
		has[i].at += n > 0 ? n : 0;
		fds[i] = has[i].at < has[i].len ? (struct pollfd){to, POLLOUT}
						: (struct pollfd){ends[i], POLLIN};
	}
	poll(fds, WAYS, 10);
}

static void wait_for_progress(void)
{
	size_t was[WAYS];

	for (int i = 0; i < WAYS; i++)
		was[i] = talk_came(i);
	for (int i = 0; i < WAYS; i++)
		UNTIL(talk_came(i) > was[i] + BEYOND);
}

/* ---- ssi-streams ------------------------------------------------------------------------------------ */

static void start_holder(enum node at)
{
	holders[at] = fork();
	if (holders[at])
		return;
	MUST(!setresuid(0, 0, 0) && !prctl(PR_SET_PDEATHSIG, SIGKILL) && !unshare(CLONE_NEWNS));
	MUST(!mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) && !mount("run", "/run", "tmpfs", 0, NULL));
	MUST(!mkdir("/run/netssi", 0700));
	execlp("ssi-streams", "ssi-streams", names[at], NULL);
	err(1, "ssi-streams");
}

/* Connects to the control socket of ssi-streams. Returns -1 if it is not listening yet. */
static int connect_to_holder(enum node at)
{
	struct sockaddr_un name = {AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);

	snprintf(name.sun_path, sizeof(name.sun_path), "/proc/%d/root" STREAMS_SOCKET, holders[at]);
	if (connect(fd, (void *)&name, sizeof(name)) == 0)
		return fd;
	close(fd);
	return -1;
}

/* Sends a request to ssi-streams. Returns the connection from which read_reply() reads the reply. */
static int say(enum node at, enum streams_op op, uint32_t inode, const int *fds, int n)
{
	struct streams_request rq = {STREAMS_VERSION, op, inode, "talk"};
	struct msghdr m = {.msg_iov = &(struct iovec){&rq, sizeof(rq)}, .msg_iovlen = 1};
	FDPASS_BUFFER(control, 2);
	int fd = connect_to_holder(at);

	strcpy(rq.node, names[!at]);
	fdpass_put(&m, control.buf, fds, n);
	MUST(sendmsg(fd, &m, 0) > 0);
	return fd;
}

/* Reads a reply and closes the connection. Returns the fd passed with the reply, or -1. */
static int read_reply(int fd)
{
	FDPASS_BUFFER(control, 1);
	int32_t answer = 0;
	struct msghdr m = {NULL, 0,	      &(struct iovec){&answer, sizeof(answer)},
			   1,	 control.buf, sizeof(control.buf)};
	int got = -1;

	MUST(recvmsg(fd, &m, 0) == sizeof(answer) && !(errno = -answer));
	if (CMSG_FIRSTHDR(&m))
		memcpy(&got, CMSG_DATA(CMSG_FIRSTHDR(&m)), sizeof(got));
	close(fd);
	return got;
}

/* Returns the number of streams attached to the node's kernel carrier, or -1 if it has no carrier. */
static int attached(enum node at)
{
	FILE *f = fopen("/proc/net/" SSI_CARRIER_PROC, "r");
	int found = -1, pid, streams;

	if (!f)
		err(1, SSI_CARRIER_PROC);
	for (char line[256]; fgets(line, sizeof(line), f);)
		if (sscanf(line, "carrier name=n%*d pid=%d command=ssi-streams streams=%d", &pid, &streams) ==
			    2 &&
		    pid == holders[at])
			found = streams;
	fclose(f);
	return found;
}

/* ---- netd, the supervisor, CRIU --------------------------------------------------------------------- */

static void join(void)
{
	struct sockaddr_in name = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
	int listener = socket(AF_INET, SOCK_STREAM, 0), wire[2] = {socket(AF_INET, SOCK_STREAM, 0)}, on = 1;
	socklen_t len = sizeof(name);

	MUST(!bind(listener, (void *)&name, len) && !listen(listener, 1) &&
	     !getsockname(listener, (void *)&name, &len));
	MUST(!connect(wire[HOME], (void *)&name, len) && (wire[AWAY] = accept(listener, NULL, NULL)) >= 0);
	close(listener);
	for (enum node at = HOME; at <= AWAY; at++) {
		int handed = handed_wrap(&(struct handed){"secret", at == HOME}, wire[at]);

		setsockopt(wire[at], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
		read_reply(say(at, STREAMS_PACKETS, 0, &handed, 1));
		close(handed);
		close(wire[at]);
	}
}

/*
 * Returns the fd that the restored application would use. For a pipe, @given may be either end, so reopen
 * it through /proc with the required access mode.
 */
static int restored(int end, int given)
{
	char path[32];
	int own;

	if (end < PIPES)
		return given;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", given);
	own = open(path, O_NONBLOCK | (end == PIPES ? O_RDONLY : O_WRONLY));
	close(given);
	return own;
}

/*
 * Simulates a migration. If @undone is set, the restore fails at the last step and the application resumes
 * on the source node.
 */
static void move(enum node to, bool undone)
{
	struct pollfd leaves = {say(!to, STREAMS_LEAVES, 0, NULL, 0), POLLIN};
	int saved_states[ENDS], fresh[ENDS];
	struct stat st[ENDS];

	UNTIL(poll(&leaves, 1, 0) == 1);
	read_reply(leaves.fd);
	for (int i = 0; i < ENDS; i++) {
		saved_states[i] = memfd_create("saved_state", 0);
		MUST(!fstat(ends[i], &st[i]));
		read_reply(
			say(!to, STREAMS_TAKE, (uint32_t)st[i].st_ino, (int[]){ends[i], saved_states[i]}, 2));
	}
	for (int i = 0; i < ENDS; i++) {
		fresh[i] = restored(
			i, read_reply(say(to, STREAMS_GIVE, (uint32_t)st[i].st_ino, &saved_states[i], 1)));
		MUST(!fcntl(fresh[i], F_SETFL, O_NONBLOCK));
		close(saved_states[i]);
		close(undone ? fresh[i] : ends[i]);
		ends[i] = undone ? ends[i] : fresh[i];
	}
	read_reply(say(to, undone ? STREAMS_UNDONE : STREAMS_RUNS, 0, NULL, 0));
	read_reply(say(!to, undone ? STREAMS_STAYS : STREAMS_WENT, 0, NULL, 0));
	if (to == AWAY && !undone)
		join();
}

/* ---- scenarios -------------------------------------------------------------------------------------- */

static void by_kernel(void)
{
	UNTIL(attached(HOME) == ENDS && attached(AWAY) == ENDS);
	wait_for_progress();
}

static void set_carry(const char *value)
{
	int fd = open("/sys/module/dynstream/parameters/carry", O_WRONLY);

	MUST(write(fd, value, 1) == 1 && !close(fd));
}

static void begin(void)
{
	int pair[2], back[2];

	for (int i = 0; i < PIPES; i++) {
		MUST(!socketpair(AF_UNIX, i == STREAM ? SOCK_STREAM : SOCK_SEQPACKET, 0, pair));
		ends[i] = pair[0];
		talk_begin(i, pair[1], pair[1]);
	}
	MUST(!pipe(pair) && !pipe(back));
	ends[PIPES] = pair[0];
	ends[PIPES + 1] = back[1];
	talk_begin(PIPES, back[0], pair[1]);
	for (int i = 0; i < ENDS; i++)
		MUST(!fcntl(ends[i], F_SETFL, O_NONBLOCK));
}

static void disturb(int round)
{
	switch (round % 3) {
	case 0:
		puts("switch to user-space relaying and back to the kernel");
		set_carry("N");
		UNTIL(attached(HOME) < 0 && attached(AWAY) < 0);
		wait_for_progress();
		set_carry("Y");
		break;
	case 1:
		puts("break the inter-node connection");
		cut(holders[round % 2]);
		UNTIL(attached(HOME) < 0 && attached(AWAY) < 0);
		join();
		break;
	default:
		puts("roll back a migration");
		move(HOME, true);
	}
	by_kernel();
}

void played(int moves)
{
	setlinebuf(stdout);
	for (enum node at = HOME; at <= AWAY; at++) {
		start_holder(at);
		for (time_t end = time(NULL) + PATIENCE_S; close(connect_to_holder(at)) < 0; usleep(100000))
			MUST(time(NULL) < end);
	}
	begin();
	move(AWAY, false);
	by_kernel();
	for (int i = 0; i < moves; i++) {
		disturb(i);
		puts("migrate to the home node and away again");
		move(HOME, false);
		wait_for_progress();
		move(AWAY, false);
		by_kernel();
	}
	talk_stop();
	UNTIL(ends[STREAM] < 0 && ends[PACKETS] < 0 && ends[PIPES] < 0);
	talk_check();
	UNTIL(attached(HOME) < 0 && attached(AWAY) < 0);
}
