// SPDX-License-Identifier: GPL-2.0
/* The shadow's end of the link; see link.h. */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>

#include "ckpt/datastream/format.h"
#include "ckpt/memory/format/stream.h"
#include "ckpt/shadow/delta.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define DUE_BYTES     (4 << 20) /* the stream waits if a receiver is further behind */
#define ACK_BYTES     (2 << 20)
#define RESERVE_BYTES (64ULL << 20) /* of the journal's file system, but at most a twentieth */

enum copy_state {
	COPY_FILLS,   /* there is no round to protect, so nothing is staged */
	COPY_APPLIES, /* the receivers are getting a committed round */
	COPY_RESTS,
	COPY_OFFERED, /* likewise, and the dump of a migration is staged */
	COPY_ENDS,
};

enum stream_state { STREAM_NEW, STREAM_FLOWS, STREAM_REFUSED };

struct channel {
	int fd;
	struct link_queue staged, staged_ending; /* of the incomplete round */
	struct link_queue due, ending;
	struct link_frame *current;
	size_t sent, got;
};

struct link_inbox {
	const struct link_inbox_hooks *hooks;
	struct channel channel[CHANNELS];
	struct delta_stream staged_images, images; /* the ending of CHANNEL_IMAGES */
	enum copy_state copy;
	struct link_stream stream;
	enum stream_state state;
	struct link_queue replies;
	struct link_frame *hello; /* of the current epoch */
	uint64_t frames, rounds;  /* of that epoch */
	uint64_t unacked_bytes;
	int journal;
	int64_t journal_end;
	struct memory_stream_reply memory_reply;
	struct data_stream_record_header data_reply;
	char data_text[CKPT_ERROR_MAX];
	bool has_data_reply;
};

#define for_each_channel(in, c) for (struct channel *c = (in)->channel; c < (in)->channel + CHANNELS; c++)

struct link_inbox *link_inbox_new(int journal, const struct link_inbox_hooks *hooks)
{
	struct link_inbox *in = must(malloc(sizeof(*in)));

	*in = (struct link_inbox){hooks, .stream.fd = -1, .journal = journal};
	for_each_channel(in, c) c->fd = -1;
	return in;
}

void link_inbox_connect(struct link_inbox *in, int stream)
{
	link_stream_set(&in->stream, stream);
	link_queue_clear(&in->replies);
	in->state = STREAM_NEW;
	if (stream >= 0 && in->copy == COPY_OFFERED)
		in->copy = COPY_RESTS;
}

static void drop_staged(struct link_inbox *in)
{
	for_each_channel(in, c)
	{
		link_queue_clear(&c->staged);
		link_queue_clear(&c->staged_ending);
	}
	delta_stream_clear(&in->staged_images);
}

static void set_receivers(struct link_inbox *in, const int streams[CHANNELS])
{
	for_each_channel(in, c)
	{
		close_fd(&c->fd);
		link_queue_clear(&c->due);
		link_queue_clear(&c->ending);
		free(take_ptr(c->current));
		c->sent = c->got = 0;
		c->fd = streams[c - in->channel];
	}
	delta_stream_clear(&in->images);
	in->has_data_reply = false;
}

void link_inbox_free(struct link_inbox *in)
{
	link_inbox_connect(in, -1);
	drop_staged(in);
	set_receivers(in, (int[]){-1, -1, -1});
	free(in->hello);
	free(in);
}

/* ---- the journal ---- */

static void empty_journal(struct link_inbox *in)
{
	if (in->journal_end && !ftruncate(in->journal, 0))
		in->journal_end = 0;
}

/* Returns a frame without a payload, or NULL with errno. */
static struct link_frame *journal_write(struct link_inbox *in, const struct link_frame *f)
{
	struct link_frame *stored;
	struct statvfs fs;

	errno = ENOSPC;
	if (fstatvfs(in->journal, &fs) || fs.f_bavail < MIN(RESERVE_BYTES / fs.f_frsize, fs.f_blocks / 20) ||
	    pwrite(in->journal, f->payload, f->head.len, in->journal_end) != f->head.len)
		return nullptr;
	stored = link_frame_new((struct link_header){0}, nullptr);
	stored->head = f->head;
	stored->journal_at = in->journal_end;
	in->journal_end += f->head.len;
	return stored;
}

/* Frees `stored`, and its space, which the receiver may need. Returns NULL after an error. */
static struct link_frame *journal_read(struct link_inbox *in, struct link_frame *stored)
{
	struct link_frame *f = link_frame_new(stored->head, nullptr);
	const int64_t at = stored->journal_at;

	free(stored);
	if (pread(in->journal, f->payload, f->head.len, at) != f->head.len)
		free(take_ptr(f));
	else
		fallocate(in->journal, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, at + f->head.len);
	return f;
}

/* ---- the stream ---- */

static void acknowledge(struct link_inbox *in)
{
	const struct link_ack ack = {in->rounds, boottime_ms()};

	in->unacked_bytes = 0;
	if (in->state == STREAM_FLOWS)
		link_queue_push(&in->replies,
				link_frame_new((struct link_header){LINK_ACK, 0, sizeof(ack), in->frames},
					       &ack));
}

/* The outbox repeats the refused frame on its next stream. */
static void refuse(struct link_inbox *in, const char *what, int err)
{
	char text[256];

	snprintf(text, sizeof(text), "the shadow's node cannot %s: %s", what, strerror(err));
	link_queue_push(&in->replies,
			link_frame_new((struct link_header){LINK_REFUSAL, 0, (uint32_t)strlen(text) + 1,
							    (uint64_t)err},
				       text));
	in->state = STREAM_REFUSED;
}

static void start_receivers(struct link_inbox *in)
{
	int streams[CHANNELS] = {-1, -1, -1};

	in->hooks->start(in->hello->payload, streams);
	set_receivers(in, streams);
}

static void on_hello(struct link_inbox *in, struct link_frame *f)
{
	const bool is_new = !in->hello || in->hello->head.value != f->head.value;

	free(in->hello);
	in->hello = f;
	if (is_new) {
		in->frames = in->rounds = 0;
		drop_staged(in);
		empty_journal(in);
	}
	if (is_new && in->copy == COPY_FILLS)
		start_receivers(in);
	in->state = STREAM_FLOWS;
	acknowledge(in);
}

static void apply_staged(struct link_inbox *in)
{
	for_each_channel(in, c)
	{
		link_queue_move(&c->due, &c->staged);
		link_queue_clear(&c->ending);
		link_queue_move(&c->ending, &c->staged_ending);
	}
	delta_stream_clear(&in->images);
	in->images = in->staged_images;
	in->staged_images = (struct delta_stream){0};
	in->copy = COPY_APPLIES;
}

static void on_commit(struct link_inbox *in, int64_t frozen_boot_ms)
{
	if (!in->rounds && in->copy != COPY_FILLS)
		start_receivers(in);
	apply_staged(in);
	in->frames++;
	in->hooks->committed(frozen_boot_ms);
}

/* Without its hello, the epoch cannot continue, so no later commit includes the dump. */
static void on_hand_over(struct link_inbox *in)
{
	if (!in->rounds) {
		refuse(in, "accept a migration before the first round", EPROTO);
		return;
	}
	in->frames++;
	in->rounds++;
	acknowledge(in);
	free(take_ptr(in->hello));
	in->copy = COPY_OFFERED;
	in->hooks->offered();
}

static void count_frame(struct link_inbox *in, uint32_t bytes)
{
	in->frames++;
	if ((in->unacked_bytes += bytes) >= ACK_BYTES)
		acknowledge(in);
}

static void on_images(struct link_inbox *in, const struct link_frame *f)
{
	const int bytes = delta_decode(&in->staged_images, &in->images, f);

	if (bytes < 0)
		refuse(in, "read the images", -bytes);
	else
		count_frame(in, (uint32_t)bytes);
}

static void on_bytes(struct link_inbox *in, struct link_frame *f)
{
	struct channel *c = &in->channel[f->head.channel];
	struct link_queue *q = f->head.type == LINK_ENDING ? &c->staged_ending
			       : in->copy == COPY_FILLS	   ? &c->due
							   : &c->staged;

	if (q == &in->channel[CHANNEL_DATA].staged && in->journal >= 0) {
		_free_ struct link_frame *whole = f;

		if (!(f = journal_write(in, whole))) {
			refuse(in, "store the changes of the data directories", errno);
			return;
		}
	}
	link_queue_push(q, f);
	count_frame(in, f->head.len);
}

static void read_frame(struct link_inbox *in)
{
	_free_ struct link_frame *f = nullptr;

	if (link_stream_read(&in->stream, &f) < 0)
		link_inbox_connect(in, -1);
	if (!f || in->state == STREAM_REFUSED)
		return;
	if (in->state == STREAM_NEW && f->head.type == LINK_HELLO && link_frame_text(f))
		on_hello(in, take_ptr(f));
	else if (in->state == STREAM_NEW)
		refuse(in, "read the stream's beginning", EPROTO);
	else if (f->head.type == LINK_COMMIT)
		on_commit(in, (int64_t)f->head.value);
	else if (f->head.type == LINK_HAND_OVER)
		on_hand_over(in);
	else if (in->copy != COPY_FILLS && !in->unacked_bytes && !in->hooks->has_memory())
		refuse(in, "stage the round", ENOMEM);
	else if (f->head.channel == CHANNEL_IMAGES)
		on_images(in, f);
	else if (f->head.type == LINK_CHANGES || f->head.type == LINK_ENDING)
		on_bytes(in, take_ptr(f));
	else
		refuse(in, "read the stream", EPROTO);
}

static void write_replies(struct link_inbox *in)
{
	int r = 0;

	while (in->replies.first && (r = link_stream_write(&in->stream, in->replies.first)) > 0)
		free(link_queue_pop(&in->replies));
	if (r < 0)
		link_inbox_connect(in, -1);
}

/* ---- the receivers ---- */

static int fail(char error[CKPT_ERROR_MAX], const char *text, size_t max)
{
	snprintf(error, CKPT_ERROR_MAX, "%.*s", (int)max, text);
	return -EIO;
}

/* The memory's receiver replies only to the end of its stream, and after a failure. */
static int hear_memory(struct link_inbox *in, struct channel *c, char error[CKPT_ERROR_MAX])
{
	const int r = link_recv(c->fd, &in->memory_reply, sizeof(in->memory_reply), &c->got);

	if (r > 0 && *in->memory_reply.error)
		return fail(error, in->memory_reply.error, sizeof(in->memory_reply.error));
	if (r > 0 && in->copy == COPY_ENDS) {
		close(take_fd(c->fd));
		in->hooks->memory_complete();
	}
	return MIN(r, 0);
}

static int hear_data(struct link_inbox *in, struct channel *c, char error[CKPT_ERROR_MAX])
{
	const struct data_stream_record_header *h = &in->data_reply;
	const int r = in->has_data_reply
			      ? link_recv(c->fd, in->data_text, MIN(h->len, sizeof(in->data_text)), &c->got)
			      : link_recv(c->fd, &in->data_reply, sizeof(*h), &c->got);

	if (r > 0 && in->has_data_reply && h->type == RECORD_ERROR)
		return fail(error, in->data_text, MIN(h->len, sizeof(in->data_text)));
	if (r > 0)
		in->has_data_reply = !in->has_data_reply && h->len;
	return MIN(r, 0);
}

static bool has_due(const struct channel *c)
{
	return c->current || c->due.first;
}

static int feed(struct link_inbox *in, struct channel *c, char error[CKPT_ERROR_MAX])
{
	int r;

	c->current = c->current ?: link_queue_pop(&c->due);
	if (c->current->journal_at >= 0 && !(c->current = journal_read(in, c->current)))
		return fail(error, "cannot read the journal of the data directories", CKPT_ERROR_MAX);
	r = link_send(c->fd, c->current->payload, c->current->head.len, &c->sent);
	if (r > 0)
		free(take_ptr(c->current));
	return MIN(r, 0);
}

/* In a takeover, the supervisor hears from the other two receivers whether they have succeeded. */
static int serve_receiver(struct link_inbox *in, enum link_channel which, short events,
			  char error[CKPT_ERROR_MAX])
{
	struct channel *c = &in->channel[which];
	int err = 0;

	if (events & ~POLLOUT)
		err = which == CHANNEL_MEMORY ? hear_memory(in, c, error)
		      : which == CHANNEL_DATA ? hear_data(in, c, error)
					      : -EPIPE;
	else if (has_due(c))
		err = feed(in, c, error);
	if (err != -EPIPE)
		return err;
	if (in->copy != COPY_ENDS || which == CHANNEL_MEMORY || has_due(c))
		return fail(error,
			    which == CHANNEL_MEMORY ? "the CRIU that keeps the memory has exited"
						    : "a process that keeps the files has exited",
			    CKPT_ERROR_MAX);
	close(take_fd(c->fd));
	return 0;
}

int link_inbox_take(struct link_inbox *in, char error[CKPT_ERROR_MAX])
{
	if (in->copy == COPY_FILLS)
		return fail(error, "the shadow has no complete round", CKPT_ERROR_MAX);
	link_inbox_connect(in, -1);
	drop_staged(in);
	if (in->copy == COPY_RESTS || in->copy == COPY_OFFERED) /* the application may need the space */
		empty_journal(in);
	for_each_channel(in, c) link_queue_move(&c->due, &c->ending);
	delta_stream_move(&in->channel[CHANNEL_IMAGES].due, &in->images);
	in->copy = COPY_ENDS;
	if (in->channel[CHANNEL_MEMORY].fd < 0)
		in->hooks->memory_complete();
	return 0;
}

int link_inbox_accept(struct link_inbox *in, char error[CKPT_ERROR_MAX])
{
	if (in->copy != COPY_OFFERED)
		return fail(error, "the dump of the migration is incomplete", CKPT_ERROR_MAX);
	apply_staged(in);
	return link_inbox_take(in, error);
}

static void end_applied_round(struct link_inbox *in)
{
	for_each_channel(in, c) if (has_due(c)) return;
	in->copy = COPY_RESTS;
	in->rounds++;
	acknowledge(in);
	empty_journal(in);
	malloc_trim(0);
}

static bool wants_to_read(struct link_inbox *in)
{
	for_each_channel(in, c) if (c->due.bytes > DUE_BYTES) return false;
	return in->copy == COPY_FILLS || in->copy == COPY_RESTS;
}

int link_inbox_run(struct link_inbox *in, int control, char error[CKPT_ERROR_MAX])
{
	struct pollfd fds[CHANNELS + 2], *stream = fds + CHANNELS;
	int err = 0;

	do {
		for_each_channel(in, c)
			fds[c - in->channel] = (struct pollfd){c->fd, has_due(c) ? POLLIN | POLLOUT : POLLIN};
		stream[0] = (struct pollfd){wants_to_read(in) ? in->stream.fd : -1,
					    in->replies.first ? POLLIN | POLLOUT : POLLIN};
		stream[1] = (struct pollfd){control, POLLIN};
		poll(fds, CHANNELS + 2, -1);
		for (enum link_channel i = 0; !err && i < CHANNELS; i++)
			err = serve_receiver(in, i, fds[i].revents, error);
		if (!err && stream->revents & ~POLLOUT)
			read_frame(in);
		if (!err && in->copy == COPY_APPLIES)
			end_applied_round(in);
		write_replies(in);
	} while (!err && !stream[1].revents);
	return err;
}
