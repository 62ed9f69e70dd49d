// SPDX-License-Identifier: GPL-2.0
/* Stdio stream between two nodes: framing, acknowledgements, and retransmission when a stream is replaced. */
#include "userland/run/stdio/relay_int.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/log.h"

#define FRAME_MAX   (CHAN_SIZE)
#define FRAME_HEAD  5
#define STREAM_ROOM (256 << 10)

struct stream {
	struct watch w;
	char in[FRAME_MAX + FRAME_HEAD];
	size_t in_len;
	char out[STREAM_ROOM];
	size_t out_len;
	bool greeted;  /* our SUPERVISOR_FRAME_HAVE has been queued */
	bool ready;    /* the peer's SUPERVISOR_FRAME_HAVE has arrived */
	uint64_t told; /* application side: signal count last acknowledged */
	bool blocked;  /* the next frame cannot be processed yet */
};

static struct stream *stream;
static bool exit_sent;

/* Returns true if channel `i` is sent over the stream, and false if it is received. */
static bool to_stream(int i)
{
	return i == 0 ? io.app_away : io.user == RELAY_AWAY;
}

/*
 * While the application is frozen, its side must not consume frames, because their data would be lost if
 * the migration completes. The user's side keeps the data until it is acknowledged. The offsets to report
 * are known only once the application runs again, here or on the target node.
 */
static bool app_is_frozen(void)
{
	return io.frozen && !io.app_away;
}

void relay_stream_close(bool broke)
{
	struct stream *s = stream;
	bool spoke;

	if (!s)
		return;
	spoke = s->ready;
	stream = nullptr;
	loop_unwatch(&s->w);
	close(s->w.fd);
	free(s);
	for (int i = 0; i < 3; i++) {
		io.chans[i].sent = 0;
		io.chans[i].eof_sent = io.chans[i].closed_sent = false;
	}
	exit_sent = false;
	io.signals.sent = 0;
	/*
	 * Once the exit status has arrived, the stream is no longer needed. Only the receiving side knows
	 * this, so the sending side always reports the loss.
	 */
	if (broke && !(io.app_away && io.exiting))
		io.events->lost(spoke);
}

static bool frame_room(size_t len)
{
	return stream && STREAM_ROOM - stream->out_len >= len + FRAME_HEAD;
}

static void frame_put(uint8_t kind, const void *data, size_t len)
{
	uint32_t be = htobe32((uint32_t)len);
	char *at = stream->out + stream->out_len;

	memcpy(at, &be, sizeof(be));
	at[4] = (char)kind;
	if (len)
		memcpy(at + FRAME_HEAD, data, len);
	stream->out_len += len + FRAME_HEAD;
}

/* Returns like send(). */
static ssize_t flush_stream(void)
{
	ssize_t n = send(stream->w.fd, stream->out, stream->out_len, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n > 0) {
		memmove(stream->out, stream->out + n, stream->out_len - (size_t)n);
		stream->out_len -= (size_t)n;
	}
	return n;
}

static void put_signals(void)
{
	uint64_t be = htobe64(io.signals.arrived);

	frame_put(SUPERVISOR_FRAME_SIGNALS, &be, sizeof(be));
	stream->told = io.signals.arrived;
}

static void put_hello(void)
{
	uint64_t have[3];

	for (int i = 0; i < 3; i++) {
		io.chans[i].acked = io.chans[i].base + io.chans[i].len;
		have[i] = htobe64(io.chans[i].acked);
	}
	frame_put(SUPERVISOR_FRAME_HAVE, have, sizeof(have));
	stream->greeted = true;
	if (!io.app_away)
		put_signals(); /* tells the user's side right away that we acknowledge signals */
}

void relay_stream_greet(void)
{
	if (stream && !stream->greeted && !io.adopts && !app_is_frozen())
		put_hello();
}

/*
 * Data is acknowledged when it has been passed on, not when it is received. The peer therefore never sends
 * more than fits in the buffer, and acknowledgements, signals and the exit status are never stuck behind
 * unread data.
 */
static bool ack_due(const struct chan *c)
{
	return c->base > c->acked && (!c->len || c->base - c->acked >= CHUNK);
}

static void put_ack(int i)
{
	uint64_t be = htobe64(io.chans[i].base);
	char ack[9];

	ack[0] = (char)i;
	memcpy(ack + 1, &be, sizeof(be));
	frame_put(SUPERVISOR_FRAME_ACK, ack, sizeof(ack));
	io.chans[i].acked = io.chans[i].base;
}

static void stream_fill_chan(int i)
{
	struct chan *c = &io.chans[i];
	uint8_t n = (uint8_t)i;

	if (!to_stream(i)) {
		if (ack_due(c) && frame_room(9))
			put_ack(i);
		if (c->closed && !c->closed_sent && frame_room(1)) {
			frame_put(SUPERVISOR_FRAME_CLOSED, &n, 1);
			c->closed_sent = true;
		}
		return;
	}
	while (c->sent < c->len) {
		const size_t part = chan_next_piece(i, c->sent, CHUNK);

		if (!part || !frame_room(part))
			return;
		frame_put(n, c->buf + c->sent, part);
		c->sent += part;
	}
	if (c->eof && !c->eof_sent && i == 0 && frame_room(0)) {
		frame_put(SUPERVISOR_FRAME_STDIN_END, nullptr, 0);
		c->eof_sent = true;
	}
}

static void signals_forget(int n)
{
	struct signals *s = &io.signals;

	memmove(s->sig, s->sig + n, (size_t)(s->n - n) * sizeof(s->sig[0]));
	s->n -= n;
	s->sent = s->sent > n ? s->sent - n : 0;
	s->arrived += (uint64_t)n;
}

/* The latest count always holds, because it begins again when a checkpoint or a shadow is restored. */
void relay_signals_arrived(uint64_t count)
{
	struct signals *s = &io.signals;

	if (count > s->arrived && count - s->arrived <= (uint64_t)s->n)
		signals_forget((int)(count - s->arrived));
	s->arrived = count;
}

/*
 * Sends the next batch of signals only after the previous one is acknowledged. At most one signal of each
 * number is in flight, and one more is queued.
 */
static void fill_signals(void)
{
	struct signals *s = &io.signals;

	if (!io.app_away) {
		if (stream->told != s->arrived && frame_room(sizeof(s->arrived)))
			put_signals();
		return;
	}
	if (s->sent)
		return;
	for (; s->sent < s->n && frame_room(sizeof(uint32_t)); s->sent++) {
		uint32_t be = htobe32((uint32_t)s->sig[s->sent]);

		frame_put(SUPERVISOR_FRAME_SIGNAL, &be, sizeof(be));
	}
}

static void fill_notes(void)
{
	const char *note;

	while (io.user == RELAY_AWAY && (note = relay_notes_first()) && frame_room(strlen(note))) {
		frame_put(SUPERVISOR_FRAME_NOTIFY, note, strlen(note));
		relay_notes_drop();
	}
}

static void stream_fill(void)
{
	uint32_t be = htobe32((uint32_t)io.exit_status);

	if (!stream || !stream->ready)
		return;
	fill_signals();
	fill_notes();
	for (int i = 0; i < 3; i++)
		stream_fill_chan(i);
	if (io.exiting && !exit_sent && io.user == RELAY_AWAY && relay_output_over() &&
	    frame_room(FRAME_HEAD + 4)) {
		if (io.gap)
			frame_put(SUPERVISOR_FRAME_GAP, nullptr, 0);
		frame_put(SUPERVISOR_FRAME_EXIT, &be, sizeof(be));
		exit_sent = true;
	}
}

int relay_ack_offset(struct chan *c, uint64_t have)
{
	if (c->closed)
		return 0;
	if (have < c->base || have > c->base + c->len)
		return -EPROTO;
	chan_drop(c, (size_t)(have - c->base));
	return 0;
}

void relay_rewind_input(uint64_t have)
{
	struct chan *c = &io.chans[0];

	if (c->closed || have >= c->base)
		return;
	log_warn("%llu bytes of standard input were read after the shadow's last round, and are lost",
		 (unsigned long long)(c->base - have));
	c->base = have;
	io.input_gap = true;
}

static int frame_hello(const char *data, size_t len)
{
	uint64_t have[3];

	if (len != sizeof(have) || stream->ready)
		return -EPROTO;
	memcpy(have, data, sizeof(have));
	for (int i = 0; i < 3 && io.adopts; i++)
		io.chans[i].base = be64toh(have[i]) - (to_stream(i) ? 0 : io.chans[i].len);
	io.adopts = false;
	relay_stream_greet();
	/* The user resumes from its own offsets. The output produced in the meantime is in the log. */
	for (int i = 1; i < 3 && io.logged; i++) {
		if (to_stream(i) && be64toh(have[i]) < io.chans[i].base) {
			io.chans[i].base = be64toh(have[i]);
			io.gap = true;
		}
	}
	for (int i = 1; i < 3 && io.rewound; i++) /* the repeated output follows what the user has */
		io.chans[i].base = be64toh(have[i]);
	if (io.app_away)
		relay_rewind_input(be64toh(have[0]));
	io.logged = io.rewound = false;
	for (int i = 0; i < 3; i++)
		if (to_stream(i) && relay_ack_offset(&io.chans[i], be64toh(have[i])) < 0)
			return -EPROTO;
	stream->ready = true;
	return 0;
}

/* The buffer has space, unless the stream was replaced twice before any data was passed on. */
static int frame_data(int i, const char *data, size_t len)
{
	struct chan *c = &io.chans[i];

	if (to_stream(i))
		return -EPROTO;
	if (!c->closed && sizeof(c->buf) - c->len < len)
		return -EAGAIN;
	chan_add(c, data, len);
	return 0;
}

static int frame_ack(const char *data, size_t len)
{
	uint64_t have;

	if (len != 9 || (unsigned char)data[0] > 2 || !to_stream(data[0]))
		return -EPROTO;
	memcpy(&have, data + 1, sizeof(have));
	return relay_ack_offset(&io.chans[(int)data[0]], be64toh(have));
}

static int frame_u32(const char *data, size_t len, uint32_t *out)
{
	uint32_t be;

	if (len != sizeof(be))
		return -EPROTO;
	memcpy(&be, data, sizeof(be));
	*out = be32toh(be);
	return 0;
}

static int frame_signal(const char *data, size_t len)
{
	uint32_t sig = 0;

	if (frame_u32(data, len, &sig) < 0 || io.app_away)
		return -EPROTO;
	io.signals.arrived++;
	io.events->signalled((int)sig);
	return 0;
}

static int frame_signals(const char *data, size_t len)
{
	uint64_t be;

	if (len != sizeof(be) || !io.app_away)
		return -EPROTO;
	memcpy(&be, data, sizeof(be));
	relay_signals_arrived(be64toh(be));
	return 0;
}

static int frame_closed(const char *data, size_t len)
{
	if (len != 1 || (unsigned char)data[0] > 2)
		return -EPROTO;
	io.chans[(int)data[0]].closed = true;
	chan_clear(&io.chans[(int)data[0]]);
	return 0;
}

/* Sent at once, because this supervisor exits before the next poll. */
static void confirm_exit(void)
{
	if (frame_room(0))
		frame_put(SUPERVISOR_FRAME_DONE, nullptr, 0);
	flush_stream();
}

static int handle_frame(uint8_t kind, const char *data, size_t len)
{
	uint32_t value = 0;

	if (!stream->ready && kind != SUPERVISOR_FRAME_HAVE)
		return -EPROTO;
	switch (kind) {
	case 0:
	case 1:
	case 2:
		return frame_data(kind, data, len);
	case SUPERVISOR_FRAME_STDIN_END:
		io.chans[0].eof = true;
		return 0;
	case SUPERVISOR_FRAME_EXIT:
		if (frame_u32(data, len, &value) < 0 || !io.app_away)
			return -EPROTO;
		io.exiting = true;
		io.exit_status = (int)value;
		confirm_exit();
		return 0;
	case SUPERVISOR_FRAME_DONE:
		if (exit_sent)
			relay_user_log(); /* there is no output left, so this ends the supervisor */
		return 0;
	case SUPERVISOR_FRAME_GAP:
		io.gap = true;
		return 0;
	case SUPERVISOR_FRAME_HAVE:
		return frame_hello(data, len);
	case SUPERVISOR_FRAME_ACK:
		return frame_ack(data, len);
	case SUPERVISOR_FRAME_SIGNAL:
		return frame_signal(data, len);
	case SUPERVISOR_FRAME_SIGNALS:
		return frame_signals(data, len);
	case SUPERVISOR_FRAME_NOTIFY:
		if (io.app_away)
			io.events->notified(data, len);
		return 0;
	case SUPERVISOR_FRAME_CLOSED:
		return frame_closed(data, len);
	default:
		return 0; /* ignore frames from a newer release */
	}
}

/*
 * Processes the complete frames received. Stops if a frame does not fit its buffer or the application is
 * frozen.
 */
static int stream_parse(void)
{
	struct stream *s = stream;
	size_t at = 0;
	int r = 0;

	s->blocked = false;
	while (!app_is_frozen() && s->in_len - at >= FRAME_HEAD) {
		uint32_t be, len;

		memcpy(&be, s->in + at, sizeof(be));
		len = be32toh(be);
		if (len > FRAME_MAX)
			return -EPROTO;
		if (s->in_len - at < FRAME_HEAD + len)
			break;
		r = handle_frame((uint8_t)s->in[at + 4], s->in + at + FRAME_HEAD, len);
		if (stream != s)
			return 0;
		if (r < 0)
			break;
		at += FRAME_HEAD + len;
	}
	s->blocked = r == -EAGAIN || app_is_frozen();
	memmove(s->in, s->in + at, s->in_len - at);
	s->in_len -= at;
	return r == -EAGAIN ? 0 : r;
}

static void stream_event(struct watch *w, short revents)
{
	struct stream *s = stream;
	ssize_t n = 1;

	if (revents & (POLLIN | POLLHUP | POLLERR)) {
		n = recv(w->fd, s->in + s->in_len, sizeof(s->in) - s->in_len, MSG_DONTWAIT);
		if (n > 0)
			s->in_len += (size_t)n;
		if (n > 0 && stream_parse() < 0)
			n = 0;
	}
	if (stream != s)
		return;
	if (n > 0 && s->out_len && (revents & POLLOUT))
		n = flush_stream();
	if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
		relay_stream_close(true);
}

void relay_stream_open(int fd)
{
	relay_stream_close(false);
	stream = must(calloc(1, sizeof(*stream)));
	stream->w = (struct watch){.fd = fd, .fn = stream_event, .always = true};
	loop_watch(&stream->w);
	relay_stream_greet();
}

bool relay_user_lost(void)
{
	return io.user == RELAY_AWAY && !stream;
}

bool relay_app_lost(void)
{
	return io.app_away && !io.exiting && !stream;
}

void relay_send_signal(int sig)
{
	struct signals *s = &io.signals;

	for (int i = s->sent; i < s->n; i++)
		if (s->sig[i] == sig)
			return;
	if (s->n < SIGNALS_MAX)
		s->sig[s->n++] = sig;
}

bool relay_signals_wait(void)
{
	return io.signals.n > 0;
}

void relay_stream_prepare(void)
{
	if (!stream)
		return;
	if (stream->blocked && stream_parse() < 0) {
		relay_stream_close(true);
		return;
	}
	if (!stream)
		return;
	stream_fill();
	stream->w.events = (stream->in_len < sizeof(stream->in) ? POLLIN : 0) |
			   (stream->out_len ? POLLOUT : 0);
}
