// SPDX-License-Identifier: GPL-2.0
/* The primary node's end of the link; see link.h. */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/images/images.h"
#include "ckpt/shadow/delta.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define WINDOW_BYTES  (16 << 20) /* the senders wait if the inbox lacks more */
#define ABORTED_BYTES (256ULL << 20)
#define SENDERS	      CHANNEL_IMAGES

enum stream_state { STREAM_NONE, STREAM_GREETS, STREAM_AWAITS_ACK, STREAM_SENDS };

struct link_outbox {
	const struct link_outbox_hooks *hooks;
	int senders[SENDERS];
	struct link_stream stream;
	enum stream_state state;
	struct link_frame *hello, *unsent;
	struct link_queue queue;
	struct delta_encoder *images;
	uint64_t acked;		       /* the frames before the queue */
	uint64_t committed, confirmed; /* rounds */
	uint64_t round_bytes, last_round_bytes, largest_round_bytes;
	uint64_t data_bytes,
		first_data_bytes; /* of CHANNEL_DATA: since the last confirmation, and before the first */
	int64_t frozen_boot_ms;
	int64_t clock_offset_ms; /* to the inbox's clock; the delay of an acknowledgement makes it too small */
	bool absorbs;
};

struct link_outbox *link_outbox_new(const char *epoch, int memory, int data,
				    const struct link_outbox_hooks *hooks)
{
	const struct link_header hello = {LINK_HELLO, .len = (uint32_t)strlen(epoch) + 1,
					  .value = (uint64_t)monotonic_ns()};
	struct link_outbox *o = must(malloc(sizeof(*o)));

	*o = (struct link_outbox){hooks,
				  {memory, data},
				  .stream.fd = -1,
				  .hello = link_frame_new(hello, epoch),
				  .images = delta_encoder_new()};
	for (int i = 0; i < SENDERS; i++)
		fcntl(o->senders[i], F_SETFL, O_NONBLOCK);
	return o;
}

void link_outbox_free(struct link_outbox *o)
{
	for (int i = 0; i < SENDERS; i++)
		close_fd(&o->senders[i]);
	link_stream_set(&o->stream, -1);
	link_queue_clear(&o->queue);
	delta_encoder_free(o->images);
	free(o->hello);
	free(o);
}

void link_outbox_connect(struct link_outbox *o, int stream)
{
	link_stream_set(&o->stream, stream);
	o->state = stream < 0 ? STREAM_NONE : STREAM_GREETS;
	o->unsent = nullptr;
}

/* ---- rounds ---- */

static void enqueue(struct link_outbox *o, struct link_frame *f)
{
	link_queue_push(&o->queue, f);
	o->round_bytes += f->head.len;
	o->data_bytes += f->head.channel == CHANNEL_DATA ? f->head.len : 0;
	if (o->state == STREAM_SENDS && !o->unsent)
		o->unsent = f;
}

/* Queues one frame. Returns as read(). */
static ssize_t collect(struct link_outbox *o, int fd, enum link_frame_type type, enum link_channel channel)
{
	struct link_frame *f = link_frame_new((struct link_header){type, channel, LINK_PAYLOAD_MAX}, nullptr);
	const ssize_t n = read(fd, f->payload, LINK_PAYLOAD_MAX);

	f->head.len = (uint32_t)n;
	if (n > 0)
		enqueue(o, must(realloc(f, sizeof(*f) + (size_t)n)));
	else
		free(f);
	return n;
}

static void collect_all(struct link_outbox *o, int fd, enum link_frame_type type, enum link_channel channel)
{
	while (fd >= 0 && collect(o, fd, type, channel) > 0)
		;
}

static int collect_images(struct link_outbox *o, const char *dir, char error[CKPT_ERROR_MAX])
{
	struct link_queue frames = {0};
	const int err = delta_encode(o->images, dir, &frames, error);

	while (frames.first)
		enqueue(o, link_queue_pop(&frames));
	return err;
}

void link_outbox_absorb(struct link_outbox *o)
{
	o->absorbs = true;
}

static int end_round(struct link_outbox *o, const char *dir, enum link_frame_type last,
		     char error[CKPT_ERROR_MAX])
{
	static const char *const endings[SENDERS] = {CKPT_MEMORY_END, CKPT_DATA_END};
	_close_ int images = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);

	for (enum link_channel i = 0; i < SENDERS; i++) {
		_close_ int ending = openat(images, endings[i], O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

		collect_all(o, o->senders[i], LINK_CHANGES, i);
		collect_all(o, ending, LINK_ENDING, i);
	}
	if (collect_images(o, dir, error))
		return -EIO;
	enqueue(o, link_frame_new((struct link_header){last}, nullptr));
	o->committed++;
	o->largest_round_bytes = MAX(o->largest_round_bytes, o->round_bytes);
	o->last_round_bytes = o->round_bytes;
	o->round_bytes = 0;
	o->absorbs = false;
	return 0;
}

int link_outbox_commit(struct link_outbox *o, const char *dir, int64_t frozen_boot_ms,
		       char error[CKPT_ERROR_MAX])
{
	o->frozen_boot_ms = frozen_boot_ms;
	return end_round(o, dir, LINK_COMMIT, error);
}

int link_outbox_hand_over(struct link_outbox *o, const char *dir, char error[CKPT_ERROR_MAX])
{
	return end_round(o, dir, LINK_HAND_OVER, error);
}

/* The first aborted round of an epoch stands for the application's size. */
int link_outbox_abort(struct link_outbox *o, char error[CKPT_ERROR_MAX])
{
	o->absorbs = false;
	o->largest_round_bytes = o->largest_round_bytes ?: o->round_bytes;
	if (o->round_bytes <= 2 * o->largest_round_bytes + ABORTED_BYTES)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "the changes of the skipped rounds have become too large");
	return -EFBIG;
}

/* ---- the stream ---- */

static void disconnect(struct link_outbox *o, const char *why)
{
	link_outbox_connect(o, -1);
	o->hooks->broken(why ?: "the connection to the shadow's node was lost");
}

/* Returns false if the inbox is not the one that has acknowledged the earlier frames. */
static bool on_ack(struct link_outbox *o, const struct link_frame *f)
{
	struct link_ack ack;

	for (; o->acked < f->head.value && o->queue.first != o->unsent; o->acked++)
		free(link_queue_pop(&o->queue));
	if (o->acked != f->head.value)
		return false;
	memcpy(&ack, f->payload, sizeof(ack));
	o->clock_offset_ms = MAX(ack.boot_ms, 0) - boottime_ms();
	if (o->state == STREAM_AWAITS_ACK) {
		o->state = STREAM_SENDS;
		o->unsent = o->queue.first;
	}
	if (o->confirmed < o->committed && ack.rounds == o->committed) {
		o->confirmed = o->committed;
		o->first_data_bytes = o->first_data_bytes ?: o->data_bytes;
		o->data_bytes = 0;
		o->hooks->confirmed(o->last_round_bytes);
		malloc_trim(0);
	}
	return true;
}

/* A round that does not fit on the disk never shrinks, even if its files are deleted. A new epoch omits those. */
static bool may_fit_in_new_epoch(const struct link_outbox *o, const struct link_frame *f)
{
	return f->head.type == LINK_REFUSAL && f->head.value == ENOSPC && link_frame_text(f) &&
	       o->data_bytes > o->first_data_bytes;
}

static int read_replies(struct link_outbox *o, char error[CKPT_ERROR_MAX])
{
	for (;;) {
		_free_ struct link_frame *f = nullptr;
		const int r = link_stream_read(&o->stream, &f);

		if (!r)
			return 0;
		if (f && may_fit_in_new_epoch(o, f)) {
			snprintf(error, CKPT_ERROR_MAX, "%s", link_frame_text(f));
			return -ENOSPC;
		}
		if (!f || f->head.type != LINK_ACK || f->head.len < sizeof(struct link_ack)) {
			disconnect(o, f ? link_frame_text(f) : nullptr);
			return 0;
		}
		if (!on_ack(o, f)) {
			snprintf(error, CKPT_ERROR_MAX, "the shadow's node has lost the earlier rounds");
			return -ESTALE;
		}
	}
}

static void write_frame(struct link_outbox *o)
{
	struct link_frame *f = o->unsent ?: o->hello;
	int r;

	if (f->head.type == LINK_COMMIT && !o->stream.sent)
		f->head.value = (uint64_t)MAX(o->frozen_boot_ms + o->clock_offset_ms, 1);
	r = link_stream_write(&o->stream, f);
	if (r < 0)
		disconnect(o, nullptr);
	else if (r && f == o->hello)
		o->state = STREAM_AWAITS_ACK;
	else if (r)
		o->unsent = f->next;
}

/* During the freeze, the encryption of the stream would compete with the dump for the CPUs. */
static bool wants_to_write(const struct link_outbox *o)
{
	return o->state == STREAM_GREETS || (o->unsent && !o->absorbs);
}

int link_outbox_run(struct link_outbox *o, int control, char error[CKPT_ERROR_MAX])
{
	for (;;) {
		const bool has_room = o->absorbs || o->queue.bytes < WINDOW_BYTES;
		struct pollfd fds[] = {{has_room ? o->senders[CHANNEL_MEMORY] : -1, POLLIN},
				       {has_room ? o->senders[CHANNEL_DATA] : -1, POLLIN},
				       {o->stream.fd, wants_to_write(o) ? POLLIN | POLLOUT : POLLIN},
				       {control, POLLIN}};

		poll(fds, ARRAY_SIZE(fds), -1);
		for (enum link_channel i = 0; i < SENDERS; i++)
			if (fds[i].revents && !collect(o, o->senders[i], LINK_CHANGES, i))
				close(take_fd(o->senders[i]));
		if (fds[SENDERS].revents & ~POLLOUT && read_replies(o, error))
			return -ESTALE;
		if (fds[SENDERS].revents & POLLOUT && wants_to_write(o))
			write_frame(o);
		if (fds[SENDERS + 1].revents)
			return 0;
	}
}
