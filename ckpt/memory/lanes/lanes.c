// SPDX-License-Identifier: GPL-2.0
/* Buffers the TLS records of each lane, so that one system call transfers many of them. See lanes.h. */
#include "ckpt/memory/lanes/lanes.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "ckpt/memory/lanes/threads.h"
#include "userland/lib/proto/relay/pace.h"
#include "userland/lib/util/cleanup.h"

#define WIRE_BYTES (136 << 10) /* more would not stay in the CPU's cache beside the pages */

struct lane {
	int socket, err;
	struct byte_channel wire, plain;
	size_t consumed, received, unsent;
	char in[WIRE_BYTES], out[WIRE_BYTES];
};

static struct {
	struct lane_set set;
	struct lane_options options;
	struct pace *pace;
	int cancel[2];	   /* a pipe */
	struct lane *lane; /* NULL while the lanes are closed */
} all;

/* ---- the sockets ---- */

/*
 * An error on any lane ends the wait, because the other end may be waiting for that lane without knowing of the error. A
 * hang-up does not: the target closes the lanes while its last reply is on the way.
 */
static int await_events(int socket, short events)
{
	enum { OWN, STREAM, CANCEL, LANES };
	struct pollfd p[LANES + LANES_MAX] = {
		{socket, events}, {all.options.stream, POLLIN}, {all.cancel[0], POLLIN}};

	for (unsigned int i = 0; i < all.set.count; i++)
		p[LANES + i].fd = all.set.socket[i];
	while (!p[OWN].revents) {
		if (TEMP_FAILURE_RETRY(poll(p, LANES + all.set.count, all.options.timeout_ms)) <= 0)
			return -ETIMEDOUT;
		if (p[STREAM].revents || p[CANCEL].revents)
			return -ECANCELED;
		for (struct pollfd *lane = p + LANES; lane < p + LANES + all.set.count; lane++) {
			if (lane->revents & POLLERR)
				return -ECONNRESET;
			if (lane->revents)
				lane->fd = -1;
		}
	}
	return 0;
}

/* Call after a transfer has failed. Returns 0 if it should be repeated. */
static int await(const struct lane *l, short events)
{
	return errno == EAGAIN || errno == EINTR ? await_events(l->socket, events) : -errno;
}

static int flush(struct lane *l)
{
	for (size_t done = 0, allowed = 0; !l->err && done < l->unsent;) {
		ssize_t n;

		if (!all.pace) {
			allowed = l->unsent;
		} else if (done == allowed) {
			allowed += pace_slice(all.pace, l->unsent - done);
			pace_wait_to_send(all.pace, allowed - done);
		}
		n = send(l->socket, l->out + done, allowed - done, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (n < 0)
			l->err = await(l, POLLOUT);
		else
			done += (size_t)n;
	}
	l->unsent = 0;
	return l->err;
}

static ssize_t write_wire(void *lane, const void *data, size_t len)
{
	struct lane *l = lane;

	if (l->err || (l->unsent == sizeof(l->out) && flush(l)))
		return -1;
	len = MIN(len, sizeof(l->out) - l->unsent);
	memcpy(l->out + l->unsent, data, len);
	l->unsent += len;
	return (ssize_t)len;
}

/* The library in CRIU replaces recv(). */
static ssize_t read_wire(void *lane, void *data, size_t len)
{
	struct lane *l = lane;

	while (l->consumed == l->received) {
		ssize_t n;

		if (flush(l)) /* in the handshake, the other end waits for these bytes */
			return -1;
		n = recvfrom(l->socket, l->in, sizeof(l->in), MSG_DONTWAIT, nullptr, nullptr);
		if (n <= 0)
			l->err = n ? await(l, POLLIN) : -ECONNRESET;
		l->consumed = 0;
		l->received = (size_t)MAX(n, 0);
	}
	len = MIN(len, l->received - l->consumed);
	memcpy(data, l->in + l->consumed, len);
	l->consumed += len;
	return (ssize_t)len;
}

/* ---- one lane ---- */

int lane_handshake(unsigned int lane, lane_cipher_fn *cipher)
{
	static const uint8_t insecure[HANDED_SECRET]; /* the secret from `netd --insecure` */
	const struct handed *handed = &all.set.handed[lane];
	struct lane *l = &all.lane[lane];

	l->socket = all.set.socket[lane];
	l->wire = (struct byte_channel){read_wire, write_wire, l};
	if (memcmp(handed->secret, insecure, sizeof(insecure)) == 0)
		l->plain = l->wire;
	else if (!cipher(&l->plain, &l->wire, handed))
		return l->err ?: -EPROTO;
	return flush(l);
}

const char *lanes_tls_failure(void)
{
	for (unsigned int i = 0; all.lane && i < all.set.count; i++)
		if (all.lane[i].plain.failure && !all.lane[i].err)
			return all.lane[i].plain.failure;
	return nullptr;
}

int lane_read(unsigned int lane, void *data, size_t len)
{
	struct lane *l = &all.lane[lane];

	for (size_t done = 0; done < len;) {
		const ssize_t n = l->plain.read(l->plain.arg, (char *)data + done, len - done);

		if (n <= 0)
			return l->err ?: -EPROTO;
		done += (size_t)n;
	}
	return 0;
}

int lane_write(unsigned int lane, const void *data, size_t len)
{
	struct lane *l = &all.lane[lane];

	for (size_t done = 0; done < len;) {
		const ssize_t n = l->plain.write(l->plain.arg, (const char *)data + done, len - done);

		if (n <= 0)
			return l->err ?: -EPROTO;
		done += (size_t)n;
	}
	return 0;
}

int lane_flush(unsigned int lane)
{
	return flush(&all.lane[lane]);
}

/* ---- all lanes ---- */

/* The buffers are a mapping of their own, because CRIU's heap is copied by each fork in the freeze. */
unsigned int lanes_open(struct lane_set *set, struct lane_options options)
{
	void *lanes;

	if (!set->count)
		return 0;
	lanes = mmap(nullptr, set->count * sizeof(*all.lane), PROT_READ | PROT_WRITE,
		     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	all = (typeof(all)){*set,
			    options,
			    options.pace < 0 ? nullptr : pace_limiter_open(options.pace),
			    {-1, -1},
			    must(lanes == MAP_FAILED ? nullptr : lanes)};
	explicit_bzero(set, sizeof(*set));
	if (pipe2(all.cancel, O_CLOEXEC | O_NONBLOCK) < 0 || !lane_threads_start(all.set.count))
		lanes_close();
	return all.set.count;
}

int lanes_await_stream(void)
{
	const int err = await_events(-1, 0);

	return err == -ECANCELED ? 0 : err;
}

void lanes_cancel(void)
{
	if (all.lane)
		TEMP_FAILURE_RETRY(write(all.cancel[1], "", 1));
}

void lanes_close(void)
{
	if (!all.lane)
		return;
	lane_threads_end();
	munmap(take_ptr(all.lane), all.set.count * sizeof(*all.lane));
	lane_set_close(&all.set);
	pace_limiter_unref(all.pace);
	close_fd(&all.cancel[0]);
	close_fd(&all.cancel[1]);
}
