/* SPDX-License-Identifier: GPL-2.0 */
/* The record that bpf/migrate/open_sockets.bpf.c writes for a socket or other fd of a process. */
#ifndef SSI_OPEN_SOCKET_H
#define SSI_OPEN_SOCKET_H

#include <linux/types.h>

/* State that no system call reveals without changing it, or only at a cost for every socket. */
enum open_socket_flag {
	OPEN_SOCKET_UNREAD = 1 << 0,	  /* the receive queue, or a UNIX accept queue, is not empty */
	OPEN_SOCKET_ERROR_QUEUE = 1 << 1, /* the error queue is not empty */
	OPEN_SOCKET_ZEROCOPY = 1 << 2,	  /* the program has sent with MSG_ZEROCOPY */
	OPEN_SOCKET_CORKED = 1 << 3,	  /* UDP: a datagram is partly written */
	OPEN_SOCKET_URGENT = 1 << 4,	  /* urgent data is unread (UNIX) or unacknowledged (TCP) */
	OPEN_SOCKET_EBPF_FILTER = 1 << 5, /* SO_ATTACH_BPF */
	OPEN_SOCKET_IPSEC = 1 << 6,	  /* IP_XFRM_POLICY, IP_IPSEC_POLICY or their IPv6 equivalents */
	OPEN_SOCKET_IP_OPTIONS = 1 << 7,  /* IPv4 options, or IPv6 settings that no option returns */
	OPEN_SOCKET_INTERFACE = 1 << 8,	  /* IP_MULTICAST_IF, IP_UNICAST_IF or their IPv6 equivalents */
	OPEN_SOCKET_SELECTOR = 1 << 9,	  /* the program chooses the socket in its SO_REUSEPORT group */
	OPEN_SOCKET_PATH = 1 << 10,	  /* UNIX: the socket, or the listener that accepted it, has a file */
	OPEN_SOCKET_UNACCEPTED = 1 << 11, /* UNIX: the connection is in its server's accept queue */
	OPEN_SOCKET_FOREIGN_SENDER =
		1 << 12,	      /* UNIX: a datagram's named sender is closed or in another cgroup */
	OPEN_SOCKET_ULP = 1 << 13,    /* TCP_ULP */
	OPEN_SOCKET_EMPTY = 1 << 14,  /* UNIX: an unread message has no data */
	OPEN_SOCKET_SIGNED = 1 << 15, /* TCP: the socket has had MD5 or TCP-AO keys */
	OPEN_SOCKET_URGENT_UNREAD = 1 << 16, /* TCP: urgent data has been announced or is unread */
	OPEN_SOCKET_FREEBIND = 1 << 17,	     /* IP_FREEBIND */
	OPEN_SOCKET_COOKIES = 1 << 18,	     /* TCP: the listener has just sent a SYN cookie */
};

/* The calls that reveal this wait for the pipe's mutex, which a blocked splice() holds. */
enum open_pipe_flag {
	OPEN_PIPE_WRITER = 1 << 0,
	OPEN_PIPE_PACKETS = 1 << 1, /* unread data was written with O_DIRECT */
	OPEN_PIPE_READER = 1 << 2,  /* like a writer, it may still wait in open() */
};

#define OPEN_SOCKET_BATCH 500 /* records of one run of the iterator, whose buffer has 32 KiB */

/* Size of the filter with which the iterator skips fds. An fd has the bit of its number modulo this. */
#define OPEN_SOCKET_FILTER_BITS 32768

/* The only element of the map through which user space controls the iterator. */
struct open_socket_cursor {
	__u8 skipped[OPEN_SOCKET_FILTER_BITS / 8];
	__u32 next_fd;	/* where the next run begins */
	__u32 records;	/* written by this run */
	__u32 tick_us;	/* the length of a jiffy */
	__u32 complete; /* this run has reached the end of the table */
};

struct open_socket {
	__u64 inode;
	__u32 dev;  /* kernel encoding: 12-bit major, 20-bit minor */
	__u32 mode; /* st_mode, as in struct stat */
	__s32 fd;
	__u16 family, protocol; /* family is 0 if the socket's details are unknown */
	__be16 port, peer;	/* IP only: local and remote port, or 0 if there is none */
	__u8 state;		/* TCP_LISTEN etc.; also used by non-TCP sockets */
	__u8 type;		/* SOCK_STREAM etc. */
	__u16 error;		/* the pending error, which SO_ERROR would return and clear */
	__u32 flags;		/* enum open_socket_flag */
	union {
		__u32 queued;	  /* length of the receive queue, or of a UNIX accept queue */
		__u32 next_watch; /* of an inotify instance: the number of its next watch */
		__u32 pipe_flags; /* of a pipe: enum open_pipe_flag */
	};
	__be32 local[4]; /* IP only: the local address, with IPv4 mapped */
	union {
		__u32 timeout_ms; /* of a stream: the shortest silence of its peer that can end it, or 0 */
		__u32 multicast_index; /* otherwise: the interface of IP_MULTICAST_IF, which getsockopt() does not return */
	};
	__u32 ipv6_mtu; /* IPV6_MTU, for which getsockopt() returns something else */
};

#endif
