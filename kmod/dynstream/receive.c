// SPDX-License-Identifier: GPL-2.0
#include "receive.h"

#include <linux/uaccess.h>
#include <linux/uio.h>
#include <net/inet_common.h>

#include "../compat/tcp.h"
#include "ends.h"
#include "recent.h"
#include "spares.h"
#include "spin.h"

#define READ_MAX   SZ_512K /* maximum bytes copied under the spinlock */
#define CHARGE_MAX SZ_256K /* maximum forward allocation of a busy socket; see pair_idle() */

/* ---- called with the socket's spinlock held ---- */
/* Copy the next `len` queued bytes without dequeuing them. On failure, `to` is left unchanged. */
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

/*
 * Dequeue `len` bytes but keep the memory charged. Otherwise every message would charge and uncharge a page
 * in the cgroup.
 */
static void consume(struct sock *sk, u32 len)
{
	struct tcp_sock *tp = tcp_sk(sk);
	struct sk_buff *skb;

	WRITE_ONCE(tp->copied_seq, tp->copied_seq + len);
	tp->rcvq_space.seq += len; /* exclude bypassed data from TCP's receive buffer autotuning */
	while ((skb = skb_peek(&sk->sk_receive_queue)) && !after(TCP_SKB_CB(skb)->end_seq, tp->copied_seq)) {
		__skb_unlink(skb, &sk->sk_receive_queue);
		atomic_sub(skb->truesize, &sk->sk_rmem_alloc);
		sk_forward_alloc_add(sk, skb->truesize);
		skb->destructor = NULL;
		skb->sk = NULL;
		spare_give(skb);
	}
	if (unlikely(sk->sk_forward_alloc > CHARGE_MAX))
		sk_mem_reclaim(sk);
}

/*
 * Return true if this read needs no action from TCP: no ACK is pending, and the peer has no data waiting
 * for the window to open.
 */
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
	if (len > READ_MAX)
		return 0;
	pagefault_disable();
	copied = copy_out(sk, to, len);
	pagefault_enable();
	if (!copied)
		return 0;
	consume(sk, len);
	return len;
}

/* ---- window updates ---- */
/* This is TCP's condition for sending a window update; see tcp_cleanup_rbuf(). */
static bool window_has_doubled(const struct sock *sk)
{
	const u32 offered = tcp_receive_window(tcp_sk(sk));

	return 2 * offered <= tcp_sk(sk)->window_clamp && 2 * offered <= end_free_window(sk);
}

/*
 * Update the peer's send window directly. Its lock is the second one and can only be tried; if that fails,
 * send a real ACK.
 */
static noinline void send_window_update(struct sock *sk, struct sock *peer)
{
	bool told = false;

	if (spin_trylock(&peer->sk_lock.slock)) {
		told = ends_are_quiet(sk, peer);
		if (told) {
			end_offer(sk, max(end_free_window(sk), tcp_receive_window(tcp_sk(sk))));
			ends_update_window(sk, peer);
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
		const bool had_much = !end_rcvbuf_is_low(sk);

		ret = read_locked(sk, to, want);
		if (ret > 0 && end_rcvbuf_is_low(sk) && (had_much || window_has_doubled(sk)))
			send_window_update(sk, peer);
	}
	bh_unlock_sock(sk);
	return ret;
}

/* ---- waiting for data ---- */
static bool has_data(const struct sock *sk)
{
	return !skb_queue_empty_lockless(&sk->sk_receive_queue);
}

/* Return true if no more data can arrive. */
static bool has_ended(const struct sock *sk)
{
	return READ_ONCE(sk->sk_err) || READ_ONCE(sk->sk_shutdown) & RCV_SHUTDOWN ||
	       !(BIT(READ_ONCE(sk->sk_state)) & (TCPF_ESTABLISHED | TCPF_FIN_WAIT1 | TCPF_FIN_WAIT2));
}

static bool is_readable(const struct sock *sk)
{
	return has_data(sk) || has_ended(sk);
}

/* Returns 0 once the socket is readable, or the error for a read that timed out or was interrupted. */
static int wait_until_readable(struct sock *sk, long *timeo)
{
	DEFINE_WAIT(wait);
	int err = 0;

	recent_wake();
	spin_if_expected(sk);
	while (!is_readable(sk) && !err) {
		if (!*timeo) {
			err = -EAGAIN;
		} else if (signal_pending(current)) {
			err = sock_intr_errno(*timeo);
		} else {
			prepare_to_wait(sk_sleep(sk), &wait, TASK_INTERRUPTIBLE);
			if (!is_readable(sk))
				*timeo = schedule_timeout(*timeo);
			finish_wait(sk_sleep(sk), &wait);
		}
	}
	return err;
}

/* ---- recvmsg ---- */
/* Read without waiting. Returns the byte count, -EAGAIN, or 0 if TCP must do the read. */
static int read_queued(struct sock *sk, struct msghdr *msg, size_t len)
{
	struct sock *peer = recent_get(sk)->peer;
	const int ret = likely(peer) ? read_from(sk, peer, &msg->msg_iter, len) : 0;

	recent_put();
	return ret;
}

/*
 * Return true if a read that already has some data ends here, before an error, EOF or the urgent mark. TCP
 * reports these in the next call.
 */
static bool ends_partial_read(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);
	const bool ended = has_ended(sk);

	smp_rmb(); /* TCP queues the last data before it reports the end */
	if (!has_data(sk))
		return ended;
	smp_rmb(); /* TCP sets the mark before it queues the urgent byte */
	return READ_ONCE(tp->urg_data) && READ_ONCE(tp->urg_seq) == READ_ONCE(tp->copied_seq);
}

/*
 * Complete a MSG_WAITALL read of which `done` bytes were copied. TCP reads the parts that the bypass cannot,
 * but it never waits: it does not know of the earlier bytes, and would consume an error or skip the mark.
 */
static noinline int read_rest(struct sock *sk, struct msghdr *msg, size_t len, size_t done, long timeo)
{
	while (done < len) {
		int n;

		cond_resched();
		if ((!is_readable(sk) && wait_until_readable(sk, &timeo)) || ends_partial_read(sk))
			break;
		if (!has_data(sk)) /* another reader took it */
			continue;
		n = read_queued(sk, msg, len - done)
			    ?: inet_recvmsg(sk->sk_socket, msg, len - done, MSG_DONTWAIT);
		if (n > 0)
			done += n;
		else if (n != -EAGAIN || signal_pending(current))
			break;
	}
	return done;
}

int bypass_receive(struct sock *sk, struct msghdr *msg, size_t len, int flags)
{
	long timeo = sock_rcvtimeo(sk, flags & MSG_DONTWAIT);
	int ret;

	if (unlikely(!len || flags & ~(MSG_DONTWAIT | MSG_WAITALL | MSG_NOSIGNAL | MSG_CMSG_CLOEXEC) ||
		     msg->msg_get_inq || !user_backed_iter(&msg->msg_iter) ||
		     READ_ONCE(sk->sk_rcvlowat) != 1 || sock_flag(sk, SOCK_FASYNC) || !end_is_bare(sk) ||
		     tcp_sk(sk)->repair))
		return 0;
	if (!(flags & MSG_DONTWAIT) && !is_readable(sk)) {
		ret = wait_until_readable(sk, &timeo);
		if (ret)
			return ret;
	}
	ret = read_queued(sk, msg, len);
	/* If another reader took the data first, let TCP continue the wait. */
	if (ret <= 0)
		return flags & MSG_DONTWAIT ? ret : 0;
	msg->msg_namelen = 0;
	if (flags & MSG_WAITALL && !(flags & MSG_DONTWAIT) && ret < len)
		return read_rest(sk, msg, len, ret, timeo);
	return ret;
}
