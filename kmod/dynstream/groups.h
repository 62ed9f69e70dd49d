/* SPDX-License-Identifier: GPL-2.0 */
/* The control groups that user space has named, and what is counted, of each network namespace. */
#ifndef DYNSTREAM_GROUPS_H
#define DYNSTREAM_GROUPS_H

#include <linux/types.h>
#include <ssi/dynstream.h>

struct cgroup;
struct net;
struct sock;

struct group {
	struct cgroup *cgrp;  /* a reference is held */
	unsigned int spin_us; /* see spin.h */
	struct rcu_head rcu;
};

/* May sleep. -ENOENT: there is no such control group; -ENOMEM. */
int groups_add(struct net *net, u64 id, unsigned int spin_us);
/* May sleep. */
void groups_remove(struct net *net, u64 id);
/* The topmost named one that the socket was made in, or below; or NULL. Under RCU. */
const struct group *groups_find(struct sock *sk);

void groups_count(struct net *net, enum ssi_dynstream_way way);
void groups_counts(struct net *net, u64 counts[SSI_DYNSTREAM_WAYS]);

int __init groups_init(void);
void groups_exit(void);

#endif
