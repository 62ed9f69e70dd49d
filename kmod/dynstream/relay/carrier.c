// SPDX-License-Identifier: GPL-2.0
/* A carrier's I/O loop: multiplex the frames of the streams and of the holder over one kTLS connection. */
#include <linux/bvec.h>
#include <linux/file.h>
#include <linux/highmem.h>
#include <linux/seq_file.h>
#include <linux/slab.h>
#include <linux/vmalloc.h>
#include <net/tcp.h>
#include <net/tls.h>

#include "carrier.h"
#include "carrier_stream.h"

#define FRAME_HEAD sizeof(struct ssi_carrier_frame)
#define TX_SIZE	   (80 << 10) /* five full TLS records, which the largest frame needs */
#define RX_SIZE	   (128 << 10)
#define QUEUE_SIZE (512 << 10) /* memory limit of a frame queue */

struct queued_frame {
	struct list_head entry;
	size_t len;
	u8 data[] __counted_by(len);
};

static struct workqueue_struct *carrier_wq;
static LIST_HEAD(carriers);
static DEFINE_MUTEX(carriers_lock);

/* ---- frames ---- */

/* Return the total length of the frame whose header is at `data`, or 0 if the header is invalid. */
static size_t frame_len(const void *data)
{
	const struct ssi_carrier_frame *head = data;
	u64 len = sizeof(head->len) + (u64)be32_to_cpu(head->len);

	return len >= FRAME_HEAD && len <= SSI_CARRIER_FRAME_MAX ? len : 0;
}

static u64 frame_number(const void *data)
{
	return be64_to_cpu(((const struct ssi_carrier_frame *)data)->number);
}

static bool offer_frame(struct stream *s, const u8 *data, size_t len)
{
	u8 kind = ((const struct ssi_carrier_frame *)data)->kind;

	return kind & SSI_CARRIER_OF_STREAM && stream_take(s, kind, data + FRAME_HEAD, len - FRAME_HEAD);
}

static struct queued_frame *frame_alloc(size_t len)
{
	struct queued_frame *f = kvmalloc(struct_size(f, data, len), GFP_KERNEL_ACCOUNT);

	if (f)
		f->len = len;
	return f;
}

static struct queued_frame *queue_first(const struct frame_queue *q)
{
	return list_empty(&q->frames) ? NULL : list_first_entry(&q->frames, struct queued_frame, entry);
}

static bool queue_has_room(const struct frame_queue *q)
{
	return q->size < QUEUE_SIZE;
}

static void queue_add(struct frame_queue *q, struct queued_frame *f)
{
	list_add_tail(&f->entry, &q->frames);
	q->count++;
	q->size += struct_size(f, data, f->len);
}

static void queue_drop(struct frame_queue *q, struct queued_frame *f)
{
	list_del(&f->entry);
	q->count--;
	q->size -= struct_size(f, data, f->len);
	kvfree(f);
}

static void queue_purge(struct frame_queue *q)
{
	struct queued_frame *f;

	while ((f = queue_first(q)))
		queue_drop(q, f);
}

/* ---- buffers ---- */

static bool buffer_alloc(struct wire_buffer *b, size_t size)
{
	size_t i;

	b->size = PAGE_ALIGN(size);
	b->data = __vmalloc(b->size, GFP_KERNEL_ACCOUNT);
	b->pages = kcalloc(b->size / PAGE_SIZE, sizeof(*b->pages), GFP_KERNEL_ACCOUNT);
	if (!b->data || !b->pages)
		return false;
	for (i = 0; i < b->size / PAGE_SIZE; i++)
		bvec_set_page(&b->pages[i], vmalloc_to_page(b->data + i * PAGE_SIZE), PAGE_SIZE, 0);
	return true;
}

static void buffer_free(struct wire_buffer *b)
{
	vfree(b->data);
	kfree(b->pages);
}

static void buffer_iter(const struct wire_buffer *b, struct iov_iter *iter, unsigned int direction,
			size_t from, size_t to)
{
	flush_kernel_vmap_range(b->data, b->size);
	iov_iter_bvec(iter, direction, b->pages, b->size / PAGE_SIZE, to);
	iov_iter_advance(iter, from);
}

/* ---- work item ---- */

static int queue_for_holder(struct carrier *c, const u8 *data, size_t len)
{
	struct queued_frame *f = frame_alloc(len);

	if (!f)
		return -ENOMEM;
	memcpy(f->data, data, len);
	queue_add(&c->up, f);
	wake_up_interruptible_poll(&c->wait, EPOLLIN | EPOLLRDNORM);
	return 0;
}

/* Dispatch each complete frame in `rx` to its stream or to the holder. */
static int dispatch_frames(struct carrier *c)
{
	struct wire_buffer *rx = &c->rx;

	while (rx->len - rx->at >= FRAME_HEAD) {
		const u8 *data = rx->data + rx->at;
		size_t len = frame_len(data);
		struct stream *s;

		if (!len)
			return -EPROTO;
		if (len > rx->len - rx->at)
			break;
		s = stream_find(c, frame_number(data));
		if (!(s && offer_frame(s, data, len)) && queue_for_holder(c, data, len))
			return -ENOMEM;
		rx->at += len;
	}
	rx->len -= rx->at;
	memmove(rx->data, rx->data + rx->at, rx->len);
	rx->at = 0;
	return 0;
}

static int read_wire(struct carrier *c)
{
	struct msghdr msg = {};
	int n;

	if (c->at_end || !queue_has_room(&c->up) || !(watch_poll(&c->wire) & (EPOLLIN | EPOLLERR | EPOLLHUP)))
		return 0;
	buffer_iter(&c->rx, &msg.msg_iter, ITER_DEST, c->rx.len, c->rx.size);
	n = sock_recvmsg(sock_from_file(c->wire.file), &msg, MSG_DONTWAIT);
	if (!n) {
		c->at_end = true;
		wake_up_interruptible_poll(&c->wait, EPOLLIN | EPOLLRDNORM);
	}
	if (n <= 0)
		return n == -EAGAIN ? 0 : n;
	invalidate_kernel_vmap_range(c->rx.data + c->rx.len, n);
	WRITE_ONCE(c->received, c->received + n);
	c->rx.len += n;
	return dispatch_frames(c);
}

/* Serve each ready stream once. A stream that becomes ready again is served in the next run. */
static void serve_streams(struct carrier *c)
{
	struct stream *s;
	LIST_HEAD(due);

	spin_lock_irq(&c->due_lock);
	list_splice_init(&c->due, &due);
	while ((s = list_first_entry_or_null(&due, struct stream, due))) {
		list_del_init(&s->due);
		spin_unlock_irq(&c->due_lock);
		stream_serve(s);
		cond_resched();
		spin_lock_irq(&c->due_lock);
	}
	spin_unlock_irq(&c->due_lock);
}

static void add_holder_frames(struct carrier *c)
{
	struct wire_buffer *tx = &c->tx;
	struct queued_frame *f;

	while ((f = queue_first(&c->down)) && f->len <= TX_SIZE - tx->len) {
		memcpy(tx->data + tx->len, f->data, f->len);
		tx->len += f->len;
		queue_drop(&c->down, f);
		c->older_frames -= !!c->older_frames;
	}
	if (tx->len && queue_has_room(&c->down))
		wake_up_interruptible_poll(&c->wait, EPOLLOUT | EPOLLWRNORM);
}

/* The holder's frames may contain older data of a stream that was attached later. */
static void add_stream_frames(struct carrier *c)
{
	struct wire_buffer *tx = &c->tx;

	while (!c->older_frames && !list_empty(&c->speaking) && TX_SIZE - tx->len >= STREAM_TX_MIN)
		tx->len += stream_build_frames(list_first_entry(&c->speaking, struct stream, queue),
					       tx->data + tx->len, TX_SIZE - tx->len);
}

static void fill_tx(struct carrier *c)
{
	c->tx.at = c->tx.len = 0;
	if (c->streams_go_first)
		add_stream_frames(c);
	add_holder_frames(c);
	add_stream_frames(c);
	c->streams_go_first = !c->streams_go_first;
}

static bool has_unsent(const struct carrier *c)
{
	return c->tx.at < c->tx.len || queue_first(&c->down) || !list_empty(&c->speaking);
}

static int write_wire(struct carrier *c)
{
	struct msghdr msg = {.msg_flags = MSG_DONTWAIT | MSG_NOSIGNAL};
	int n;

	if (c->tx.at == c->tx.len)
		fill_tx(c);
	if (!c->tx.len)
		return 0;
	buffer_iter(&c->tx, &msg.msg_iter, ITER_SOURCE, c->tx.at, c->tx.len);
	n = sock_sendmsg(sock_from_file(c->wire.file), &msg);
	if (n < 0)
		return n == -EAGAIN ? 0 : n;
	WRITE_ONCE(c->sent, c->sent + n);
	c->tx.at += n;
	return 0;
}

static void release_wire(struct carrier *c, enum carrier_state state)
{
	watch_end(&c->wire);
	c->state = state;
	wake_up_interruptible_all(&c->wait);
}

static void carrier_work(struct work_struct *work)
{
	struct carrier *c = container_of(work, struct carrier, work);
	__poll_t wanted = 0;
	int err;

	guard(mutex)(&c->lock);
	if (c->state != CARRIER_RUNS)
		return;
	err = read_wire(c);
	if (!err) {
		serve_streams(c);
		err = write_wire(c);
	}
	if (err) {
		c->error = c->at_end ? 0 : err;
		release_wire(c, CARRIER_BROKEN);
		return;
	}
	if (queue_has_room(&c->up) && !c->at_end)
		wanted |= EPOLLIN | EPOLLERR | EPOLLHUP;
	if (has_unsent(c))
		wanted |= EPOLLOUT | EPOLLERR | EPOLLHUP;
	watch_for(&c->wire, wanted);
}

void carrier_kick(struct carrier *c)
{
	queue_work(carrier_wq, &c->work);
}

static void wire_ready(struct watch *w)
{
	carrier_kick(container_of(w, struct carrier, wire));
}

/* ---- calls from the holder ---- */

int carrier_attach(struct carrier *c, const struct ssi_carrier_stream *arg)
{
	struct queued_frame *f, *next;
	struct stream *s;

	lockdep_assert_held(&c->lock);
	if (c->state != CARRIER_RUNS)
		return -EPIPE;
	s = stream_attach(c, arg); /* schedules the work item, which also notices the space freed in `up` */
	if (IS_ERR(s))
		return PTR_ERR(s);
	c->older_frames = c->down.count;
	list_for_each_entry_safe(f, next, &c->up.frames, entry) if (frame_number(f->data) == s->number &&
								    offer_frame(s, f->data, f->len))
		queue_drop(&c->up, f);
	return 0;
}

int carrier_stop(struct carrier *c)
{
	lockdep_assert_held(&c->lock);
	if (c->state != CARRIER_RUNS)
		return -EPIPE;
	if (c->n_streams)
		return -EBUSY;
	if (has_unsent(c))
		return -EAGAIN;
	if (c->rx.len && queue_for_holder(c, c->rx.data, c->rx.len))
		return -ENOMEM;
	release_wire(c, CARRIER_STOPPED);
	return 0;
}

/* Queue one frame from user space. Returns its length or -errno. */
static ssize_t send_frame(struct carrier *c, const u8 __user *from, size_t most)
{
	struct ssi_carrier_frame head;
	struct queued_frame *f;
	size_t len;

	if (!queue_has_room(&c->down))
		return -EAGAIN;
	if (most < FRAME_HEAD)
		return -EINVAL;
	if (copy_from_user(&head, from, FRAME_HEAD))
		return -EFAULT;
	len = frame_len(&head);
	if (!len || len > most)
		return -EINVAL;
	f = frame_alloc(len);
	if (!f)
		return -ENOMEM;
	memcpy(f->data, &head, FRAME_HEAD);
	if (copy_from_user(f->data + FRAME_HEAD, from + FRAME_HEAD, len - FRAME_HEAD)) {
		kvfree(f);
		return -EFAULT;
	}
	queue_add(&c->down, f);
	return len;
}

ssize_t carrier_send(struct carrier *c, const u8 __user *from, size_t len)
{
	size_t done = 0;
	ssize_t n = 0;

	lockdep_assert_held(&c->lock);
	if (c->state != CARRIER_RUNS)
		return -EPIPE;
	while (done < len && (n = send_frame(c, from + done, len - done)) > 0)
		done += n;
	if (!done)
		return n;
	carrier_kick(c);
	return done;
}

ssize_t carrier_receive(struct carrier *c, u8 __user *to, size_t len)
{
	bool was_full = !queue_has_room(&c->up);
	struct queued_frame *f = queue_first(&c->up);
	size_t done = 0;

	lockdep_assert_held(&c->lock);
	if (!f)
		return c->state == CARRIER_RUNS && !c->at_end ? -EAGAIN : c->error;
	if (f->len > len)
		return -EMSGSIZE;
	for (; f && f->len <= len - done; f = queue_first(&c->up)) {
		if (copy_to_user(to + done, f->data, f->len))
			break;
		done += f->len;
		queue_drop(&c->up, f);
	}
	if (was_full)
		carrier_kick(c);
	return done ?: -EFAULT;
}

__poll_t carrier_events(const struct carrier *c)
{
	__poll_t events = list_empty(&c->halted) ? 0 : EPOLLPRI;

	lockdep_assert_held(&c->lock);
	if (c->state != CARRIER_RUNS)
		return events | EPOLLIN | EPOLLRDNORM | EPOLLHUP;
	if (queue_first(&c->up) || c->at_end)
		events |= EPOLLIN | EPOLLRDNORM;
	if (queue_has_room(&c->down))
		events |= EPOLLOUT | EPOLLWRNORM;
	return events;
}

/* ---- creation and destruction ---- */

/* Check that the socket has kTLS in both directions. One check suffices, because kTLS cannot be disabled. */
static int check_wire(struct file *file)
{
	struct socket *sock = sock_from_file(file);
	const struct tcp_ulp_ops *ulp;
	bool encrypted;

	if (!sock)
		return -ENOTSOCK;
	if (!sk_is_tcp(sock->sk))
		return -ENOKEY;
	lock_sock(sock->sk);
	ulp = inet_csk(sock->sk)->icsk_ulp_ops;
	encrypted = ulp && !strcmp(ulp->name, "tls") && tls_get_ctx(sock->sk)->tx_conf != TLS_BASE &&
		    tls_get_ctx(sock->sk)->rx_conf != TLS_BASE;
	release_sock(sock->sk);
	return encrypted ? 0 : -ENOKEY;
}

static void carrier_free(struct carrier *c)
{
	queue_purge(&c->up);
	queue_purge(&c->down);
	buffer_free(&c->rx);
	buffer_free(&c->tx);
	mutex_destroy(&c->lock);
	kfree(c);
}

static struct carrier *carrier_alloc(void)
{
	struct carrier *c = kzalloc(sizeof(*c), GFP_KERNEL_ACCOUNT);

	if (!c)
		return NULL;
	INIT_WORK(&c->work, carrier_work);
	init_waitqueue_head(&c->wait);
	spin_lock_init(&c->due_lock);
	mutex_init(&c->lock);
	INIT_LIST_HEAD(&c->due);
	INIT_LIST_HEAD(&c->up.frames);
	INIT_LIST_HEAD(&c->down.frames);
	INIT_LIST_HEAD(&c->speaking);
	INIT_LIST_HEAD(&c->halted);
	if (buffer_alloc(&c->rx, RX_SIZE) && buffer_alloc(&c->tx, TX_SIZE))
		return c;
	carrier_free(c);
	return NULL;
}

static int copy_partial_frame(struct carrier *c, const struct ssi_carrier_create *arg)
{
	if (arg->begun_len > SSI_CARRIER_FRAME_MAX)
		return -EINVAL;
	if (copy_from_user(c->rx.data, u64_to_user_ptr(arg->begun), arg->begun_len))
		return -EFAULT;
	c->rx.len = arg->begun_len;
	return c->rx.len >= FRAME_HEAD && frame_len(c->rx.data) <= c->rx.len ? -EINVAL : 0;
}

static struct carrier *carrier_create_on_socket(struct file *wire, const struct ssi_carrier_create *arg)
{
	struct carrier *c;
	int err = check_wire(wire);

	if (err)
		return ERR_PTR(err);
	c = carrier_alloc();
	if (!c)
		return ERR_PTR(-ENOMEM);
	err = copy_partial_frame(c, arg) ?: owner_init(&c->owner, arg->name);
	if (err) {
		carrier_free(c);
		return ERR_PTR(err);
	}
	watch_begin(&c->wire, wire, wire_ready);
	scoped_guard(mutex, &carriers_lock) list_add_tail(&c->entry, &carriers);
	carrier_kick(c);
	return c;
}

struct carrier *carrier_create(const struct ssi_carrier_create *arg)
{
	struct carrier *c;
	struct file *wire;

	if (arg->version != SSI_CARRIER_VERSION)
		return ERR_PTR(-EPROTONOSUPPORT);
	if (arg->reserved)
		return ERR_PTR(-EINVAL);
	wire = fget(arg->wire);
	if (!wire)
		return ERR_PTR(-EBADF);
	c = carrier_create_on_socket(wire, arg);
	fput(wire);
	return c;
}

void carrier_destroy(struct carrier *c)
{
	struct hlist_node *next;
	struct stream *s;
	int bucket;

	scoped_guard(mutex, &carriers_lock) list_del(&c->entry);
	scoped_guard(mutex, &c->lock)
	{
		release_wire(c, CARRIER_STOPPED);
		hash_for_each_safe(c->streams, bucket, next, s, by_number) stream_free(s);
	}
	cancel_work_sync(&c->work); /* no watch is left that could requeue the work */
	owner_release(&c->owner);
	carrier_free(c);
}

void carriers_show(struct seq_file *seq, const struct net *net)
{
	struct carrier *c;

	guard(mutex)(&carriers_lock);
	list_for_each_entry(c, &carriers, entry)
	{
		if (!net_eq(c->owner.net, net))
			continue;
		owner_show(seq, "carrier", &c->owner);
		seq_printf(seq, " streams=%u sent=%llu received=%llu\n", READ_ONCE(c->n_streams),
			   READ_ONCE(c->sent), READ_ONCE(c->received));
	}
}

int __init carriers_init(void)
{
	/* Use an unbound workqueue, so that a program and the encryption of its data can run in parallel. */
	carrier_wq = alloc_workqueue("ssi_carrier", WQ_UNBOUND | WQ_SYSFS, 0);
	return carrier_wq ? 0 : -ENOMEM;
}

void carriers_exit(void)
{
	destroy_workqueue(carrier_wq);
}
