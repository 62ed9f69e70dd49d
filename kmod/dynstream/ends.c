// SPDX-License-Identifier: GPL-2.0
#include "ends.h"

#include "../compat/tcp.h"

u32 end_free_window(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);
	const u32 most = min3(tp->window_clamp, tp->rcv_ssthresh, 65535U << tp->rx_opt.rcv_wscale);
	const int room = tcp_space(sk);

	if (room < tcp_full_space(sk) >> 4)
		return 0;
	return round_down(min_t(u32, room, most), 1 << tp->rx_opt.rcv_wscale);
}

void end_offer(struct sock *sk, u32 window)
{
	struct tcp_sock *tp = tcp_sk(sk);

	lockdep_assert_held(&sk->sk_lock.slock);
	tp->rcv_wnd = window;
	tp->rcv_wup = tp->rcv_nxt;
	ssi_tcp_set_offered_end(tp, tp->rcv_nxt + window);
	if (!window)
		tp->pred_flags = 0;
}

/*
 * Cap the window at max_window, the largest that TCP itself has seen, because a connection with a larger
 * one cannot be restored.
 */
void ends_update_window(const struct sock *from, struct sock *to)
{
	struct tcp_sock *tp = tcp_sk(to);
	u32 window = round_down(tcp_receive_window(tcp_sk(from)), 1 << tp->rx_opt.snd_wscale);

	lockdep_assert_held(&to->sk_lock.slock);
	window = min(window, tp->max_window);
	tcp_update_wl(tp, tp->rcv_nxt);
	if (tp->snd_wnd == window)
		return;
	tp->snd_wnd = window;
	tp->pred_flags = 0;
	tcp_fast_path_check(to);
}
