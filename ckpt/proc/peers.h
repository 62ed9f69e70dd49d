/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A node's TCP and UDP sockets, indexed by address so that both ends of a node-local connection can be
 * found.
 */
#ifndef SSI_CKPT_PEERS_H
#define SSI_CKPT_PEERS_H

#include <linux/inet_diag.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct inet_socket_table_entry {
	struct in6_addr laddr, raddr; /* IPv4 is mapped to ::ffff:a.b.c.d; raddr is :: if unconnected */
	uint16_t lport, rport;	      /* network byte order */
	uint8_t protocol, state;      /* IPPROTO_TCP or IPPROTO_UDP; TCP_* state */
	uint8_t family;	 /* of the socket, which is AF_INET6 for an IPv4 peer of an IPv6 listener */
	uint32_t unsent; /* bytes not yet acknowledged by the peer */
	uint32_t unread; /* unread bytes, or pending connections for a listener */
	ino_t inode;	 /* 0 if no process holds the socket */
};

struct inet_socket_table {
	struct inet_socket_table_entry *sock; /* freed by the caller */
	size_t n, size;
};

void socket_table_add_from_diag(struct inet_socket_table *p, const struct inet_diag_msg *m, int protocol);
/* Call after the last socket_table_add_from_diag() and before any lookup. */
void socket_table_sort(struct inet_socket_table *p);
/*
 * Returns the other end of a node-local connection, or NULL if it is remote or gone. For UDP, returns the
 * socket that receives the datagrams.
 */
const struct inet_socket_table_entry *socket_table_find_other_end(const struct inet_socket_table *p,
								  const struct inet_socket_table_entry *one);
/* Returns the socket that listens or receives datagrams at this address and port, or NULL. */
const struct inet_socket_table_entry *socket_table_find_listener_by_address(const struct inet_socket_table *p,
									    int protocol,
									    const struct in6_addr *addr,
									    uint16_t port);
/* Returns the listener on which an unaccepted TCP connection waits, or NULL. */
const struct inet_socket_table_entry *
socket_table_find_parent_listener(const struct inet_socket_table *p,
				  const struct inet_socket_table_entry *child);

bool inet_address_is_loopback(const struct in6_addr *addr);
/* Formats an address as ADDRESS:PORT or [ADDRESS]:PORT. `port` is in network byte order. */
void inet_format_address_and_port(const struct in6_addr *addr, uint16_t port, char *out, size_t size);

#endif
