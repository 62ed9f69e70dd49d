// SPDX-License-Identifier: GPL-2.0
#include "receive.h"

#include <linux/uaccess.h>
#include <linux/uio.h>

#include "../compat/tcp.h"
#include "ends.h"
#include "recent.h"
#include "spares.h"
#include "spin.h"

#define READ_MOST   SZ_512K /* bytes that are copied under a spinlock */
#define CHARGE_MOST SZ_256K /* that a socket keeps while it is busy: see pair_idle() */

/* ---- under the lock of the socket --------------------------------------------------------------- */
/* The next `len` bytes, which are there, stay in the queue; or `to` is as it was. */
static bool copy_out(struct sock *sk, struct iov_iter *to, u32 len)
{
	u32 seq = tcp_sk(sk)->copied_seq, done = 0;
	struct sk_buff *skb;

	skb_queue_walk(&sk->sk_receive_queue, skb)
	{
		const u32 offset = seq + done - TCP_SKB_CB(skb)->seq;
		u32 part, copied;

		if (!is_spare(skb) || offset >= skb->len)
			break;
		part = min(len - done, skb->len - offset);
		copied = _copy_to_iter(skb->data + offset, part, to);
		done += copied;
		if (done == len)
			return true;
		if (copied != part)
			break;
	}
	iov_iter_revert(to, done);
	return false;
}

/* The memory stays charged: else each message would charge a page to the control group, and give it back. */
static void consume(struct sock *sk, u32 len)
{
	struct tcp_sock *tp = tcp_sk(sk);
	struct sk_buff *skb;

	WRITE_ONCE(tp->copied_seq, tp->copied_seq + len);
	tp->rcvq_space.seq += len; /* TCP tunes its buffer by what segments bring */
	while ((skb = skb_peek(&sk->sk_receive_queue)) && !after(TCP_SKB_CB(skb)->end_seq, tp->copied_seq)) {
		__skb_unlink(skb, &sk->sk_receive_queue);
		atomic_sub(skb->truesize, &sk->sk_rmem_alloc);
		sk_forward_alloc_add(sk, skb->truesize);
		skb->destructor = NULL;
		skb->sk = NULL;
		spare_give(skb);
	}
	if (unlikely(sk->sk_forward_alloc > CHARGE_MOST))
		sk_mem_reclaim(sk);
}

/* TCP has nothing to do at this read: it owes no acknowledgement, and the peer has nothing that waits for a window. */
static bool is_plain(const struct sock *sk, const struct sock *peer)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	return end_is_open(sk) && end_is_bare(sk) && !inet_csk_ack_scheduled(sk) && !tp->recvmsg_inq &&
	       READ_ONCE(sk->sk_peek_off) < 0 && READ_ONCE(tcp_sk(peer)->write_seq) == tp->rcv_nxt;
}

static int read_locked(struct sock *sk, struct iov_iter *to, size_t want)
{
	const u32 len = min_t(size_t, want, tcp_sk(sk)->rcv_nxt - tcp_sk(sk)->copied_seq);
	bool copied;

	if (!len)
		return -EAGAIN;
	if (len > READ_MOST)
		return 0;
	pagefault_disable();
	copied = copy_out(sk, to, len);
	pagefault_enable();
	if (!copied)
		return 0;
	consume(sk, len);
	return len;
}

/* ---- room again ------------------------------------------------------------------------------------ */
/* When TCP tells of a window: see tcp_cleanup_rbuf(). */
static bool window_has_doubled(const struct sock *sk)
{
	const u32 offered = tcp_receive_window(tcp_sk(sk));

	return 2 * offered <= tcp_sk(sk)->window_clamp && 2 * offered <= end_free_window(sk);
}

/* The peer's lock comes second, so it is only tried: else a segment tells. */
static noinline void tell_of_room(struct sock *sk, struct sock *peer)
{
	bool told = false;

	if (spin_trylock(&peer->sk_lock.slock)) {
		told = ends_are_quiet(sk, peer);
		if (told) {
			end_offer(sk, max(end_free_window(sk), tcp_receive_window(tcp_sk(sk))));
			ends_tell_window(sk, peer);
			if (peer->sk_socket && test_bit(SOCK_NOSPACE, &peer->sk_socket->flags))
				READ_ONCE(peer->sk_write_space)(peer);
		}
		bh_unlock_sock(peer);
	}
	if (!told)
		ssi_tcp_send_ack(sk);
}

static int read_from(struct sock *sk, struct sock *peer, struct iov_iter *to, size_t want)
{
	int ret = 0;

	bh_lock_sock(sk);
	if (likely(is_plain(sk, peer))) {
		const bool had_much = !end_has_little(sk);

		ret = read_locked(sk, to, want);
		if (ret > 0 && end_has_little(sk) && (had_much || window_has_doubled(sk)))
			tell_of_room(sk, peer);
	}
	bh_unlock_sock(sk);
	return ret;
}

/* ---- waiting ----------------------------------------------------------------------------------------- */
static bool has_news(const struct sock *sk)
{
	return !skb_queue_empty_lockless(&sk->sk_receive_queue) || READ_ONCE(sk->sk_err) ||
	       READ_ONCE(sk->sk_shutdown) || READ_ONCE(sk->sk_state) != TCP_ESTABLISHED;
}

/* 0 when there is something, or what a read returns that waits in vain. */
static int wait_for_news(struct sock *sk)
{
	long timeo = sock_rcvtimeo(sk, false);
	DEFINE_WAIT(wait);
	int err = 0;

	recent_wake();
	spin_if_expected(sk);
	while (!has_news(sk) && !err) {
		if (!timeo) {
			err = -EAGAIN;
		} else if (signal_pending(current)) {
			err = sock_intr_errno(timeo);
		} else {
			prepare_to_wait(sk_sleep(sk), &wait, TASK_INTERRUPTIBLE);
			if (!has_news(sk))
				timeo = schedule_timeout(timeo);
			finish_wait(sk_sleep(sk), &wait);
		}
	}
	return err;
}

int receive_short(struct sock *sk, struct msghdr *msg, size_t len, int flags)
{
	struct sock *peer;
	int ret;

	if (unlikely(!len || flags & ~(MSG_DONTWAIT | MSG_NOSIGNAL | MSG_CMSG_CLOEXEC) || msg->msg_get_inq ||
		     !user_backed_iter(&msg->msg_iter) || READ_ONCE(sk->sk_rcvlowat) != 1 ||
		     sock_flag(sk, SOCK_FASYNC) || !end_is_bare(sk) || tcp_sk(sk)->repair))
		return 0;
	if (!(flags & MSG_DONTWAIT) && !has_news(sk)) {
		ret = wait_for_news(sk);
		if (ret)
			return ret;
	}
	peer = recent_get(sk)->peer;
	ret = likely(peer) ? read_from(sk, peer, &msg->msg_iter, len) : 0;
	recent_put();
	if (ret > 0)
		msg->msg_namelen = 0;
	/* Another reader was quicker: TCP waits on. */
	return ret == -EAGAIN && !(flags & MSG_DONTWAIT) ? 0 : ret;
}
