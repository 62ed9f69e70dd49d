/* SPDX-License-Identifier: GPL-2.0 */
/* The cgroups registered for the TCP bypass, and the bypass counters, per network namespace. */
#ifndef DYNSTREAM_GROUPS_H
#define DYNSTREAM_GROUPS_H

#include <linux/types.h>
#include <ssi/dynstream.h>

struct cgroup;
struct net;
struct sock;

struct group {
	struct cgroup *cgrp;  /* a reference is held */
	unsigned int spin_us; /* busy-poll time; see spin.h */
	struct rcu_head rcu;
};

/* May sleep. Returns 0, -ENOENT if the cgroup does not exist, or -ENOMEM. */
int groups_add(struct net *net, u64 id, unsigned int spin_us);
/* May sleep. */
void groups_remove(struct net *net, u64 id);
/* Return the topmost registered cgroup that contains the socket's cgroup, or NULL. Call under RCU. */
const struct group *groups_find(struct sock *sk);

void groups_count(struct net *net, enum ssi_dynstream_way way);
void groups_counts(struct net *net, u64 counts[SSI_DYNSTREAM_WAYS]);

int __init groups_init(void);
void groups_exit(void);

#endif
