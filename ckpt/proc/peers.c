// SPDX-License-Identifier: GPL-2.0
#include "ckpt/proc/peers.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/grow.h"

static void take_addr(struct in6_addr *out, int family, const __be32 from[4])
{
	static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};

	if (family == AF_INET6) {
		memcpy(out, from, sizeof(*out));
	} else if (from[0]) {
		memcpy(out, mapped, sizeof(mapped));
		memcpy(&out->s6_addr[12], from, 4);
	} else {
		*out = in6addr_any;
	}
}

void socket_table_add_from_diag(struct inet_socket_table *p, const struct inet_diag_msg *m, int protocol)
{
	struct inet_socket_table_entry *s;

	/* The kernel still lists a connection that has ended if it was bound to its port, as restored ones are. */
	if (m->idiag_state == TCP_TIME_WAIT ||
	    (protocol == IPPROTO_TCP && m->idiag_state == TCP_CLOSE && m->id.idiag_dport))
		return;
	p->sock = grow(p->sock, &p->size, p->n * sizeof(*p->sock), sizeof(*p->sock));
	s = &p->sock[p->n++];
	*s = (struct inet_socket_table_entry){.lport = m->id.idiag_sport,
					      .rport = m->id.idiag_dport,
					      .protocol = (uint8_t)protocol,
					      .state = m->idiag_state,
					      .family = m->idiag_family,
					      .unsent = m->idiag_wqueue,
					      .unread = m->idiag_rqueue,
					      .inode = m->idiag_inode};
	take_addr(&s->laddr, m->idiag_family, m->id.idiag_src);
	take_addr(&s->raddr, m->idiag_family, m->id.idiag_dst);
}

static int by_address(const void *a, const void *b)
{
	const struct inet_socket_table_entry *x = a, *y = b;

	if (x->protocol != y->protocol)
		return x->protocol - y->protocol;
	if (x->lport != y->lport)
		return x->lport - y->lport;
	if (x->rport != y->rport)
		return x->rport - y->rport;
	return memcmp(&x->laddr, &y->laddr, sizeof(x->laddr))
		       ?: memcmp(&x->raddr, &y->raddr, sizeof(x->raddr));
}

void socket_table_sort(struct inet_socket_table *p)
{
	if (p->n)
		qsort(p->sock, p->n, sizeof(*p->sock), by_address);
}

static const struct inet_socket_table_entry *find(const struct inet_socket_table *p,
						  const struct inet_socket_table_entry *key)
{
	return p->n ? bsearch(key, p->sock, p->n, sizeof(*key), by_address) : nullptr;
}

const struct inet_socket_table_entry *socket_table_find_listener_by_address(const struct inet_socket_table *p,
									    int protocol,
									    const struct in6_addr *addr,
									    uint16_t port)
{
	struct inet_socket_table_entry key = {.protocol = (uint8_t)protocol, .lport = port, .laddr = *addr};

	return find(p, &key) ?: (key.laddr = in6addr_any, find(p, &key));
}

/* The wildcard addresses of the two families compare equal, but may belong to different programs. */
const struct inet_socket_table_entry *
socket_table_find_parent_listener(const struct inet_socket_table *p,
				  const struct inet_socket_table_entry *child)
{
	const struct inet_socket_table_entry *found = socket_table_find_listener_by_address(
						     p, child->protocol, &child->laddr, child->lport),
					     *s = found;

	while (s && s > p->sock && by_address(s - 1, found) == 0)
		s--;
	for (; s && s < p->sock + p->n && by_address(s, found) == 0; s++)
		if (s->family == child->family)
			return s;
	return found;
}

const struct inet_socket_table_entry *socket_table_find_other_end(const struct inet_socket_table *p,
								  const struct inet_socket_table_entry *one)
{
	const struct inet_socket_table_entry key = {.protocol = one->protocol,
						    .laddr = one->raddr,
						    .raddr = one->laddr,
						    .lport = one->rport,
						    .rport = one->lport},
					     *other = one->rport ? find(p, &key) : nullptr;

	if (other || one->protocol == IPPROTO_TCP || !one->rport)
		return other;
	return socket_table_find_listener_by_address(p, one->protocol, &one->raddr, one->rport);
}

bool inet_address_is_loopback(const struct in6_addr *addr)
{
	return IN6_IS_ADDR_LOOPBACK(addr) ||
	       (IN6_IS_ADDR_V4MAPPED(addr) && addr->s6_addr[12] == IN_LOOPBACKNET);
}

void inet_format_address_and_port(const struct in6_addr *addr, uint16_t port, char *out, size_t size)
{
	char text[INET6_ADDRSTRLEN] = "";
	bool four = IN6_IS_ADDR_V4MAPPED(addr);

	inet_ntop(four ? AF_INET : AF_INET6, four ? &addr->s6_addr[12] : (void *)addr, text, sizeof(text));
	snprintf(out, size, four ? "%s:%d" : "[%s]:%d", text, ntohs(port));
}
