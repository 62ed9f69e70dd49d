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

#define PORTION	     SZ_64K
#define LARGE_FROM   SZ_16K /* bytes that are worth a large buffer, and are copied before any lock is taken */
#define BUFFER_MOST  SZ_512K /* that the peer's grows to here: more would only leave the processor's cache */
#define PATIENCE     2L	     /* jiffies that a writer waits for room before its data is queued */
#define ROW	     4	     /* unanswered writes from which on more are expected */
#define WORTH_WAKING SZ_32K

/* A part of a message on its way. */
struct portion {
	struct iov_iter *from;
	u32 len;
	u32 copied; /* into `buffers` */
	struct sk_buff_head buffers;
};

/* What has come of an attempt: an enum ssi_dynstream_way, or one of these. */
enum {
	ACKS_SENT = SSI_DYNSTREAM_WAYS, /* TCP has been hurried: it may be quiet now */
	ROOM_SOON,			/* FULL, until the reader has read */
};

/* ---- buffers ---------------------------------------------------------------------------------- */
/* To the end of the buffer, which has the room; or `from` is as it was. */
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

/* The reader reads meanwhile. */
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

static void take_back(struct portion *po)
{
	struct sk_buff *skb;

	iov_iter_revert(po->from, po->copied);
	po->copied = 0;
	local_bh_disable();
	while ((skb = __skb_dequeue(&po->buffers)))
		spare_give(skb);
	local_bh_enable();
}

/* Of the buffers that so many bytes are put into. */
static u32 truesize_of(u32 len)
{
	u32 size = 0;

	for (; len >= LARGE_FROM; len -= min_t(u32, len, SPARE_ROOM(SPARE_LARGE)))
		size += SPARE_TRUESIZE(SPARE_LARGE);
	return size + DIV_ROUND_UP(len, (u32)SPARE_ROOM(SPARE_SMALL)) * SPARE_TRUESIZE(SPARE_SMALL);
}

/* ---- room ----------------------------------------------------------------------------------------- */
/* Memory decides, not the window: that is a promise about segments. */
static bool has_room(const struct sock *peer, u32 truesize)
{
	return atomic_read(&peer->sk_rmem_alloc) + truesize <= READ_ONCE(peer->sk_rcvbuf);
}

/* As TCP tunes the buffer of a reader that takes much. */
static bool grow(struct sock *sk)
{
	const struct net *net = sock_net(sk);
	const int size = min3(2 * sk->sk_rcvbuf, BUFFER_MOST, READ_ONCE(net->ipv4.sysctl_tcp_rmem[2]));
	struct tcp_sock *tp = tcp_sk(sk);
	const u64 read = tp->bytes_received - (tp->rcv_nxt - tp->copied_seq);

	if (sk->sk_rcvbuf >= BUFFER_MOST || size <= sk->sk_rcvbuf || read < sk->sk_rcvbuf ||
	    sk->sk_userlocks & SOCK_RCVBUF_LOCK || !READ_ONCE(net->ipv4.sysctl_tcp_moderate_rcvbuf) ||
	    tcp_under_memory_pressure(sk))
		return false;
	WRITE_ONCE(sk->sk_rcvbuf, size);
	WRITE_ONCE(tp->window_clamp, tcp_win_from_space(sk, size));
	tp->rcv_ssthresh = tp->window_clamp;
	return true;
}

/* The reader tells when a quarter is left to be read: for more than the rest one would wait in vain. */
static noinline int without_room(struct sock *peer, u32 truesize)
{
	if (grow(peer) && has_room(peer, truesize))
		return SSI_DYNSTREAM_SHORT;
	return truesize <= peer->sk_rcvbuf / 4 * 3 ? ROOM_SOON : SSI_DYNSTREAM_FULL;
}

/* ---- both ends, as if a segment and its acknowledgement had travelled ------------------------------- */
static void enqueue(struct sock *sk, struct sk_buff_head *buffers)
{
	u32 seq = tcp_sk(sk)->rcv_nxt;
	struct sk_buff *skb;

	while ((skb = __skb_dequeue(buffers))) {
		TCP_SKB_CB(skb)->seq = seq;
		seq += skb->len;
		TCP_SKB_CB(skb)->end_seq = seq;
		TCP_SKB_CB(skb)->tcp_flags = TCPHDR_ACK;
		TCP_SKB_CB(skb)->has_rxtstamp = false; /* of a segment that TCP once joined to it */
		skb_set_owner_r(skb, sk);
		__skb_queue_tail(&sk->sk_receive_queue, skb);
	}
}

/*
 * While little waits to be read the window moves along; else it is what there is room for.  That may end before what was offered, for
 * buffers that are half empty take more than their bytes, and segments that find no room are dropped.  To take it back is safe here alone:
 * no data is on its way, the peer hears of it at once, and an acknowledgement that is on its way counts no more.
 */
static void received(struct sock *sk, u32 len)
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
	end_offer(sk, likely(end_has_little(sk) && has_room(sk, tp->rcv_wnd)) ? tp->rcv_wnd
									      : end_free_window(sk));
}

static void sent(struct sock *sk, u32 len)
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
	/* An answer: TCP holds acknowledgements back for the next one. */
	if (tcp_jiffies32 - inet_csk(sk)->icsk_ack.lrcvtime < inet_csk(sk)->icsk_ack.ato)
		inet_csk_inc_pingpong_cnt(sk);
}

/* ---- under the locks of both ------------------------------------------------------------------------- */
/* The last buffer of the queue, when all fits into it. */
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
		const int way = without_room(peer, guess);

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

/* Segments that have arrived count as on their way until they are acknowledged, and TCP takes its time for that. */
static noinline int hurry_acks(struct sock *sk, struct sock *peer)
{
	int way = SSI_DYNSTREAM_BUSY;

	if (!end_is_open(sk) || !end_is_open(peer) || !ends_are_level(sk, peer))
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

/* Memory that is not there is for TCP to fetch, or to complain of. */
static int pass_locked(struct sock *sk, struct sock *peer, struct portion *po)
{
	struct sk_buff *tail;
	int way;

	if (unlikely(!ends_are_quiet(sk, peer)))
		return hurry_acks(sk, peer);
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
	received(peer, po->len);
	sent(sk, po->len);
	ends_tell_window(peer, sk);
	ends_tell_window(sk, peer); /* a segment that tells of it may be on its way, and counts no more */
	return way;
}

/*
 * Nagle's rule in another form: the data is there at once, but the reader sleeps on for a moment while small writes follow each other.
 * On one processor it would else take the writer's place for each of them.
 */
static bool more_follows(struct pair *p)
{
	const struct tcp_sock *tp = tcp_sk(p->sk), *reader = tcp_sk(p->peer);
	const u32 heard = READ_ONCE(tp->rcv_nxt);

	if (p->heard != heard) {
		p->heard = heard;
		p->unanswered = 0;
	}
	if (p->unanswered < ROW) {
		p->unanswered++;
		return false;
	}
	return !(tp->nonagle & TCP_NAGLE_OFF) &&
	       READ_ONCE(reader->rcv_nxt) - READ_ONCE(reader->copied_seq) < WORTH_WAKING;
}

static bool has_enough(const struct sock *sk)
{
	const int least = READ_ONCE(sk->sk_rcvlowat);

	return likely(least == 1) || tcp_epollin_ready(sk, least);
}

/* The reader is woken when the locks are free, for it wants one at once. That of a bare socket needs none for it. */
static int pass(struct pair *p, struct portion *po)
{
	struct sock *sk = p->sk, *peer = p->peer;
	void (*wake)(struct sock *sk);
	bool enough;
	int way;

	ends_lock(sk, peer);
	way = pass_locked(sk, peer, po);
	enough = has_enough(peer);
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

/* ---- a call -------------------------------------------------------------------------------------------- */
/* A guess without the locks of the sockets, which saves copying what would not be taken. */
static bool looks_open(struct sock *sk, u32 len)
{
	const struct pair *p = recent_get(sk);
	const bool open = p->peer && data_race(ends_are_level(sk, p->peer)) &&
			  has_room(p->peer, truesize_of(len));

	recent_put();
	return open;
}

static int attempt(struct sock *sk, struct iov_iter *from, u32 len)
{
	struct portion po;
	int way = SSI_DYNSTREAM_CALL;

	po.from = from;
	po.len = len;
	po.copied = 0;
	__skb_queue_head_init(&po.buffers);
	if (len < LARGE_FROM || !looks_open(sk, len) || fill_large(&po)) {
		struct pair *p = recent_get(sk);

		way = p->peer ? pass(p, &po) : p->way;
		recent_put();
	}
	if (unlikely(!skb_queue_empty(&po.buffers)))
		take_back(&po);
	return way;
}

/*
 * A writer that may wait does so for a moment, until the reader has made room: in the queue of its own socket the data would be TCP's, and
 * so would all that follows.  It hears of room as TCP's writers do.
 */
static int attempt_when_room(struct sock *sk, struct iov_iter *from, u32 len)
{
	long patience = min(sock_sndtimeo(sk, false), PATIENCE);
	DEFINE_WAIT_FUNC(wait, woken_wake_function);
	int way = ROOM_SOON;

	recent_wake();
	add_wait_queue(sk_sleep(sk), &wait);
	for (;;) {
		set_bit(SOCK_NOSPACE, &sk->sk_socket->flags);
		smp_mb__after_atomic();
		way = attempt(sk, from, len);
		if (way != ROOM_SOON || !patience || signal_pending(current))
			break;
		patience = wait_woken(&wait, TASK_INTERRUPTIBLE, patience);
	}
	remove_wait_queue(sk_sleep(sk), &wait);
	return way;
}

static noinline enum ssi_dynstream_way attempt_again(struct sock *sk, struct msghdr *msg, u32 len, int way)
{
	if (way == ACKS_SENT)
		way = attempt(sk, &msg->msg_iter, len);
	if (way == ROOM_SOON && !(msg->msg_flags & MSG_DONTWAIT))
		way = attempt_when_room(sk, &msg->msg_iter, len);
	if (way == ACKS_SENT)
		return SSI_DYNSTREAM_BUSY;
	return way == ROOM_SOON ? SSI_DYNSTREAM_FULL : way;
}

size_t send_short(struct sock *sk, struct msghdr *msg)
{
	const size_t all = msg_data_left(msg);
	int way = SSI_DYNSTREAM_CALL;

	if (likely(all && !(msg->msg_flags & ~(MSG_DONTWAIT | MSG_NOSIGNAL)) && !msg->msg_controllen &&
		   user_backed_iter(&msg->msg_iter))) {
		do {
			const u32 len = min_t(size_t, msg_data_left(msg), PORTION);

			way = attempt(sk, &msg->msg_iter, len);
			if (unlikely(way >= SSI_DYNSTREAM_WAYS))
				way = attempt_again(sk, msg, len, way);
			if (unlikely(msg_data_left(msg)))
				cond_resched();
		} while (way == SSI_DYNSTREAM_SHORT && msg_data_left(msg));
	}
	groups_count(sock_net(sk), way);
	return all - msg_data_left(msg);
}
