/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads and writes the kernel's connection tracking entries of TCP and UDP. Functions that return int return 0
 * or -errno. Event loop thread only.
 */
#ifndef SSI_CONNTRACK_H
#define SSI_CONNTRACK_H

#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <stdint.h>

#include "ipaddr.h"

struct conntrack_tuple {
	uint8_t src[16], dst[16]; /* as in struct ipaddr */
	__be16 sport, dport;
};

enum conntrack_direction { CONNTRACK_ORIGINAL, CONNTRACK_REPLY, CONNTRACK_DIRECTIONS };

/* This structure is part of the peer protocol and of checkpoints, and has no implicit padding. */
struct conntrack_entry {
	/* With NAT, the reply is not the inverse of the original. */
	struct conntrack_tuple tuple[CONNTRACK_DIRECTIONS];
	uint8_t family, proto;
	uint8_t tcp_state; /* enum tcp_conntrack */
	uint8_t pad;
	uint8_t tcp_flags[CONNTRACK_DIRECTIONS]; /* IP_CT_TCP_FLAG_* */
	uint8_t tcp_wscale[CONNTRACK_DIRECTIONS];
	__be16 zone[CONNTRACK_DIRECTIONS];
	uint32_t status;  /* IPS_* */
	uint32_t timeout; /* in seconds */
	__be32 mark;
	uint8_t labels[16];
	char helper[16];
	/* A helper or SYNPROXY shifts sequence numbers. These are the values of the netlink attributes, in order. */
	__be32 seq_adjust[CONNTRACK_DIRECTIONS][3], synproxy[3];
};

static inline struct conntrack_tuple conntrack_tuple_invert(const struct conntrack_tuple *t)
{
	struct conntrack_tuple inverse = {.sport = t->dport, .dport = t->sport};

	memcpy(inverse.src, t->dst, sizeof(inverse.src));
	memcpy(inverse.dst, t->src, sizeof(inverse.dst));
	return inverse;
}

/* Returns true if the table has entries. Even dumping an empty table takes milliseconds. */
bool conntrack_has_entries(void);
/*
 * Returns true if this network namespace tracks packets, even if it has been idle. The first such call waits until the kernel
 * has loaded nf_conntrack_netlink, so that no later request waits for modprobe.
 */
bool conntrack_is_active(void);

/* Selects the entries that have all bits of `status`, and whose tuple of this direction has the source `src`. */
struct conntrack_filter {
	struct ipaddr src;
	enum conntrack_direction direction;
	uint32_t status;
};
typedef void conntrack_entry_fn(void *arg, const struct conntrack_entry *e);
/* `fn` must not call the functions of this file. */
int conntrack_each(const struct conntrack_filter *filter, conntrack_entry_fn *fn, void *arg);
/* Passes the protocol and the untranslated tuples of each entry whose helper expects a related connection. */
int conntrack_each_expecting(conntrack_entry_fn *fn, void *arg);
/* Reads the TCP entry of the default zone that has this tuple in either direction. */
int conntrack_find(uint8_t family, const struct conntrack_tuple *t, struct conntrack_entry *out);

/*
 * Netlink cannot read or set the sequence numbers that an entry expects, so CREATE and UPDATE turn off the window
 * checks of the entry, as the kernel does when it adopts a connection. TCP itself still checks each segment.
 */
enum conntrack_change {
	CONNTRACK_CREATE, /* fails with -EEXIST if either tuple is in use */
	CONNTRACK_UPDATE, /* sets the state and the timeout, and a mark or labels that are not zero */
	CONNTRACK_DELETE, /* deletes the entry that has the original tuple, in either direction */
	CONNTRACK_DELETE_REPLY,
};
struct conntrack_request {
	const struct conntrack_entry *entry;
	int error; /* the result */
};
/* Applies a change to many entries with few system calls. Fails only if the results are unknown. */
int conntrack_apply(enum conntrack_change change, struct conntrack_request *requests, size_t n);
/* Makes `t` the original tuple of its TCP entry, unless there is no entry or it has NAT. */
void conntrack_set_original(uint8_t family, const struct conntrack_tuple *t);

#endif
