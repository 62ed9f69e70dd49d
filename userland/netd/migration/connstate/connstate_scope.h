/* SPDX-License-Identifier: GPL-2.0 */
/* Decides which connections belong to an application, and which of them have their other end on this node. */
#ifndef SSI_CONNSTATE_SCOPE_H
#define SSI_CONNSTATE_SCOPE_H

#include "connstate_record.h"
#include "userland/netd/system/vip/source_reserved.h"

struct netd;
struct sockdiag;
struct sockdiag_sock;

struct connstate_port {
	struct ipaddr vip;
	uint8_t proto;
	__be16 port;
};

struct connstate_claim {
	struct connstate_port key;
	enum conntrack_direction sends; /* on the TCP connections of this port */
};

struct connstate_ports {
	VECTOR(struct connstate_claim) sorted;
	VECTOR(struct ipaddr) vips;
	bool opens; /* the application has source ports or UDP ports, so it may have opened flows itself */
};

/* Returns the ports that the application has claimed on the VIPs. */
struct connstate_ports connstate_ports_of(struct netd *n, const char *app);
void connstate_ports_free(struct connstate_ports *ports);
/* Returns the claim for the source of the tuple, or NULL. */
const struct connstate_claim *connstate_ports_find(const struct connstate_ports *ports, uint8_t family,
						   uint8_t proto, const struct conntrack_tuple *t);

/* Recognizes an application's sockets whose peer has a loopback address. */
struct connstate_loopback {
	const char *app;
	struct port_map listening; /* the TCP ports of this node */
	uint64_t cgroup;	   /* the last one that was looked up */
	bool is_own_cgroup;
};

int connstate_loopback_begin(struct connstate_loopback *l, struct sockdiag *diag, const char *app);
bool connstate_loopback_has(struct connstate_loopback *l, const struct sockdiag_sock *s);
/* Returns the direction in which the socket sends. */
enum conntrack_direction connstate_loopback_direction(const struct connstate_loopback *l,
						      const struct sockdiag_sock *s);

/* The addresses of this node's interfaces, and the VIPs. */
struct connstate_addresses {
	VECTOR(struct ipaddr) own;
	struct netd *netd;
};

struct connstate_addresses connstate_addresses_of(struct netd *n);
void connstate_addresses_free(struct connstate_addresses *a);
/*
 * Returns true if the peer has an address of this node or a VIP. One entry then serves both ends while they are on the
 * same node.
 */
bool connstate_peer_may_be_local(const struct connstate_addresses *a, const struct connstate_record *r);

/* Returns the addresses of the application's packets as its peer receives them. */
static inline struct conntrack_tuple connstate_wire_tuple(const struct connstate_record *r)
{
	return conntrack_tuple_invert(&r->entry.tuple[!r->sends]);
}

/* Source: returns true if NAT makes the peer send to an address or port that does not follow the application. */
bool connstate_is_tied(const struct connstate_ports *ports, const struct connstate_addresses *a,
		       const struct connstate_record *r);
/*
 * Target: returns true if the entry's translation works only on the node that made it. Such an entry must not be created,
 * because each packet would renew it, and no answer would arrive.
 */
bool connstate_has_foreign_nat(const struct connstate_addresses *a, const struct connstate_record *r);

/* The local address is the source. */
struct conntrack_tuple connstate_tuple_of(const struct sockdiag_sock *s);
/*
 * Returns a record for the socket with these addresses, with the entry that the kernel would have for it in this state
 * (TCP_ESTABLISHED ...).
 */
struct connstate_record connstate_assume(uint8_t family, uint8_t proto, const struct conntrack_tuple *socket,
					 int state, enum conntrack_direction sends);

#endif
