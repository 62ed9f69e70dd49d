// SPDX-License-Identifier: GPL-2.0
/* Writes the memory stream to the relay or to the lanes, reads the replies, and keeps the first error. See output.h. */
#include "ckpt/memory/source/output.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <string.h>
#include <sys/socket.h>

#include "ckpt/error.h"
#include "ckpt/images/images.h"
#include "ckpt/memory/lanes/lanes.h"
#include "userland/lib/util/cleanup.h"

#define IO_TIMEOUT_MS 60000
#define BUFFER_BYTES  (32 << 10)

static struct {
	int stream;
	_Atomic int err;
	bool is_one_way;
	_Atomic bool is_broken; /* the hashes or the marks may be wrong, so no further dump is possible */
	FILE *end_file;
	char error[CKPT_ERROR_MAX];
	const struct memory_sender_hooks *hooks;
	unsigned int abilities;
	unsigned int offered_lanes, lanes;
	struct frame_buffer {
		size_t len;
		char data[BUFFER_BYTES];
	} buffer[LANES_MAX];
} out;

void memory_sender_set_error(int err, const char *format, ...)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	va_list args;

	pthread_mutex_lock(&lock);
	if (!out.err) {
		va_start(args, format);
		vsnprintf(out.error, sizeof(out.error), format, args);
		va_end(args);
		out.err = err;
	}
	if (!out.is_one_way || (err != -EAGAIN && err != -ECANCELED && err != -ENOSPC && err != -ENOENT))
		out.is_broken = true;
	pthread_mutex_unlock(&lock);
	lanes_cancel();
}

int memory_sender_get_error(const char **text)
{
	if (text)
		*text = out.error;
	return out.err;
}

bool memory_sender_recover(void)
{
	if (!out.is_broken)
		out.err = 0;
	return !out.err;
}

/* ---- the relay ---- */

static void timed_out(void)
{
	memory_sender_set_error(-ETIMEDOUT, "the target node stopped accepting the memory");
}

/* Returns the events, or 0 after a failure. */
static short await(short events)
{
	struct pollfd p = {.fd = out.stream, .events = events};

	if (out.is_broken) /* nothing more is sent, so no reply would come */
		return 0;
	while (out.is_one_way && poll(&p, 1, MEMORY_IDLE_MS) <= 0)
		out.hooks->waits();
	if (!p.revents && TEMP_FAILURE_RETRY(poll(&p, 1, IO_TIMEOUT_MS)) <= 0)
		timed_out();
	return out.is_broken ? 0 : p.revents;
}

static void lost_target(void)
{
	memory_sender_set_error(
		-EPIPE, "the target node closed the memory stream; its CRIU may have run out of memory");
}

static void read_reply(void)
{
	struct memory_stream_reply reply = {0};

	for (size_t done = 0; done < sizeof(reply) && await(POLLIN);) {
		ssize_t n = recv(out.stream, (char *)&reply + done, sizeof(reply) - done, MSG_DONTWAIT);

		if (n > 0)
			done += (size_t)n;
		else if (n == 0 || errno != EAGAIN)
			lost_target();
	}
	out.abilities = reply.abilities;
	if (*reply.error)
		memory_sender_set_error(-EREMOTEIO, "on the target node, %.*s", (int)sizeof(reply.error),
					reply.error);
}

static void write_to_relay(const char *data, size_t len)
{
	short events;

	while (len && (events = await(POLLOUT | POLLIN))) {
		ssize_t n;

		if (events & POLLIN) /* only an error arrives unasked */
			read_reply();
		n = send(out.stream, data, len, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno != EAGAIN)
			lost_target();
		data += n > 0 ? n : 0;
		len -= n > 0 ? (size_t)n : 0;
	}
}

/* ---- the lanes ---- */

/* A target that fails reports the cause before it closes the lanes. Only one thread may read that reply. */
static void check_lanes(int err)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

	if (!err)
		return;
	pthread_mutex_lock(&lock);
	if (err == -ETIMEDOUT)
		timed_out();
	if (lanes_tls_failure())
		memory_sender_set_error(-EPIPE, LANES_TLS_FAILED, "source", lanes_tls_failure());
	if (!out.is_broken && poll(&(struct pollfd){out.stream, POLLIN}, 1, 0) > 0)
		read_reply();
	memory_sender_set_error(-EPIPE,
				"the target node closed the memory stream, or a lane broke: %s; check the "
				"network and the target's free memory",
				strerror(-err));
	pthread_mutex_unlock(&lock);
}

unsigned int memory_sender_count_lanes(void)
{
	return out.lanes;
}

/* ---- frames ---- */

/* Sends the buffer, and then `data`. */
static void flush_with(unsigned int lane, const void *data, size_t len)
{
	struct frame_buffer *b = &out.buffer[lane];

	if (!out.lanes) {
		write_to_relay(b->data, b->len);
		write_to_relay(data, len);
	} else if (!out.is_broken) {
		check_lanes(lane_write(lane, b->data, b->len) ?: lane_write(lane, data, len) ?: lane_flush(lane));
	}
	b->len = 0;
}

void memory_output_put(unsigned int lane, const void *data, size_t len)
{
	struct frame_buffer *b = &out.buffer[lane];

	if (len > sizeof(b->data) - b->len) {
		flush_with(lane, data, len);
		return;
	}
	memcpy(b->data + b->len, data, len);
	b->len += len;
}

void memory_output_put_header(unsigned int lane, struct memory_stream_frame_header frame)
{
	memory_output_put(lane, &frame, sizeof(frame));
}

static void send_header(unsigned int lane, enum memory_frame_type type, uint32_t count)
{
	memory_output_put_header(lane, (struct memory_stream_frame_header){type, .count = count});
	flush_with(lane, nullptr, 0);
}

struct section {
	lane_work_fn *work;
	void *arg;
};

static void run_section(unsigned int lane, void *section)
{
	const struct section *s = section;

	s->work(lane, s->arg);
	send_header(lane, MEMORY_JOIN, 0);
}

void memory_output_in_parallel(lane_work_fn *work, void *arg)
{
	send_header(0, MEMORY_SPLIT, 0);
	lane_threads_run(run_section, &(struct section){work, arg});
}

void memory_output_begin(int stream, const struct memory_sender_hooks *hooks)
{
	struct lane_set set;
	const int pace = lane_set_unpack(&set, stream);

	out.stream = stream;
	out.hooks = hooks;
	out.offered_lanes = lanes_open(&set, (struct lane_options){stream, pace, IO_TIMEOUT_MS});
}

static void switch_to_lanes(void)
{
	send_header(0, MEMORY_LANES, out.offered_lanes);
	out.lanes = out.offered_lanes;
	for (unsigned int i = 0; i < out.lanes && !out.is_broken; i++)
		check_lanes(lane_handshake(i, lane_cipher_begin));
}

void memory_sender_set_one_way(unsigned int abilities)
{
	out.is_one_way = true;
	out.abilities = abilities;
}

bool memory_sender_is_one_way(void)
{
	return out.is_one_way;
}

static void cannot_write_end(void)
{
	memory_sender_set_error(-ENOSPC, "cannot write to the image directory: %s", strerror(errno));
}

void memory_sender_open_end_file(const char *images)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CKPT_MEMORY_END, images);
	out.end_file = fopen(path, "wxe");
	if (!out.end_file)
		cannot_write_end();
}

void memory_output_put_at_end(const void *data, size_t len)
{
	if (!out.is_one_way)
		memory_output_put(0, data, len);
	else if (out.end_file && fwrite(data, len, 1, out.end_file) != 1)
		cannot_write_end();
}

bool memory_sender_target_has_feature(enum memory_ability ability)
{
	return out.abilities & ability;
}

void memory_sender_send_control_frame(enum memory_frame_type type)
{
	const struct memory_stream_frame_header frame = {type};

	memory_output_put_at_end(&frame, sizeof(frame));
	flush_with(0, nullptr, 0);
	if (out.end_file && fclose(take_ptr(out.end_file)) != 0)
		cannot_write_end();
	if (type == MEMORY_URGENT || out.is_one_way)
		return;
	if (out.lanes)
		check_lanes(lanes_await_stream());
	read_reply();
	if (out.offered_lanes && !out.lanes && out.abilities & MEMORY_HAS_LANES)
		switch_to_lanes();
}
