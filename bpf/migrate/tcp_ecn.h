/* SPDX-License-Identifier: GPL-2.0 */
/* The record that tcp_ecn.bpf.c writes for a TCP connection. */
#ifndef SSI_BPF_TCP_ECN_H
#define SSI_BPF_TCP_ECN_H

#include <ssi/dip.h>

#define TCP_ECN_NAME_MAX 16 /* of a congestion control algorithm */

enum tcp_ecn_mode { TCP_ECN_NONE, TCP_ECN_CLASSIC, TCP_ECN_ACCURATE };

struct tcp_ecn_socket {
	struct dip_pending_key key; /* IPv4-mapped addresses are converted to IPv4 */
	__u8 state;		    /* TCP_ESTABLISHED ... */
	__u8 mode;		    /* enum tcp_ecn_mode */
	__u8 pad[2];
};

#endif
