/* SPDX-License-Identifier: GPL-2.0 */
/* Lists and destroys the sockets of this network namespace with sock_diag. */
#ifndef SSI_SOCKDIAG_H
#define SSI_SOCKDIAG_H

#include <stdint.h>

#include "ipaddr.h"

struct sockdiag;

struct sockdiag_sock {
	uint8_t proto;	      /* IPPROTO_TCP, IPPROTO_UDP */
	uint8_t family;	      /* AF_INET, AF_INET6 */
	uint8_t state;	      /* TCP_LISTEN ... */
	bool mapped;	      /* IPv6 socket with an IPv4-mapped address */
	bool only6;	      /* IPV6_V6ONLY */
	uint16_t port, rport; /* host byte order */
	uint32_t inode;
	uint32_t unsent; /* unacknowledged bytes; a FIN counts as one */
	uint64_t cookie;
	uint64_t cgroup;	   /* 0 if the kernel does not report it */
	struct ipaddr addr, raddr; /* mapped addresses are converted to IPv4 */
};

int sockdiag_open(struct sockdiag **out);
void sockdiag_close(struct sockdiag *d);

typedef void sockdiag_fn(void *arg, const struct sockdiag_sock *s);
/*
 * Calls `fn` for all IPv4 and IPv6 sockets of `proto` whose state is in `states`, a mask of 1 << state. UDP
 * uses only bit 7 (unconnected) and bit 1 (connected).
 */
int sockdiag_dump(struct sockdiag *d, int proto, uint32_t states, sockdiag_fn *fn, void *arg);
/*
 * Enables caching for a series of queries about the same moment. While `on`, the first TCP dump records the
 * closing connections, and later dumps for only SOCKDIAG_CLOSING are answered from that cache.
 */
void sockdiag_note_closing(struct sockdiag *d, bool on);
/*
 * Looks up a TCP connection by its addresses and ports. Fills in its state, inode and cookie and the number of
 * bytes received, counting the peer's FIN. Returns -ENOENT if it does not exist.
 */
int sockdiag_received(struct sockdiag *d, struct sockdiag_sock *s, uint64_t *bytes);
/* Does the same for a caller that has only filled in the addresses and ports, and does not need the bytes. */
int sockdiag_find_tcp(struct sockdiag *d, struct sockdiag_sock *s);
/* Destroys a socket; its process gets ECONNABORTED. Returns -ENOENT if the socket is gone. */
int sockdiag_destroy(struct sockdiag *d, const struct sockdiag_sock *s);
/* Destroys the socket with this cookie. */
int sockdiag_destroy_cookie(struct sockdiag *d, int proto, uint64_t cookie);
/*
 * Destroys all sockets of `proto` with local address `addr` and local port `port` (0 for any), including
 * TIME_WAIT, half-open and orphaned ones. Skips those for which `spare`, if not NULL, returns true. Returns
 * their number or -errno.
 */
typedef bool sockdiag_spare_fn(void *arg, const struct sockdiag_sock *s);
int sockdiag_destroy_addr(struct sockdiag *d, int proto, const struct ipaddr *addr, uint16_t port,
			  sockdiag_spare_fn *spare, void *arg);

#define SOCKDIAG_CLOSED \
	(1u << 4 | 1u << 5 | 1u << 6 | 1u << 9 | 1u << 11) /* FIN_WAIT1 and 2, TIME_WAIT, LAST_ACK, CLOSING */
#define SOCKDIAG_CLOSING (SOCKDIAG_CLOSED & ~(1u << 6))	   /* the same without TIME_WAIT */
#define SOCKDIAG_LISTEN	 (1u << 10)
#define SOCKDIAG_UDP	 (1u << 7 | 1u << 1)
#define SOCKDIAG_ALL	 0xffffu

/* Calls `fn` for each socket fd of every process in the cgroup directory `cgroup` and its descendants. */
typedef void sockdiag_holder_fn(void *arg, int pid, uint32_t inode);
void sockdiag_holders(const char *cgroup, sockdiag_holder_fn *fn, void *arg);
/* May skip the fds from number `below` on, unless that is 0. */
void sockdiag_holders_below(const char *cgroup, int below, sockdiag_holder_fn *fn, void *arg);

#endif
