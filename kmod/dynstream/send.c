// SPDX-License-Identifier: GPL-2.0
#include "send.h"

#include <linux/uaccess.h>
#include <linux/uio.h>

#include "../compat/tcp.h"
#include "ends.h"
#include "groups.h"
#include "recent.h"
#include "spares.h"
#include "spin.h"

#define PORTION		   SZ_64K
#define LARGE_FROM	   SZ_16K  /* from this size on, data is copied to large buffers before locking */
#define RCVBUF_MAX	   SZ_512K /* growth limit of the peer's rcvbuf; more would overflow the CPU cache */
#define SPACE_WAIT_JIFFIES 2L	   /* jiffies that a writer waits for space before falling back to TCP */
#define BURST_WRITES	   4	   /* after this many writes without a reply, more are expected */
#define WAKE_THRESHOLD	   SZ_32K

/* A chunk of a message that is being sent. */
struct portion {
	struct iov_iter *from;
	u32 len;
	u32 copied; /* bytes already copied into `buffers` */
	struct sk_buff_head buffers;
};

/* The result of a send attempt is an enum ssi_dynstream_way or one of these values. */
enum {
	ACKS_SENT = SSI_DYNSTREAM_WAYS, /* delayed ACKs were flushed, so a retry may succeed */
	ROOM_SOON,			/* the peer's buffer is full until the reader drains it */
};

/* ---- buffers ---- */
/* Append to the skb, which must have enough tailroom. On failure, `from` is left unchanged. */
static __always_inline bool copy_in(struct sk_buff *skb, struct iov_iter *from, u32 len)
{
	const size_t done = _copy_from_iter(skb_tail_pointer(skb), len, from);

	if (unlikely(done != len)) {
		iov_iter_revert(from, done);
		return false;
	}
	__skb_put(skb, len);
	return true;
}

static __always_inline bool fill(struct portion *po, struct sk_buff *skb)
{
	u32 len;

	if (!skb)
		return false;
	__skb_queue_tail(&po->buffers, skb);
	len = min_t(u32, po->len - po->copied, skb_tailroom(skb));
	if (!copy_in(skb, po->from, len))
		return false;
	po->copied += len;
	return true;
}

/* No locks are held during this copy, so the reader can run in parallel. */
static bool fill_large(struct portion *po)
{
	while (po->len - po->copied >= LARGE_FROM) {
		struct sk_buff *skb;

		local_bh_disable();
		skb = spare_take(SPARE_LARGE);
		local_bh_enable();
		if (!fill(po, skb ?: spare_make(SPARE_LARGE, GFP_KERNEL | __GFP_NORETRY)))
			return false;
	}
	return true;
}

static bool fill_small(struct portion *po)
{
	while (po->copied < po->len)
		if (!fill(po, spare_take(SPARE_SMALL) ?: spare_make(SPARE_SMALL, GFP_ATOMIC)))
			return false;
	return true;
}

static void undo_copy(struct portion *po)
{
	struct sk_buff *skb;

	iov_iter_revert(po->from, po->copied);
	po->copied = 0;
	local_bh_disable();
	while ((skb = __skb_dequeue(&po->buffers)))
		spare_give(skb);
	local_bh_enable();
}

/* Return the total truesize of the buffers needed for `len` bytes. */
static u32 truesize_of(u32 len)
{
	u32 size = 0;

	for (; len >= LARGE_FROM; len -= min_t(u32, len, SPARE_ROOM(SPARE_LARGE)))
		size += SPARE_TRUESIZE(SPARE_LARGE);
	return size + DIV_ROUND_UP(len, (u32)SPARE_ROOM(SPARE_SMALL)) * SPARE_TRUESIZE(SPARE_SMALL);
}

/* ---- receive buffer space ---- */
/* The limit is the receive buffer's memory. The advertised window applies only to real segments. */
static bool has_room(const struct sock *peer, u32 truesize)
{
	return atomic_read(&peer->sk_rmem_alloc) + truesize <= READ_ONCE(peer->sk_rcvbuf);
}

/* Grow the receive buffer of a busy reader, as TCP's autotuning would. */
static bool grow_rcvbuf(struct sock *sk)
{
	const struct net *net = sock_net(sk);
	const int size = min3(2 * sk->sk_rcvbuf, RCVBUF_MAX, READ_ONCE(net->ipv4.sysctl_tcp_rmem[2]));
	struct tcp_sock *tp = tcp_sk(sk);
	const u64 read = tp->bytes_received - (tp->rcv_nxt - tp->copied_seq);

	if (sk->sk_rcvbuf >= RCVBUF_MAX || size <= sk->sk_rcvbuf || read < sk->sk_rcvbuf ||
	    sk->sk_userlocks & SOCK_RCVBUF_LOCK || !READ_ONCE(net->ipv4.sysctl_tcp_moderate_rcvbuf) ||
	    tcp_under_memory_pressure(sk))
		return false;
	WRITE_ONCE(sk->sk_rcvbuf, size);
	WRITE_ONCE(tp->window_clamp, tcp_win_from_space(sk, size));
	tp->rcv_ssthresh = tp->window_clamp;
	return true;
}

/*
 * The reader wakes the writer when its buffer drains to a quarter, so waiting for more than three quarters
 * of the buffer would never succeed.
 */
static noinline int handle_full_buffer(struct sock *peer, u32 truesize)
{
	if (grow_rcvbuf(peer) && has_room(peer, truesize))
		return SSI_DYNSTREAM_SHORT;
	return truesize <= peer->sk_rcvbuf / 4 * 3 ? ROOM_SOON : SSI_DYNSTREAM_FULL;
}

/* ---- update both sockets as if a segment and its ACK had been exchanged ---- */
static void enqueue(struct sock *sk, struct sk_buff_head *buffers)
{
	u32 seq = tcp_sk(sk)->rcv_nxt;
	struct sk_buff *skb;

	while ((skb = __skb_dequeue(buffers))) {
		TCP_SKB_CB(skb)->seq = seq;
		seq += skb->len;
		TCP_SKB_CB(skb)->end_seq = seq;
		TCP_SKB_CB(skb)->tcp_flags = TCPHDR_ACK;
		/* may be stale from a segment that TCP coalesced into this skb */
		TCP_SKB_CB(skb)->has_rxtstamp = false;
		skb_set_owner_r(skb, sk);
		__skb_queue_tail(&sk->sk_receive_queue, skb);
	}
}

/*
 * Update the receiver. While little data is unread, the window slides at its current size. Otherwise it is
 * set to the free space. That may shrink the window, because partly filled buffers use more memory than
 * their payload, and segments that do not fit would be dropped. Shrinking is safe only here: no data is in
 * flight, the peer is updated immediately, and any ACK in flight is already obsolete.
 */
static void update_receiver(struct sock *sk, u32 len)
{
	struct inet_connection_sock *icsk = inet_csk(sk);
	struct tcp_sock *tp = tcp_sk(sk);

	tp->bytes_received += len;
	tp->segs_in++;
	tp->data_segs_in++;
	icsk->icsk_ack.lrcvtime = tcp_jiffies32;
	if (unlikely(!icsk->icsk_ack.ato))
		icsk->icsk_ack.ato = TCP_ATO_MIN;
	WRITE_ONCE(tp->rcv_nxt, tp->rcv_nxt + len);
	end_offer(sk, likely(end_rcvbuf_is_low(sk) && has_room(sk, tp->rcv_wnd)) ? tp->rcv_wnd
										 : end_free_window(sk));
}

static void update_sender(struct sock *sk, u32 len)
{
	struct tcp_sock *tp = tcp_sk(sk);
	const u32 end = tp->write_seq + len;

	WRITE_ONCE(tp->write_seq, end);
	WRITE_ONCE(tp->snd_nxt, end);
	WRITE_ONCE(tp->snd_una, end);
	tp->snd_up = tp->snd_sml = tp->pushed_seq = end;
	tp->bytes_sent += len;
	tp->bytes_acked += len;
	tp->segs_out++;
	tp->data_segs_out++;
	tp->delivered++;
	tp->lsndtime = tp->rcv_tstamp = tcp_jiffies32;
	/* This write is a reply, so count it towards pingpong mode, in which TCP delays ACKs. */
	if (tcp_jiffies32 - inet_csk(sk)->icsk_ack.lrcvtime < inet_csk(sk)->icsk_ack.ato)
		inet_csk_inc_pingpong_cnt(sk);
}

/* ---- called with both sockets locked ---- */
/* Return the last skb of the peer's receive queue if the whole chunk fits into it, else NULL. */
static struct sk_buff *open_tail(struct sock *peer, const struct portion *po)
{
	struct sk_buff *tail = skb_peek_tail(&peer->sk_receive_queue);

	return tail && !po->copied && is_spare(tail) && po->len <= skb_tailroom(tail) ? tail : NULL;
}

static int put_in_tail(struct sk_buff *tail, struct portion *po)
{
	if (!copy_in(tail, po->from, po->len))
		return SSI_DYNSTREAM_CALL;
	TCP_SKB_CB(tail)->end_seq += po->len;
	return SSI_DYNSTREAM_SHORT;
}

static int put_in_buffers(struct sock *peer, struct portion *po)
{
	const u32 guess = po->len <= SPARE_ROOM(SPARE_SMALL) ? SPARE_TRUESIZE(SPARE_SMALL)
							     : truesize_of(po->len);
	struct sk_buff *skb;
	u32 truesize = 0;

	if (unlikely(!has_room(peer, guess))) {
		const int way = handle_full_buffer(peer, guess);

		if (way != SSI_DYNSTREAM_SHORT)
			return way;
	}
	if (!fill_small(po))
		return SSI_DYNSTREAM_CALL;
	skb_queue_walk(&po->buffers, skb) truesize += skb->truesize;
	if (!__sk_rmem_schedule(peer, truesize, false))
		return SSI_DYNSTREAM_FULL;
	enqueue(peer, &po->buffers);
	return SSI_DYNSTREAM_SHORT;
}

/*
 * Flush delayed ACKs. Delivered segments count as in flight, and prevent the bypass, until they are
 * acknowledged.
 */
static noinline int flush_delayed_acks(struct sock *sk, struct sock *peer)
{
	int way = SSI_DYNSTREAM_BUSY;

	if (!end_is_open(sk) || !end_is_open(peer) || !ends_are_in_sync(sk, peer))
		return way;
	for (int i = 0; i < 2; i++) {
		if (inet_csk_ack_scheduled(sk)) {
			ssi_tcp_send_ack(sk);
			way = ACKS_SENT;
		}
		swap(sk, peer);
	}
	return way;
}

/*
 * Page faults are disabled during the copy. If user memory is not resident, TCP faults it in or reports the
 * error.
 */
static int deliver_locked(struct sock *sk, struct sock *peer, struct portion *po)
{
	struct sk_buff *tail;
	int way;

	if (unlikely(!ends_are_quiet(sk, peer)))
		return flush_delayed_acks(sk, peer);
	if (unlikely(!end_is_bare(sk) || !end_is_bare(peer)))
		return SSI_DYNSTREAM_SOCKET;
	if (unlikely(tcp_sk(sk)->nonagle & TCP_NAGLE_CORK))
		return SSI_DYNSTREAM_CALL;
	tail = open_tail(peer, po);
	pagefault_disable();
	way = tail ? put_in_tail(tail, po) : put_in_buffers(peer, po);
	pagefault_enable();
	if (way != SSI_DYNSTREAM_SHORT)
		return way;
	update_receiver(peer, po->len);
	update_sender(sk, po->len);
	ends_update_window(peer, sk);
	ends_update_window(sk, peer); /* a window update may be in flight and is now obsolete */
	return way;
}

/*
 * Return true if the reader's wakeup should be deferred. Similar to Nagle's algorithm, this batches a
 * series of small writes, although the data is queued immediately. On a shared CPU the reader would
 * otherwise preempt the writer after every write.
 */
static bool more_follows(struct pair *p)
{
	const struct tcp_sock *tp = tcp_sk(p->sk), *reader = tcp_sk(p->peer);
	const u32 heard = READ_ONCE(tp->rcv_nxt);

	if (p->heard != heard) {
		p->heard = heard;
		p->unanswered = 0;
	}
	if (p->unanswered < BURST_WRITES) {
		p->unanswered++;
		return false;
	}
	return !(tp->nonagle & TCP_NAGLE_OFF) &&
	       READ_ONCE(reader->rcv_nxt) - READ_ONCE(reader->copied_seq) < WAKE_THRESHOLD;
}

static bool reaches_rcvlowat(const struct sock *sk)
{
	const int least = READ_ONCE(sk->sk_rcvlowat);

	return likely(least == 1) || tcp_epollin_ready(sk, least);
}

/*
 * Wake the reader only after unlocking, because it needs its socket's lock immediately. The default
 * sk_data_ready does not require the lock.
 */
static int deliver_portion(struct pair *p, struct portion *po)
{
	struct sock *sk = p->sk, *peer = p->peer;
	void (*wake)(struct sock *sk);
	bool enough;
	int way;

	ends_lock(sk, peer);
	way = deliver_locked(sk, peer, po);
	enough = reaches_rcvlowat(peer);
	wake = READ_ONCE(peer->sk_data_ready);
	bh_unlock_sock(peer);
	bh_unlock_sock(sk);
	if (way != SSI_DYNSTREAM_SHORT)
		return way;
	if (more_follows(p))
		recent_wake_later(p, wake);
	else if (enough)
		wake(peer);
	if (p->spin_us)
		spin_expect(sk, p->spin_us);
	vip_ports_count(&p->ports, po->len);
	return way;
}

/* ---- sendmsg ---- */
/* Check without the socket locks whether the send is likely to succeed, to avoid a useless copy. */
static bool looks_open(struct sock *sk, u32 len)
{
	const struct pair *p = recent_get(sk);
	const bool open = p->peer && data_race(ends_are_in_sync(sk, p->peer)) &&
			  has_room(p->peer, truesize_of(len));

	recent_put();
	return open;
}

static int try_send(struct sock *sk, struct iov_iter *from, u32 len)
{
	struct portion po;
	int way = SSI_DYNSTREAM_CALL;

	po.from = from;
	po.len = len;
	po.copied = 0;
	__skb_queue_head_init(&po.buffers);
	if (len < LARGE_FROM || !looks_open(sk, len) || fill_large(&po)) {
		struct pair *p = recent_get(sk);

		way = p->peer ? deliver_portion(p, &po) : p->way;
		recent_put();
	}
	if (unlikely(!skb_queue_empty(&po.buffers)))
		undo_copy(&po);
	return way;
}

/*
 * Let a blocking writer wait briefly for the reader to free space. Data queued on the writer's own socket
 * would go through TCP, and so would all later data. The writer is woken through SOCK_NOSPACE, as in TCP.
 */
static int wait_and_send(struct sock *sk, struct iov_iter *from, u32 len)
{
	long patience = min(sock_sndtimeo(sk, false), SPACE_WAIT_JIFFIES);
	DEFINE_WAIT_FUNC(wait, woken_wake_function);
	int way = ROOM_SOON;

	recent_wake();
	add_wait_queue(sk_sleep(sk), &wait);
	for (;;) {
		ssi_set_nospace(sk);
		smp_mb__after_atomic();
		way = try_send(sk, from, len);
		if (way != ROOM_SOON || !patience || signal_pending(current))
			break;
		patience = wait_woken(&wait, TASK_INTERRUPTIBLE, patience);
	}
	remove_wait_queue(sk_sleep(sk), &wait);
	return way;
}

static noinline enum ssi_dynstream_way retry_send(struct sock *sk, struct msghdr *msg, u32 len, int way)
{
	if (way == ACKS_SENT)
		way = try_send(sk, &msg->msg_iter, len);
	if (way == ROOM_SOON && !(msg->msg_flags & MSG_DONTWAIT))
		way = wait_and_send(sk, &msg->msg_iter, len);
	if (way == ACKS_SENT)
		return SSI_DYNSTREAM_BUSY;
	return way == ROOM_SOON ? SSI_DYNSTREAM_FULL : way;
}

size_t bypass_send(struct sock *sk, struct msghdr *msg)
{
	const size_t all = msg_data_left(msg);
	int way = SSI_DYNSTREAM_CALL;

	if (likely(all && !(msg->msg_flags & ~(MSG_DONTWAIT | MSG_NOSIGNAL)) && !msg->msg_controllen &&
		   user_backed_iter(&msg->msg_iter))) {
		do {
			const u32 len = min_t(size_t, msg_data_left(msg), PORTION);

			way = try_send(sk, &msg->msg_iter, len);
			if (unlikely(way >= SSI_DYNSTREAM_WAYS))
				way = retry_send(sk, msg, len, way);
			if (unlikely(msg_data_left(msg)))
				cond_resched();
		} while (way == SSI_DYNSTREAM_SHORT && msg_data_left(msg));
	}
	groups_count(sock_net(sk), way);
	return all - msg_data_left(msg);
}
