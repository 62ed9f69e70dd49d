// SPDX-License-Identifier: GPL-2.0
#include <linux/cgroup.h>
#include <linux/mutex.h>
#include <linux/percpu.h>
#include <linux/xarray.h>
#include <net/net_namespace.h>
#include <net/netns/generic.h>
#include <net/sock.h>

#include "groups.h"

struct counts {
	u64 of[SSI_DYNSTREAM_WAYS];
};

struct groups {
	struct mutex lock;    /* serializes updates */
	struct xarray named;  /* maps a cgroup ID to its struct group */
	unsigned long depths; /* bitmap of the hierarchy levels that have a registered cgroup */
	struct counts __percpu *counts;
};

static unsigned int groups_net_id;

static struct groups *groups_of(const struct net *net)
{
	return net_generic(net, groups_net_id);
}

/*
 * Do not test this by looking up the ID, because the cgroup may be invisible in the caller's cgroup
 * namespace.
 */
static bool is_gone(const struct cgroup *cgrp)
{
	return !(cgrp->self.flags & CSS_ONLINE);
}

static void free_group(struct group *group)
{
	if (!group)
		return;
	cgroup_put(group->cgrp);
	kfree_rcu(group, rcu);
}

static void prune_deleted(struct groups *g)
{
	unsigned long id, depths = 0;
	struct group *group;

	lockdep_assert_held(&g->lock);
	xa_for_each(&g->named, id, group)
	{
		if (is_gone(group->cgrp))
			free_group(xa_erase(&g->named, id));
		else
			depths |= BIT(group->cgrp->level);
	}
	WRITE_ONCE(g->depths, depths);
}

static struct group *new_group(u64 id, unsigned int spin_us)
{
	struct cgroup *cgrp = cgroup_get_from_id(id);
	struct group *group;

	if (IS_ERR(cgrp))
		return ERR_PTR(-ENOENT);
	if (cgrp->level >= BITS_PER_LONG) {
		cgroup_put(cgrp);
		return ERR_PTR(-ENOENT);
	}
	group = kmalloc(sizeof(*group), GFP_KERNEL);
	if (!group) {
		cgroup_put(cgrp);
		return ERR_PTR(-ENOMEM);
	}
	*group = (struct group){.cgrp = cgrp, .spin_us = spin_us};
	return group;
}

int groups_add(struct net *net, u64 id, unsigned int spin_us)
{
	struct group *group = new_group(id, spin_us), *before;
	struct groups *g = groups_of(net);
	int err;

	if (IS_ERR(group))
		return PTR_ERR(group);
	mutex_lock(&g->lock);
	before = xa_store(&g->named, id, group, GFP_KERNEL);
	err = xa_err(before);
	free_group(err ? group : before);
	prune_deleted(g);
	mutex_unlock(&g->lock);
	return err;
}

void groups_remove(struct net *net, u64 id)
{
	struct groups *g = groups_of(net);

	mutex_lock(&g->lock);
	free_group(xa_erase(&g->named, id));
	prune_deleted(g);
	mutex_unlock(&g->lock);
}

const struct group *groups_find(struct sock *sk)
{
	struct groups *g = groups_of(sock_net(sk));
	struct cgroup *cgrp = sock_cgroup_ptr(&sk->sk_cgrp_data);
	const unsigned long depths = READ_ONCE(g->depths);
	int level;

	for_each_set_bit(level, &depths, BITS_PER_LONG)
	{
		const struct group *group;

		if (level > cgrp->level)
			break;
		group = xa_load(&g->named, cgroup_id(cgroup_ancestor(cgrp, level)));
		if (group)
			return group;
	}
	return NULL;
}

void groups_count(struct net *net, enum ssi_dynstream_way way)
{
	this_cpu_inc(groups_of(net)->counts->of[way]);
}

void groups_counts(struct net *net, u64 counts[SSI_DYNSTREAM_WAYS])
{
	const struct groups *g = groups_of(net);
	int cpu, way;

	memset(counts, 0, SSI_DYNSTREAM_WAYS * sizeof(*counts));
	for_each_possible_cpu(cpu) for (way = 0; way < SSI_DYNSTREAM_WAYS; way++)
		counts[way] += READ_ONCE(per_cpu_ptr(g->counts, cpu)->of[way]);
}

static int __net_init groups_net_init(struct net *net)
{
	struct groups *g = groups_of(net);

	mutex_init(&g->lock);
	xa_init(&g->named);
	g->counts = alloc_percpu(struct counts);
	return g->counts ? 0 : -ENOMEM;
}

static void __net_exit groups_net_exit(struct net *net)
{
	struct groups *g = groups_of(net);
	struct group *group;
	unsigned long id;

	xa_for_each(&g->named, id, group) free_group(group);
	xa_destroy(&g->named);
	free_percpu(g->counts);
}

static struct pernet_operations groups_net_ops = {
	.init = groups_net_init,
	.exit = groups_net_exit,
	.id = &groups_net_id,
	.size = sizeof(struct groups),
};

int __init groups_init(void)
{
	return register_pernet_subsys(&groups_net_ops);
}

void groups_exit(void)
{
	unregister_pernet_subsys(&groups_net_ops);
}
