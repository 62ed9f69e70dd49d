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

void peers_add(struct peers *p, const struct inet_diag_msg *m, int protocol)
{
	struct peer *s;

	/* The kernel still lists a connection that has ended if it was bound to its port, as restored ones are. */
	if (m->idiag_state == TCP_TIME_WAIT ||
	    (protocol == IPPROTO_TCP && m->idiag_state == TCP_CLOSE && m->id.idiag_dport))
		return;
	p->sock = grow(p->sock, &p->size, p->n * sizeof(*p->sock), sizeof(*p->sock));
	s = &p->sock[p->n++];
	*s = (struct peer){.lport = m->id.idiag_sport,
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
	const struct peer *x = a, *y = b;

	if (x->protocol != y->protocol)
		return x->protocol - y->protocol;
	if (x->lport != y->lport)
		return x->lport - y->lport;
	if (x->rport != y->rport)
		return x->rport - y->rport;
	return memcmp(&x->laddr, &y->laddr, sizeof(x->laddr))
		       ?: memcmp(&x->raddr, &y->raddr, sizeof(x->raddr));
}

void peers_sort(struct peers *p)
{
	if (p->n)
		qsort(p->sock, p->n, sizeof(*p->sock), by_address);
}

static const struct peer *find(const struct peers *p, const struct peer *key)
{
	return p->n ? bsearch(key, p->sock, p->n, sizeof(*key), by_address) : NULL;
}

const struct peer *peers_find_server(const struct peers *p, int protocol, const struct in6_addr *addr,
				     uint16_t port)
{
	struct peer key = {.protocol = (uint8_t)protocol, .lport = port, .laddr = *addr};

	return find(p, &key) ?: (key.laddr = in6addr_any, find(p, &key));
}

/* The wildcard addresses of the two families compare equal, but may belong to different programs. */
const struct peer *peers_find_listener(const struct peers *p, const struct peer *child)
{
	const struct peer *found = peers_find_server(p, child->protocol, &child->laddr, child->lport),
			  *s = found;

	while (s && s > p->sock && by_address(s - 1, found) == 0)
		s--;
	for (; s && s < p->sock + p->n && by_address(s, found) == 0; s++)
		if (s->family == child->family)
			return s;
	return found;
}

const struct peer *peers_find_other_end(const struct peers *p, const struct peer *one)
{
	const struct peer key = {.protocol = one->protocol,
				 .laddr = one->raddr,
				 .raddr = one->laddr,
				 .lport = one->rport,
				 .rport = one->lport},
			  *other = one->rport ? find(p, &key) : NULL;

	if (other || one->protocol == IPPROTO_TCP || !one->rport)
		return other;
	return peers_find_server(p, one->protocol, &one->raddr, one->rport);
}

bool peers_is_loopback(const struct in6_addr *addr)
{
	return IN6_IS_ADDR_LOOPBACK(addr) ||
	       (IN6_IS_ADDR_V4MAPPED(addr) && addr->s6_addr[12] == IN_LOOPBACKNET);
}

void peers_describe_endpoint(const struct in6_addr *addr, uint16_t port, char *out, size_t size)
{
	char text[INET6_ADDRSTRLEN] = "";
	bool four = IN6_IS_ADDR_V4MAPPED(addr);

	inet_ntop(four ? AF_INET : AF_INET6, four ? &addr->s6_addr[12] : (void *)addr, text, sizeof(text));
	snprintf(out, size, four ? "%s:%d" : "[%s]:%d", text, ntohs(port));
}
