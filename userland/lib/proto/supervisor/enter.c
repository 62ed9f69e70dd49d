// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/supervisor/enter.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define HEAD offsetof(struct enter_frame, data)

enum { POLL_STREAM = ENTER_WINDOW, POLL_SINK, POLL_WAKE, POLLS }; /* the sources come first */

static size_t data_length(const struct enter_frame *f)
{
	return (size_t)f->len_high << 8 | f->len_low;
}

static bool is_complete(const struct enter_pump *p)
{
	return p->received >= HEAD && p->received == HEAD + data_length(&p->in);
}

static bool is_transient(void)
{
	return errno == EAGAIN || errno == EINTR;
}

bool enter_queue(struct enter_pump *p, enum enter_kind kind, const void *data, size_t len)
{
	if (p->to_send)
		return false;
	p->out.kind = kind;
	p->out.len_high = (uint8_t)(len >> 8);
	p->out.len_low = (uint8_t)len;
	memcpy(p->out.data, data, len);
	p->to_send = HEAD + len;
	p->sent = 0;
	return true;
}

static void read_source(struct enter_pump *p, enum enter_kind kind)
{
	char data[ENTER_DATA_MAX];
	ssize_t n = read(p->sources[kind], data, sizeof(data));

	if (n < 0 && is_transient())
		return;
	if (n <= 0)
		p->sources[kind] = -1;
	if (n > 0 || kind == ENTER_STDIN)
		enter_queue(p, kind, data, n > 0 ? (size_t)n : 0);
}

/* After an error, the frames that the other end has already sent are still read. */
static void send_frame(struct enter_pump *p)
{
	ssize_t n =
		send(p->stream, (char *)&p->out + p->sent, p->to_send - p->sent, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 ? !is_transient() : (p->sent += (size_t)n) == p->to_send)
		p->to_send = 0;
}

static enum enter_event receive_frame(struct enter_pump *p)
{
	size_t size = HEAD + (p->received < HEAD ? 0 : data_length(&p->in));
	ssize_t n = recv(p->stream, (char *)&p->in + p->received, size - p->received, MSG_DONTWAIT);

	if (n <= 0)
		return n < 0 && is_transient() ? ENTER_PROGRESS : ENTER_CLOSED;
	p->received += (size_t)n;
	p->written = 0;
	if (p->received >= HEAD && data_length(&p->in) > ENTER_DATA_MAX)
		return ENTER_CLOSED;
	if (!is_complete(p))
		return ENTER_PROGRESS;
	if (p->in.kind < ENTER_WINDOW && data_length(&p->in)) {
		p->received = p->sinks[p->in.kind] < 0 ? 0 : p->received;
		return ENTER_PROGRESS;
	}
	p->received = 0;
	return ENTER_CONTROL;
}

/* Data that the sink no longer accepts is dropped. */
static void write_sink(struct enter_pump *p)
{
	size_t len = data_length(&p->in);
	ssize_t n = write(p->sinks[p->in.kind], p->in.data + p->written, len - p->written);

	if (n < 0 ? !is_transient() : (p->written += (size_t)n) == len)
		p->received = 0;
}

enum enter_event enter_pump(struct enter_pump *p)
{
	const bool waits = is_complete(p);
	struct pollfd fds[POLLS] = {
		[POLL_STREAM] = {p->stream, (waits ? 0 : POLLIN) | (p->to_send ? POLLOUT : 0)},
		[POLL_SINK] = {waits ? p->sinks[p->in.kind] : -1, POLLOUT},
		[POLL_WAKE] = {p->wake, POLLIN},
	};

	if (!fds[POLL_STREAM].events)
		fds[POLL_STREAM].fd = -1;
	for (int kind = 0; kind < ENTER_WINDOW; kind++)
		fds[kind] = (struct pollfd){p->to_send ? -1 : p->sources[kind], POLLIN};
	if (poll(fds, POLLS, -1) < 0)
		return ENTER_PROGRESS;
	if (fds[POLL_WAKE].revents)
		return ENTER_WOKEN;
	for (int kind = ENTER_WINDOW; kind--;)
		if (fds[kind].revents && !p->to_send)
			read_source(p, kind);
	if (p->to_send)
		send_frame(p);
	if (fds[POLL_SINK].revents)
		write_sink(p);
	return !waits && fds[POLL_STREAM].revents ? receive_frame(p) : ENTER_PROGRESS;
}
