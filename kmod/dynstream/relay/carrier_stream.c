// SPDX-License-Identifier: GPL-2.0
/* Buffering, acknowledgement and halting of the streams attached to a carrier. */
#include <linux/file.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/unaligned.h>

#include "../../compat/tcp.h"
#include "carrier.h"
#include "carrier_filter.h"
#include "carrier_stream.h"

#define MESSAGE_HEAD sizeof(__be32)
/*
 * A message of this size eventually fits into the window, even if the other node delays its last
 * acknowledgement.
 */
#define MESSAGE_MAX	 (SSI_CARRIER_WINDOW - SSI_CARRIER_TELL - MESSAGE_HEAD)
#define MESSAGES_PER_RUN 64
#define READ_MAX	 (64 << 10) /* per run, so that the other node can process data while more is read */
#define END_EXCEPTIONS	 (EPOLLHUP | EPOLLERR | EPOLLPRI)
/* The delay before another attempt on a locked pipe doubles, so a stream halts after about 2.5 ms. */
#define RETRY_NS    (10 * NSEC_PER_USEC)
#define RETRIES_MAX 8

static bool has_halted(const struct stream *s)
{
	return s->state != SSI_CARRIER_FLOWS && s->state != SSI_CARRIER_SUSPENDED;
}

/* ---- local end ---- */

static void make_due(struct stream *s)
{
	unsigned long flags;

	spin_lock_irqsave(&s->carrier->due_lock, flags);
	if (list_empty(&s->due))
		list_add_tail(&s->due, &s->carrier->due);
	spin_unlock_irqrestore(&s->carrier->due_lock, flags);
}

static void end_ready(struct watch *w)
{
	struct stream *s = container_of(w, struct stream, end);

	make_due(s);
	carrier_kick(s->carrier);
}

static enum hrtimer_restart retry_expired(struct hrtimer *timer)
{
	end_ready(&container_of(timer, struct stream, retry)->end);
	return HRTIMER_NORESTART;
}

/*
 * Serve the stream again later, because unlocking a pipe causes no wakeup. Returns false if the pipe has
 * been locked for too long.
 */
static bool retry_later(struct stream *s)
{
	if (hrtimer_is_queued(&s->retry))
		return true;
	if (s->retries == RETRIES_MAX)
		return false;
	hrtimer_start(&s->retry, RETRY_NS << s->retries++, HRTIMER_MODE_REL);
	return true;
}

/*
 * Use `fd` as the stream's end. `kind` is the required enum end_kind, or -1 for any. Returns the actual
 * kind or -errno.
 */
static int attach_end(struct stream *s, int fd, int kind)
{
	struct file *file = fget(fd);
	int is = file ? end_kind_of(file, s->flags) : -EBADF;

	if (is >= 0 && kind >= 0 && is != kind)
		is = -EOPNOTSUPP;
	if (is >= 0) {
		watch_begin(&s->end, file, end_ready);
		s->state = SSI_CARRIER_FLOWS;
		end_ready(&s->end);
	}
	if (file)
		fput(file);
	return is;
}

static void drop_end(struct stream *s)
{
	watch_end(&s->end);
	hrtimer_cancel(&s->retry);
	s->retries = 0;
	spin_lock_irq(&s->carrier->due_lock);
	list_del_init(&s->due);
	spin_unlock_irq(&s->carrier->due_lock);
}

static void stream_halt(struct stream *s, enum ssi_carrier_state why)
{
	drop_end(s);
	s->state = why;
	list_move_tail(&s->queue, &s->carrier->halted);
	wake_up_interruptible_poll(&s->carrier->wait, EPOLLPRI);
}

/* ---- attach, query, suspend ---- */

static int ring_fill(struct ring *r, const struct ssi_carrier_flow *flow, bool flows)
{
	const u8 __user *from = u64_to_user_ptr(flow->data);
	struct span to;

	if (flow->reserved || flow->len > (flows ? SSI_CARRIER_WINDOW : 0))
		return -EINVAL;
	r->base = flow->base;
	if (!flows)
		return 0;
	r->data = kvmalloc(SSI_CARRIER_WINDOW, GFP_KERNEL_ACCOUNT);
	if (!r->data)
		return -ENOMEM;
	r->len = flow->len;
	to = ring_span(r, r->base, r->len);
	if (copy_from_user(to.part[0].iov_base, from, to.part[0].iov_len) ||
	    copy_from_user(to.part[1].iov_base, from + to.part[0].iov_len, to.part[1].iov_len))
		return -EFAULT;
	return 0;
}

static int ring_copy_out(const struct ring *r, u8 __user *to)
{
	struct span from = ring_span(r, r->base, r->len);

	if (r->len && (copy_to_user(to, from.part[0].iov_base, from.part[0].iov_len) ||
		       copy_to_user(to + from.part[0].iov_len, from.part[1].iov_base, from.part[1].iov_len)))
		return -EFAULT;
	return 0;
}

static void release(struct stream *s)
{
	kvfree(s->out.data);
	kvfree(s->in.data);
	kfree(s);
}

struct stream *stream_attach(struct carrier *c, const struct ssi_carrier_stream *arg)
{
	struct stream *s;
	int err;

	if (!arg->flags || arg->flags & ~(SSI_CARRIER_READS | SSI_CARRIER_WRITES) ||
	    arg->out.mark - arg->out.base > arg->out.len || arg->in.mark > arg->in.base)
		return ERR_PTR(-EINVAL);
	if (stream_find(c, arg->number))
		return ERR_PTR(-EEXIST);
	if (c->n_streams == SSI_CARRIER_STREAMS)
		return ERR_PTR(-ENOSPC);
	s = kzalloc(sizeof(*s), GFP_KERNEL_ACCOUNT);
	if (!s)
		return ERR_PTR(-ENOMEM);
	INIT_LIST_HEAD(&s->due);
	INIT_LIST_HEAD(&s->queue);
	ssi_hrtimer_setup(&s->retry, retry_expired, HRTIMER_MODE_REL);
	s->carrier = c;
	s->number = arg->number;
	s->flags = arg->flags;
	s->sent = arg->out.mark;
	s->told = arg->in.mark;
	err = ring_fill(&s->out, &arg->out, s->flags & SSI_CARRIER_READS);
	err = err ?: ring_fill(&s->in, &arg->in, s->flags & SSI_CARRIER_WRITES);
	err = err ?: attach_end(s, arg->end, -1);
	if (err < 0) {
		release(s);
		return ERR_PTR(err);
	}
	s->kind = err;
	hash_add(c->streams, &s->by_number, s->number);
	WRITE_ONCE(c->n_streams, c->n_streams + 1);
	return s;
}

struct stream *stream_find(struct carrier *c, u64 number)
{
	struct stream *s;

	lockdep_assert_held(&c->lock);
	hash_for_each_possible(c->streams, s, by_number, number) if (s->number == number) return s;
	return NULL;
}

void stream_free(struct stream *s)
{
	lockdep_assert_held(&s->carrier->lock);
	drop_end(s);
	list_del(&s->queue);
	hash_del(&s->by_number);
	WRITE_ONCE(s->carrier->n_streams, s->carrier->n_streams - 1);
	release(s);
}

void stream_query(const struct stream *s, struct ssi_carrier_stream *arg)
{
	arg->number = s->number;
	arg->flags = s->flags;
	arg->state = s->state;
	arg->out.base = s->out.base;
	arg->out.len = s->out.len;
	arg->out.mark = s->sent;
	arg->in.base = s->in.base;
	arg->in.len = s->in.len;
	arg->in.mark = s->told;
}

int stream_copy_out(const struct stream *s, const struct ssi_carrier_stream *arg)
{
	return ring_copy_out(&s->out, u64_to_user_ptr(arg->out.data))
		       ?: ring_copy_out(&s->in, u64_to_user_ptr(arg->in.data));
}

void stream_suspend(struct stream *s, u64 handle)
{
	drop_end(s);
	s->state = SSI_CARRIER_SUSPENDED;
	s->handle = handle;
}

int stream_wake(struct stream *s, const struct ssi_carrier_handle *arg)
{
	if (s->state != SSI_CARRIER_SUSPENDED || s->handle != arg->handle)
		return -ESTALE;
	return min(attach_end(s, arg->end, s->kind), 0);
}

/* ---- receiving: from the connection to the local end ---- */

static bool receive_data(struct stream *s, const void *payload, size_t len)
{
	if (!s->in.data || len > ring_room(&s->in))
		return false;
	ring_add(&s->in, payload, len);
	return true;
}

static bool receive_ack(struct stream *s, const void *payload, size_t len)
{
	u64 upto;

	if (!s->out.data || len != sizeof(__be64))
		return false;
	upto = get_unaligned_be64(payload);
	if (upto < s->out.base || upto > s->sent)
		return false;
	ring_drop(&s->out, upto - s->out.base);
	return true;
}

bool stream_take(struct stream *s, u8 kind, const void *payload, size_t len)
{
	if (has_halted(s))
		return false;
	if (!(kind == SSI_CARRIER_DATA ? receive_data(s, payload, len)
				       : kind == SSI_CARRIER_TAKEN && receive_ack(s, payload, len))) {
		stream_halt(s, SSI_CARRIER_HALT_FRAME);
		return false;
	}
	if (s->state == SSI_CARRIER_FLOWS)
		make_due(s);
	return true;
}

/*
 * Return how many bytes of `in` one call can write to the end. For messages this is one complete message
 * with its header, or 0.
 */
static u32 writable(const struct stream *s)
{
	__be32 head;

	if (s->kind != END_MESSAGES)
		return s->in.len;
	if (s->in.len < MESSAGE_HEAD)
		return 0;
	ring_read(&s->in, s->in.base, &head, sizeof(head));
	return be32_to_cpu(head) <= s->in.len - MESSAGE_HEAD ? MESSAGE_HEAD + be32_to_cpu(head) : 0;
}

static void run_filters(const struct stream *s, enum filter_way way, const struct ring *r, u64 first, u32 len)
{
	struct span bytes = ring_span(r, first, len);

	filters_observe(&s->carrier->owner, s->number, way, first, &bytes);
}

/* Returns 0, even if the end is full, or -errno. */
static int write_end(struct stream *s)
{
	u32 head = s->kind == END_MESSAGES ? MESSAGE_HEAD : 0, len;

	while ((len = writable(s))) {
		struct span from = ring_span(&s->in, s->in.base + head, len - head);
		ssize_t n = end_write(s->end.file, &from, pid_nr(s->carrier->owner.pid));

		if (n < 0)
			return n == -EAGAIN ? 0 : n;
		run_filters(s, FILTER_IN, &s->in, s->in.base, head + n);
		ring_drop(&s->in, head + n);
		if (head + n < len)
			break;
	}
	return 0;
}

/* ---- sending: from the local end to the connection ---- */

/*
 * This function and the next return 0, -ENOBUFS if the window has no space for the pending data, or another
 * -errno.
 */
static int read_bytes(struct stream *s)
{
	struct span to = ring_span(&s->out, ring_next(&s->out), min_t(u32, ring_room(&s->out), READ_MAX));
	ssize_t n = to.len ? end_read(s->end.file, &to) : -ENOBUFS;

	if (n <= 0)
		return n == -EAGAIN ? 0 : n ?: -ENODATA;
	run_filters(s, FILTER_OUT, &s->out, ring_next(&s->out), n);
	s->out.len += n;
	return 0;
}

static int read_messages(struct stream *s)
{
	int i;

	for (i = 0; i < MESSAGES_PER_RUN; i++) {
		ssize_t len = end_next_message(s->end.file);
		u64 first = ring_next(&s->out);
		struct span to;
		__be32 head;

		if (len < 0) /* readable without a message means EOF */
			return i ? 0 : -ENODATA;
		if (len > MESSAGE_MAX)
			return -EMSGSIZE;
		if (MESSAGE_HEAD + len > ring_room(&s->out))
			return -ENOBUFS;
		to = ring_span(&s->out, first + MESSAGE_HEAD, len);
		len = end_read(s->end.file, &to);
		if (len < 0)
			return len;
		head = cpu_to_be32(len);
		ring_add(&s->out, &head, sizeof(head));
		s->out.len += len;
		run_filters(s, FILTER_OUT, &s->out, first, MESSAGE_HEAD + len);
	}
	return 0;
}

/*
 * Return true if a TAKEN frame must be sent now. It is normally delayed, because a separate one would
 * double the packets of a request and reply. However, the rest of a partial message may be waiting for it.
 */
static bool must_ack(const struct stream *s)
{
	u64 untold = s->in.base - s->told;

	return untold >= SSI_CARRIER_TELL || (untold && s->in.len && !writable(s));
}

void stream_serve(struct stream *s)
{
	__poll_t ready = watch_poll(&s->end), wanted = END_EXCEPTIONS;
	int err = ready & END_EXCEPTIONS ? -EPIPE : write_end(s);

	lockdep_assert_held(&s->carrier->lock);
	if (!err && s->out.data && ready & EPOLLIN)
		err = s->kind == END_MESSAGES ? read_messages(s) : read_bytes(s);
	if (err == -EBUSY ? !retry_later(s) : err && err != -ENOBUFS) {
		stream_halt(s, err == -EXDEV ? SSI_CARRIER_HALT_CONTROL : SSI_CARRIER_HALT_END);
		return;
	}
	if (list_empty(&s->queue) && (s->sent != ring_next(&s->out) || must_ack(s)))
		list_add_tail(&s->queue, &s->carrier->speaking);
	if (err == -EBUSY) /* the pipe looks ready, so watching it would spin */
		return;
	s->retries = 0;
	if (s->out.data && !err) /* if the window is full, the next TAKEN reschedules the stream */
		wanted |= EPOLLIN;
	if (writable(s))
		wanted |= EPOLLOUT;
	watch_for(&s->end, wanted);
}

/* Write a frame header and return the address of the payload. */
static u8 *put_head(const struct stream *s, u8 *to, u8 kind, size_t len)
{
	struct ssi_carrier_frame *head = (struct ssi_carrier_frame *)to;

	head->len = cpu_to_be32(sizeof(*head) - sizeof(head->len) + len);
	head->kind = kind;
	head->number = cpu_to_be64(s->number);
	return to + sizeof(*head);
}

size_t stream_build_frames(struct stream *s, u8 *to, size_t room)
{
	size_t len = min_t(u64, ring_next(&s->out) - s->sent, SSI_CARRIER_PAYLOAD);
	u8 *at = to;

	if (s->told != s->in.base) {
		s->told = s->in.base;
		at = put_head(s, at, SSI_CARRIER_TAKEN, sizeof(__be64));
		put_unaligned_be64(s->told, at);
		at += sizeof(__be64);
	}
	if (len) {
		len = min_t(size_t, len, room - (at - to) - sizeof(struct ssi_carrier_frame));
		at = put_head(s, at, SSI_CARRIER_DATA, len);
		ring_read(&s->out, s->sent, at, len);
		s->sent += len;
		at += len;
	}
	if (s->sent == ring_next(&s->out))
		list_del_init(&s->queue);
	else
		list_move_tail(&s->queue, &s->carrier->speaking);
	return at - to;
}
