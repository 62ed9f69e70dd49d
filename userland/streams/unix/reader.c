// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/reader.h"

#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"

constexpr int64_t DELAY_MS = 3;
constexpr int SMALLEST_BUFFER =
	256; /* SIOCOUTQ is briefly less than this while the last buffer is being freed */

static struct endpoint_list timed = LIST_HEAD_INITIALIZER(timed);
static struct endpoint_list pipes = LIST_HEAD_INITIALIZER(pipes); /* in READER_WATCHED */

/* A read wakes a pipe's writers only if the pipe was full, but it always sends SIGIO. */
static void on_pipe_read(void *of, uint32_t events)
{
	struct endpoint *h;

	read(((struct watch *)of)->fd, &(struct signalfd_siginfo){}, sizeof(struct signalfd_siginfo));
	LIST_FOREACH(h, &pipes, of_readers) {
		h->reader_moved = true;
		endpoint_due(h);
	}
}

static struct watch signals = {.fd = -1, .ready = on_pipe_read, .of = &signals};

int readers_begin(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGIO);
	sigprocmask(SIG_BLOCK, &set, nullptr);
	signals.fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return signals.fd < 0 ? -errno : 0;
}

void reader_forget(struct endpoint *h)
{
	if (h->reader == READER_TIMED || (h->reader == READER_WATCHED && h->pipe))
		LIST_REMOVE(h, of_readers);
	h->reader = READER_IDLE;
}

static void watch(struct endpoint *h)
{
	reader_forget(h);
	h->reader = READER_WATCHED;
	h->reader_moved = true;
	if (h->pipe)
		LIST_INSERT_HEAD(&pipes, h, of_readers);
}

/* SIOCOUTQ includes the kernel's overhead, so it is an upper limit of the unread data. A close empties the queue too. */
void reader_look(struct endpoint *h)
{
	struct pollfd p = {.fd = h->watch.fd};
	uint64_t read = h->in.base;
	int queued = 0;

	if (h->was_reset || h->in.closed || h->in.read == h->in.base || ioctl(p.fd, SIOCOUTQ, &queued) < 0)
		return;
	if (queued >= SMALLEST_BUFFER)
		read = read > (uint64_t)queued ? read - (uint64_t)queued : 0;
	if (h->in.messages && read < h->in.base)
		read = read >= h->read_mark ? h->read_mark : 0;
	h->was_reset = read > h->in.read && poll(&p, 1, 0) > 0 && p.revents & POLLERR;
	if (read > h->in.read && !h->was_reset)
		h->in.read = read;
	if (h->in.read >= h->read_mark)
		h->read_mark = h->in.base;
}

void reader_follow(struct endpoint *h)
{
	if (!endpoint_can_peek(h) && !h->in.closed)
		h->in.read = h->in.base;
	if (h->reader != READER_WATCHED && h->in.base - h->in.read >= READER_PROMPT_BYTES && !h->in.closed)
		watch(h);
	if (h->reader == READER_WATCHED && h->reader_moved && !h->job) {
		h->reader_moved = false;
		(h->pipe ? endpoint_pipe_count : reader_look)(h);
	}
	if (h->in.closed || (h->in.read == h->in.base && (h->pipe || h->reader != READER_TIMED))) {
		reader_forget(h);
	} else if (h->reader == READER_IDLE) {
		h->look_ms = loop_now() + DELAY_MS;
		h->reader = READER_TIMED;
		LIST_INSERT_HEAD(&timed, h, of_readers);
	}
}

/* A program that replies has usually read everything. The timer is restarted, because leaving that state needs system calls. */
void reader_look_before_reply(struct endpoint *h)
{
	const int64_t now_ms = h->reader == READER_TIMED && !h->pipe ? loop_now() : 0;

	if (!now_ms || h->in.read == h->in.base || now_ms < h->look_ms - 1)
		return;
	reader_look(h);
	if (h->in.read == h->in.base)
		h->look_ms = now_ms + DELAY_MS;
}

/* Return the earliest of the remaining timers. */
static int64_t expire_timers(int64_t now_ms)
{
	int64_t earliest_ms = INT64_MAX;

	for (struct endpoint *h = LIST_FIRST(&timed), *next; h; h = next) {
		next = LIST_NEXT(h, of_readers);
		if (h->look_ms > now_ms) {
			earliest_ms = MIN(earliest_ms, h->look_ms);
		} else {
			watch(h);
			endpoint_due(h);
		}
	}
	return earliest_ms;
}

/* A pipe whose timer expires rarely needs the signal, so that is left to the next turn. */
int64_t readers_turn(int64_t now_ms)
{
	static int64_t timer_ms = INT64_MAX, walked_ms;

	if (LIST_EMPTY(&pipes))
		loop_unwatch(&signals);
	else
		loop_watch(&signals, EPOLLIN);
	if (now_ms != walked_ms ||
	    timer_ms == INT64_MAX) /* a new entry is never due earlier than the others */
		timer_ms = expire_timers(now_ms);
	walked_ms = now_ms;
	return timer_ms;
}
