/* SPDX-License-Identifier: GPL-2.0 */
/* The record that bpf/migrate/tcp_connections.bpf.c writes for each fd of a process. */
#ifndef SSI_TCP_EXPORT_H
#define SSI_TCP_EXPORT_H

#include <linux/types.h>

enum tcp_export_flag {
	TCP_EXPORT_IPV6 = 1, /* an AF_INET6 socket, whose addresses may be IPv4-mapped */
	TCP_EXPORT_SACK = 2,
	TCP_EXPORT_TIMESTAMPS = 4,
	TCP_EXPORT_NONBLOCK = 8,
	TCP_EXPORT_REUSEADDR = 16,
	TCP_EXPORT_RESET = 32, /* set in a round of a shadow: the connection is restored as reset */
};

/* An established connection. This structure is also part of the checkpoint format. */
struct tcp_export_state {
	__be32 local[4], remote[4]; /* an AF_INET socket has IPv4-mapped addresses here */
	__be16 local_port, remote_port;
	__u32 snd_una, unacked;	  /* first sequence number and length of the send queue */
	__u32 copied_seq, unread; /* the same for the receive queue */
	__u32 snd_wl1, snd_wnd, max_window, rcv_wnd, rcv_wup;
	__u32 window_clamp;
	__u32 timestamp; /* the connection's timestamp clock, in milliseconds */
	__u32 sndbuf, rcvbuf;
	__u32 uid, gid;
	__u16 mss;
	__u8 snd_wscale, rcv_wscale;
	__u8 buffer_locks; /* as for SO_BUF_LOCK */
	__u8 flags;	   /* enum tcp_export_flag */
	__u8 pad[2];
};

enum tcp_export_kind {
	TCP_EXPORT_OTHER,
	TCP_EXPORT_EPOLL,
	TCP_EXPORT_CONNECTION, /* `state` and the socket options describe the socket completely */
	TCP_EXPORT_UNUSUAL,    /* a connection with further state, which only a reset makes irrelevant */
	TCP_EXPORT_OTHER_TCP,  /* no connection, or one with unusual file flags or an owner */
	TCP_EXPORT_MESSAGES,   /* a UNIX socket with unread messages, which may contain fds */
};

/* The kernel's address of an epoll set identifies the set. */
struct epoll_export {
	__u64 set; /* 0 if unknown */
	union {
		__u64 data;
		__u64 entries; /* of a TCP_EXPORT_EPOLL */
	};
	__u32 events, device;
};

struct tcp_export {
	__s32 fd;
	__u8 kind; /* enum tcp_export_kind */
	__u8 cloexec;
	__u16 has_unsent;
	__u64 inode;
	/* For an epoll set, the set itself. For another file, its newest entry if that has the number of this fd. */
	struct epoll_export epoll;
	/* The remaining fields are set only for TCP. */
	__u64 options;	  /* a hash that is equal for sockets with equal options */
	__u32 references; /* to the open file, from fds, queued messages and running system calls */
	struct tcp_export_state state;
};

#endif
