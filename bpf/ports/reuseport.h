/* SPDX-License-Identifier: GPL-2.0 */
/* Definitions shared by choose_sock.bpf.c and its loader (userland/lib/bpf/network/reuseport.h). */
#ifndef SSI_BPF_REUSEPORT_H
#define SSI_BPF_REUSEPORT_H

#include <ssi/dip.h>

#define REUSEPORT_MEMBERS 256	/* maximum sockets per group */
#define REUSEPORT_SOCKS	  16384 /* maximum sockets in all groups */
#define REUSEPORT_GROUPS  1024

/* Identifies an SO_REUSEPORT group by the same fields as the kernel. */
struct reuseport_key {
	union dip_addr addr; /* an IPv4 address is in a4 */
	__u32 dev;	     /* ifindex of the bound device, or 0 */
	__u16 port;	     /* host byte order */
	__u16 family;	     /* AF_INET or AF_INET6 */
};

struct reuseport_member {
	__u64 id;   /* random; preserved when the socket migrates */
	__u64 sock; /* kernel address, used to check whether the socket is connected */
	__u32 slot; /* index in dip_reuse_socks */
	__u32 pad;
};

struct reuseport_group {
	__u32 n, pad;
	struct reuseport_member member[REUSEPORT_MEMBERS];
};

/* The mechanism that selects a socket within a group. */
enum reuseport_chooser {
	REUSEPORT_KERNEL,
	REUSEPORT_OURS, /* the dip_choose program */
	REUSEPORT_OWN,	/* a BPF program attached by the application */
};

/* The record that the iterators write for each SO_REUSEPORT socket. */
struct reuseport_sock {
	struct reuseport_key key;
	__u64 sock, group; /* kernel addresses */
	__u64 cookie, inode;
	__u8 chooser; /* enum reuseport_chooser */
	__u8 connected;
	__u8 pad[6];
};

#endif
