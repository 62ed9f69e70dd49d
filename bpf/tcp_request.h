/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel function that creates a TCP connection from the final ACK of a handshake which this kernel has
 * not seen. It exists since Linux 6.8, and uses the code that answers SYN cookies.
 */
#ifndef SSI_BPF_TCP_REQUEST_H
#define SSI_BPF_TCP_REQUEST_H

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>
#include <ssi/dip.h>

struct sock;

/* This must match the kernel's definition. */
struct bpf_tcp_req_attrs {
	__u32 rcv_tsval;
	__u32 rcv_tsecr;
	__u16 mss;
	__u8 rcv_wscale;
	__u8 snd_wscale;
	__u8 ecn_ok;
	__u8 wscale_ok;
	__u8 sack_ok;
	__u8 tstamp_ok;
	__u8 usec_ts_ok;
	__u8 reserved[3];
};

extern int bpf_sk_assign_tcp_reqsk(struct __sk_buff *skb, struct sock *sk, struct bpf_tcp_req_attrs *attrs,
				   int attrs__sz) __ksym __weak;

/* The timestamps remain zero. */
static __always_inline struct bpf_tcp_req_attrs tcp_request_attrs(const struct dip_pending_conn *e)
{
	return (struct bpf_tcp_req_attrs){
		.mss = e->mss,
		.rcv_wscale = e->rcv_wscale,
		.snd_wscale = e->snd_wscale,
		.ecn_ok = !!(e->flags & DIP_PENDING_ECN),
		.wscale_ok = !!(e->flags & DIP_PENDING_WSCALE),
		.sack_ok = !!(e->flags & DIP_PENDING_SACK),
		.tstamp_ok = !!(e->flags & DIP_PENDING_TIMES),
		.usec_ts_ok = !!(e->flags & DIP_PENDING_USEC),
	};
}

#endif
