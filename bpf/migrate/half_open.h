/* SPDX-License-Identifier: GPL-2.0 */
/* The record that handshakes.bpf.c writes for each TCP handshake in progress. */
#ifndef SSI_BPF_HALF_OPEN_H
#define SSI_BPF_HALF_OPEN_H

#include <ssi/dip.h>

struct half_open {
	union dip_addr raddr, laddr; /* v4-mapped for IPv4 peers of an IPv6 socket */
	__be16 rport;
	__u16 lport; /* host byte order */
	__u32 clock; /* current value of the local timestamp clock */
	__u32 echo;  /* the peer's latest timestamp (ts_recent) */
	struct dip_pending_conn agreed;
	__u8 family; /* DIP_INET or DIP_INET6 */
	__u8 pad[3];
};

#endif
