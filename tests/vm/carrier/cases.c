// SPDX-License-Identifier: GPL-2.0
/* Functional tests of the API in ssi/carrier.h, with one function per topic. */
#include <endian.h>
#include <fcntl.h>
#include <linux/tls.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <zlib.h>

#include "rig.h"

#define MUCH (3 * SSI_CARRIER_WINDOW + 12345)

static pid_t writer(int fd, size_t len)
{
	pid_t pid = fork();

	if (!pid) {
		put_numbered(fd, 0, len);
		_exit(0);
	}
	return pid;
}

static void expect_exit_success(pid_t pid)
{
	int status;

	CHECK(waitpid(pid, &status, 0) == pid && !status);
}

static struct ssi_carrier_stream query(int carrier, uint64_t number)
{
	struct ssi_carrier_stream s = {.number = number};

	CHECK(!ioctl(carrier, SSI_CARRIER_QUERY, &s));
	return s;
}

#define SOON(is)                                                  \
	for (int64_t end = now_ms() + 60000; !(is); usleep(1000)) \
	CHECK(now_ms() < end)

/* Waits until the carrier has processed all frames written to the wire so far. */
static void settle(const struct rig *r)
{
	char text[HEAD];

	put_frame(r->wire[1], OTHER, 999, "", 0);
	expect(r->carrier[0], text, frame(text, OTHER, 999, "", 0));
}

static void sockets_and_pipes_flow(void)
{
	struct rig r = rig_up(2);
	struct held *a = attached(r.carrier[0], 1, SOCK_STREAM, BOTH),
		    *b = attached(r.carrier[1], 1, SOCK_STREAM, BOTH);
	struct held *from = attached(r.carrier[0], 2, 0, SSI_CARRIER_READS);
	struct held *to = attached(r.carrier[1], 2, 0, SSI_CARRIER_WRITES);
	pid_t writers[] = {writer(a->program, MUCH), writer(b->program, MUCH), writer(from->program, MUCH)};

	/* A stream that is not being read buffers one window of data and does not block other streams. */
	SOON(query(r.carrier[0], 2).out.len > SSI_CARRIER_WINDOW - SSI_CARRIER_TELL);
	expect_numbered(b->program, 0, MUCH);
	expect_numbered(a->program, 0, MUCH);
	CHECK(waitpid(writers[2], NULL, WNOHANG) == 0);
	expect_numbered(to->program, 0, MUCH);
	for (int i = 0; i < 3; i++)
		expect_exit_success(writers[i]);
	CHECK(query(r.carrier[1], 2).in.base == MUCH && query(r.carrier[0], 2).out.mark == MUCH);
	rig_down(&r);
}

/* Splices between the program's end of a pipe and a socket until the socket is closed. */
static pid_t splicer(const struct held *h, const int tcp[2])
{
	bool fills = h->is.flags == SSI_CARRIER_READS;
	pid_t pid = fork();

	if (!pid) {
		close(tcp[1]);
		while (splice(fills ? tcp[0] : h->program, NULL, fills ? h->program : tcp[0], NULL, 65536,
			      0) > 0)
			;
		_exit(0);
	}
	return pid;
}

/* Is the process asleep in splice()? */
static bool waits_in_splice(pid_t pid)
{
	char path[64];
	long call = -1;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/syscall", pid);
	CHECK((f = fopen(path, "re")));
	if (fscanf(f, "%ld", &call) != 1)
		call = -1;
	fclose(f);
	return call == SYS_splice;
}

static void a_locked_pipe_halts_only_its_stream(void)
{
	struct rig r = rig_up(1);
	struct held *from = held_new(1, 0, SSI_CARRIER_READS), *to = held_new(2, 0, SSI_CARRIER_WRITES);
	static char filler[65536];
	int quiet[2], full[2], small = 4096;
	pid_t pid;

	tcp_pair(quiet);
	put(from->program, "x", 1);
	pid = splicer(from, quiet);
	SOON(waits_in_splice(pid));
	CHECK(!ioctl(r.carrier[0], SSI_CARRIER_ATTACH, &from->is));
	halts(r.carrier[0], from, SSI_CARRIER_HALT_END);
	settle(&r);
	close(quiet[1]);
	expect_exit_success(pid);
	expect(from->is.end, "x", 1);

	tcp_pair(full);
	CHECK(!setsockopt(full[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof(small)));
	CHECK(!setsockopt(full[1], SOL_SOCKET, SO_RCVBUF, &small, sizeof(small)));
	CHECK(fcntl(to->is.end, F_SETPIPE_SZ, 16 * sizeof(filler)) > 0);
	for (int i = 0; i < 8; i++)
		put(to->is.end, filler, sizeof(filler));
	pid = splicer(to, full);
	SOON(waits_in_splice(pid));
	CHECK(!ioctl(r.carrier[0], SSI_CARRIER_ATTACH, &to->is));
	put_frame(r.wire[1], SSI_CARRIER_DATA, 2, "y", 1);
	halts(r.carrier[0], to, SSI_CARRIER_HALT_END);
	CHECK(to->is.in.len == 1 && to->in[0] == 'y');
	settle(&r);
	close(full[1]);
	expect_exit_success(pid);
	rig_down(&r);
}

static void small_writes_share_a_pipe_buffer(void)
{
	struct rig r = rig_up(1);
	struct held *to = attached(r.carrier[0], 1, 0, SSI_CARRIER_WRITES);
	char byte;

	for (uint64_t i = 0; i < 40; i++) { /* more than the 16 buffers of a pipe */
		numbered(&byte, i, 1);
		put_frame(r.wire[1], SSI_CARRIER_DATA, 1, &byte, 1);
		SOON(query(r.carrier[0], 1).in.base == i + 1);
	}
	expect_numbered(to->program, 0, 40);
	rig_down(&r);
}

static void messages_keep_their_boundaries(void)
{
	static const size_t lens[] = {1, 0, 0, 70000, 3, 200000, 30000, 200000, 0, 5};
	static char text[SSI_CARRIER_WINDOW], came[SSI_CARRIER_WINDOW];
	struct rig r = rig_up(2);
	struct held *a = attached(r.carrier[0], 1, SOCK_SEQPACKET, BOTH);
	struct held *b = attached(r.carrier[1], 1, SOCK_SEQPACKET, BOTH);
	int room = 1 << 20;

	for (size_t i = 0; i < sizeof(lens) / sizeof(lens[0]); i++) {
		numbered(text, i, lens[i]);
		put(a->program, text, lens[i]);
		await(b->program, POLLIN);
		CHECK(recv(b->program, came, sizeof(came), 0) == (ssize_t)lens[i] &&
		      !memcmp(came, text, lens[i]));
	}
	/* An oversized message halts the stream and stays in the socket's queue. */
	CHECK(!setsockopt(a->program, SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room)));
	put(a->program, text, sizeof(text));
	halts(r.carrier[0], a, SSI_CARRIER_HALT_END);
	CHECK(recv(a->is.end, came, sizeof(came), MSG_DONTWAIT) == sizeof(came));
	rig_down(&r);
}

static void in_flight_data_survives_attach_and_detach(void)
{
	/* spans the ring buffer's wraparound */
	const uint64_t base = SSI_CARRIER_WINDOW - 2, upto = htobe64(base + 4);
	struct rig r = rig_up(1);
	struct held *h = held_new(7, SOCK_STREAM, BOTH);
	char text[64];
	size_t len;

	put_frame(r.wire[1], SSI_CARRIER_DATA, 7, "cd", 2); /* unread by the holder before the attach */
	await(r.carrier[0], POLLIN);
	h->is.out = (struct ssi_carrier_flow){base, base + 3, (uintptr_t)strcpy(h->out, "123456"), 6};
	h->is.in = (struct ssi_carrier_flow){base, base, (uintptr_t)strcpy(h->in, "ab"), 2};
	CHECK(!ioctl(r.carrier[0], SSI_CARRIER_ATTACH, &h->is));
	expect(h->program, "abcd", 4);
	len = frame(text, SSI_CARRIER_TAKEN, 7, &upto, sizeof(upto));
	expect(r.wire[1], text, len + frame(text + len, SSI_CARRIER_DATA, 7, "456", 3));
	put_frame(r.wire[1], SSI_CARRIER_TAKEN, 7, &upto, sizeof(upto));
	settle(&r);
	unattach(r.carrier[0], h);
	CHECK(h->is.out.base == base + 4 && h->is.out.len == 2 && !memcmp(h->out, "56", 2));
	CHECK(h->is.out.mark == base + 6 && h->is.in.base == base + 4 && !h->is.in.len);
	REFUSED(ioctl(r.carrier[0], SSI_CARRIER_UNATTACH, &h->is), ENOENT);
	rig_down(&r);
}

static void other_frames_halt_the_stream_in_order(void)
{
	const uint64_t never_sent = htobe64(1);
	struct rig r = rig_up(1);
	struct held *h = attached(r.carrier[0], 1, SOCK_STREAM, BOTH);
	char text[64];
	size_t first = frame(text, SSI_CARRIER_DATA, 1, "a", 1), len = first;

	len += frame(text + len, OTHER, 1, "", 0);
	len += frame(text + len, SSI_CARRIER_DATA, 1, "b", 1);
	put_frame(r.wire[1], 0, 1, "", 0); /* a packet, whose bytes only look like the stream's number */
	expect(r.carrier[0], text + len, frame(text + len, 0, 1, "", 0));
	put(r.wire[1], text, len);
	halts(r.carrier[0], h, SSI_CARRIER_HALT_FRAME);
	CHECK(h->is.in.len == 1 && *h->in == 'a');
	REFUSED(read(r.carrier[0], text, HEAD - 1), EMSGSIZE);
	expect(r.carrier[0], text + first, len - first);

	h = attached(r.carrier[0], 2, SOCK_STREAM, BOTH);
	put_frame(r.wire[1], SSI_CARRIER_TAKEN, 2, &never_sent, sizeof(never_sent));
	halts(r.carrier[0], h, SSI_CARRIER_HALT_FRAME);
	rig_down(&r);
}

static void send_descriptor(int sock)
{
	struct {
		struct cmsghdr head;
		int fd;
	} control = {{CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}, 0};
	struct msghdr m = {NULL, 0, &(struct iovec){"x", 1}, 1, &control, sizeof(control)};

	CHECK(sendmsg(sock, &m, 0) == 1);
}

static void endpoint_events_halt_the_stream(void)
{
	struct rig r = rig_up(1);
	int c = r.carrier[0];
	struct held *h = attached(c, 1, SOCK_STREAM, BOTH);

	put(h->program, "last", 4);
	shutdown(h->program, SHUT_WR);
	halts(c, h, SSI_CARRIER_HALT_END);
	CHECK(h->is.out.len == 4 && !memcmp(h->out, "last", 4));

	h = attached(c, 1, SOCK_SEQPACKET, BOTH);
	shutdown(h->program, SHUT_WR);
	halts(c, h, SSI_CARRIER_HALT_END);

	h = attached(c, 1, 0, SSI_CARRIER_WRITES);
	close(h->program);
	halts(c, h, SSI_CARRIER_HALT_END);

	h = attached(c, 1, SOCK_STREAM, BOTH);
	shutdown(h->program, SHUT_RD);
	put_frame(r.wire[1], SSI_CARRIER_DATA, 1, "kept", 4);
	halts(c, h, SSI_CARRIER_HALT_END);
	CHECK(h->is.in.len == 4 && !memcmp(h->in, "kept", 4));

	h = attached(c, 1, SOCK_STREAM, BOTH);
	send_descriptor(h->program);
	halts(c, h, SSI_CARRIER_HALT_CONTROL);
	CHECK(!h->is.out.len);
	rig_down(&r);
}

static void reader_gets_credentials_of_endpoint_owner(void)
{
	struct rig r = rig_up(1);
	struct held *h = attached(r.carrier[0], 1, SOCK_STREAM, BOTH);
	struct {
		struct cmsghdr head;
		struct ucred who;
	} control;
	char byte;
	struct msghdr m = {NULL, 0, &(struct iovec){&byte, 1}, 1, &control, sizeof(control)};
	int on = 1;

	CHECK(!fchown(h->is.end, 1234, 5678) &&
	      !setsockopt(h->program, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)));
	put_frame(r.wire[1], SSI_CARRIER_DATA, 1, "x", 1);
	await(h->program, POLLIN);
	CHECK(recvmsg(h->program, &m, 0) == 1);
	CHECK(control.who.uid == 1234 && control.who.gid == 5678 && control.who.pid == getpid());
	rig_down(&r);
}

static void a_handle_is_good_once(void)
{
	struct rig r = rig_up(1), other = rig_up(1);
	int c = r.carrier[0];
	struct held *h = attached(c, 1, SOCK_STREAM, BOTH), *next = held_new(1, SOCK_STREAM, BOTH);
	struct ssi_carrier_handle first = {.number = 1, .end = next->is.end}, second = first, wrong;

	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &first), ESTALE);
	CHECK(!ioctl(c, SSI_CARRIER_SUSPEND, &first) && query(c, 1).state == SSI_CARRIER_SUSPENDED);
	REFUSED(ioctl(c, SSI_CARRIER_SUSPEND, &second), EBUSY);
	close(h->is.end);
	await(h->program, POLLHUP); /* the kernel has dropped its reference */
	put_frame(r.wire[1], SSI_CARRIER_DATA, 1, "meanwhile", 9);
	settle(&r);

	wrong = first;
	wrong.handle ^= 1;
	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &wrong), ESTALE);
	wrong = first;
	wrong.end = held_new(1, SOCK_SEQPACKET, BOTH)->is.end;
	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &wrong), EOPNOTSUPP);
	attached(other.carrier[0], 1, SOCK_STREAM, BOTH);
	CHECK(!ioctl(other.carrier[0], SSI_CARRIER_SUSPEND, &second));
	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &second), ESTALE);

	CHECK(!ioctl(c, SSI_CARRIER_WAKE, &first));
	expect(next->program, "meanwhile", 9);
	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &first), ESTALE);
	CHECK(!ioctl(c, SSI_CARRIER_SUSPEND, &second));
	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &first), ESTALE);
	put_frame(r.wire[1], OTHER, 1, "", 0);
	await(c, POLLPRI);
	REFUSED(ioctl(c, SSI_CARRIER_WAKE, &second), ESTALE);
	rig_down(&r);
	rig_down(&other);
}

static void wire_is_handed_over_in_mid_frame(void)
{
	char text[64];
	size_t len = frame(text, OTHER, 3, "payload", 7);
	struct ssi_carrier_status status;
	struct ssi_carrier_create how;
	int wire[2], c = device();
	struct held *h;

	wire_pair(wire);
	how = creation(wire[0]);
	how.begun = (uintptr_t)text;
	how.begun_len = 5;
	CHECK(!ioctl(c, SSI_CARRIER_CREATE, &how));
	put(wire[1], text + 5, len - 5);
	expect(c, text, len);
	REFUSED(write(c, text, len - 1), EINVAL);
	put(c, text, len);
	expect(wire[1], text, len);

	h = attached(c, 1, SOCK_STREAM, BOTH);
	REFUSED(ioctl(c, SSI_CARRIER_STOP), EBUSY);
	unattach(c, h);
	put(wire[1], text, 6);
	SOON(!ioctl(c, SSI_CARRIER_STATUS, &status) && status.received == len + 1);
	CHECK(status.sent == len && !ioctl(c, SSI_CARRIER_STOP));
	put(wire[1], text + 6, len - 6);
	expect(c, text, 6);
	CHECK(read(c, text, sizeof(text)) == 0);
	expect(wire[0], text + 6, len - 6);
}

static void a_broken_wire_loses_nothing(void)
{
	struct rig r = rig_up(1);
	struct held *h = attached(r.carrier[0], 1, SOCK_STREAM, BOTH);
	char text[HEAD + 4] = "";

	put(h->program, "sent", 4);
	get(r.wire[1], text, sizeof(text));
	memset(text, 0xff, sizeof(text));
	put(r.wire[1], text, sizeof(text));
	await(r.carrier[0], POLLHUP);
	REFUSED(read(r.carrier[0], text, sizeof(text)), EPROTO);
	REFUSED(write(r.carrier[0], text, frame(text, OTHER, 1, "", 0)), EPIPE);
	unattach(r.carrier[0], h);
	CHECK(h->is.out.len == 4 && !memcmp(h->out, "sent", 4));
	rig_down(&r);

	r = rig_up(1);
	shutdown(r.wire[1], SHUT_WR);
	CHECK(!fcntl(r.carrier[0], F_SETFL, 0) && read(r.carrier[0], text, sizeof(text)) == 0);
	put_frame(r.carrier[0], OTHER, 1, "last", 4);
	expect(r.wire[1], text, frame(text, OTHER, 1, "last", 4));
	rig_down(&r);
}

static void wrong_calls_are_refused(void)
{
	struct ssi_carrier_create how;
	struct held *h = held_new(1, SOCK_DGRAM, BOTH);
	int wire[2], c = device();

	REFUSED(ioctl(c, SSI_CARRIER_ATTACH, &h->is), EBADFD);
	tcp_pair(wire);
	how = creation(wire[0]);
	REFUSED(ioctl(c, SSI_CARRIER_CREATE, &how), ENOKEY);
	give_key(wire[0], TLS_RX, 1);
	REFUSED(ioctl(c, SSI_CARRIER_CREATE, &how), ENOKEY);
	give_key(wire[0], TLS_TX, 0);
	how.version++;
	REFUSED(ioctl(c, SSI_CARRIER_CREATE, &how), EPROTONOSUPPORT);
	how.version--;
	CHECK(!ioctl(c, SSI_CARRIER_CREATE, &how));
	REFUSED(ioctl(c, SSI_CARRIER_CREATE, &how), EBADFD);

	REFUSED(ioctl(c, SSI_CARRIER_ATTACH, &h->is), EOPNOTSUPP);
	h->is.end = c;
	REFUSED(ioctl(c, SSI_CARRIER_ATTACH, &h->is), EOPNOTSUPP);
	REFUSED(ioctl(c, SSI_CARRIER_ATTACH, &held_new(1, 0, BOTH)->is), EBADF);
	h = attached(c, 1, SOCK_STREAM, BOTH);
	REFUSED(ioctl(c, SSI_CARRIER_ATTACH, &h->is), EEXIST);
	h->is.number = 2;
	h->is.out.len = SSI_CARRIER_WINDOW + 1;
	REFUSED(ioctl(c, SSI_CARRIER_ATTACH, &h->is), EINVAL);
	CHECK(!setuid(65534));
	REFUSED(open("/dev/" SSI_CARRIER_DEVICE, O_RDWR), EACCES);
}

static void filters_count_sum_and_mirror(void)
{
	static char text[MUCH];
	struct rig r = rig_up(2);
	struct held *a = attached(r.carrier[0], 1, SOCK_STREAM, BOTH),
		    *b = attached(r.carrier[1], 1, SOCK_STREAM, BOTH);
	struct ssi_carrier_filter how = {.name = "test0",
					 .number = 1,
					 .flags = SSI_CARRIER_CHECKSUM,
					 .mirror_out = memfd_create("out", 0),
					 .mirror_in = a->program,
					 .mirror_max = MUCH - 1};
	struct ssi_carrier_result is;
	int filter = device();
	pid_t pid;

	REFUSED(ioctl(filter, SSI_CARRIER_FILTER, &how), EOPNOTSUPP);
	how.mirror_in = memfd_create("in", 0);
	CHECK(!ioctl(filter, SSI_CARRIER_FILTER, &how));
	pid = writer(a->program, MUCH);
	expect_numbered(b->program, 0, MUCH);
	expect_exit_success(pid);
	put(b->program, "ab", 2);
	expect(a->program, "ab", 2);
	unattach(r.carrier[0], a);
	a->is.in.base += 10; /* as if user space had relayed 10 bytes */
	a->is.in.mark = a->is.in.base;
	CHECK(!ioctl(r.carrier[0], SSI_CARRIER_ATTACH, &a->is));
	put(b->program, "c", 1);
	expect(a->program, "c", 1);

	numbered(text, 0, MUCH);
	SOON(!ioctl(filter, SSI_CARRIER_RESULT, &is) && is.in.bytes == 3);
	CHECK(is.out.bytes == MUCH && !is.out.missed && is.out.crc32 == crc32(0, (Bytef *)text, MUCH));
	CHECK(is.in.missed == 10 && is.in.crc32 == crc32(0, (Bytef *)"abc", 3));
	CHECK(is.out.mirror_error == EFBIG && !is.in.mirror_error);
	expect(how.mirror_out, text, MUCH - 1);
	CHECK(read(how.mirror_out, text, 1) == 0);
	expect(how.mirror_in, "abc", 3);
	rig_down(&r);
}

/* Runs a test in a child process, so that any fds it leaves open are closed on exit. */
static void run(const char *name, void (*test)(void))
{
	pid_t pid;

	printf("%s\n", name);
	pid = fork();
	if (!pid) {
		test();
		_exit(0);
	}
	expect_exit_success(pid);
}

#define RUN(test) run(#test, test)

void cases(void)
{
	RUN(sockets_and_pipes_flow);
	RUN(a_locked_pipe_halts_only_its_stream);
	RUN(small_writes_share_a_pipe_buffer);
	RUN(messages_keep_their_boundaries);
	RUN(in_flight_data_survives_attach_and_detach);
	RUN(other_frames_halt_the_stream_in_order);
	RUN(endpoint_events_halt_the_stream);
	RUN(reader_gets_credentials_of_endpoint_owner);
	RUN(a_handle_is_good_once);
	RUN(wire_is_handed_over_in_mid_frame);
	RUN(a_broken_wire_loses_nothing);
	RUN(wrong_calls_are_refused);
	RUN(filters_count_sum_and_mirror);
}
