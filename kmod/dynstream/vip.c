// SPDX-License-Identifier: GPL-2.0
#include <linux/bpf.h>
#include <linux/module.h>
#include <linux/netfilter.h>
#include <net/tcp.h>
#include <ssi/dip_hook.h>

#include "route.h"
#include "vip.h"

#define NO_SLOT U32_MAX

/* ---- steering tables ---- */
static struct bpf_map *map_of(const struct bpf_prog *prog, const char *name, enum bpf_map_type type,
			      size_t least)
{
	lockdep_assert_held(&prog->aux->used_maps_mutex);
	for (u32 i = 0; i < prog->aux->used_map_cnt; i++) {
		struct bpf_map *map = prog->aux->used_maps[i];

		if (map->map_type == type && map->value_size >= least && map->key_size == sizeof(u32) &&
		    !strcmp(map->name, name))
			return map;
	}
	return NULL;
}

static const void *value_of(struct bpf_map *array)
{
	return array ? container_of(array, struct bpf_array, map)->value : NULL;
}

#define TABLE(prog, name, type) map_of(prog, name, BPF_MAP_TYPE_ARRAY, sizeof(type))

/* The tables live as long as the program. */
bool vip_view_of_program(const struct bpf_prog *prog, struct dip_view *view)
{
	struct dip_tables *t = &view->tables;
	struct bpf_map *flows;

	if (!mutex_trylock(&prog->aux->used_maps_mutex))
		return false;
	flows = TABLE(prog, ".bss.flows", struct dip_bucket);
	*t = (struct dip_tables){
		.conf = value_of(TABLE(prog, ".bss.conf", struct dip_conf)),
		.ports = value_of(TABLE(prog, ".bss.ports", struct dip_ports)),
		.groups = value_of(TABLE(prog, ".bss.groups", struct dip_groups)),
		.flows = value_of(flows),
		.flow_mask = flows ? flows->value_size / sizeof(struct dip_bucket) - 1 : 0,
	};
	view->port_stats =
		map_of(prog, "dip_port_stats", BPF_MAP_TYPE_PERCPU_HASH, sizeof(struct dip_port_stats));
	mutex_unlock(&prog->aux->used_maps_mutex);
	return t->conf && t->ports && t->groups && t->flows && view->port_stats && t->conf->abi == DIP_ABI;
}

bool vip_view_of_hook(const struct nf_hook_ops *ops, struct dip_view *view)
{
	typeof(&dip_hook_view) hook_view;
	bool found;

	/* Do not pin the dip module, even briefly, for hooks that cannot be its own. */
	if (ops->hook_ops_type != NF_HOOK_OP_UNDEFINED || !ops->priv)
		return false;
	hook_view = symbol_get(dip_hook_view);
	if (!hook_view)
		return false;
	found = hook_view(ops, DIP_ABI, view);
	symbol_put(dip_hook_view);
	return found;
}

/* ---- steering decision ---- */
/* Build the connection's flow, with the peer (DIP_IN) or this socket (DIP_OUT) as the VIP's side. */
static struct dip_flow flow_of(const struct sock *sk, enum dip_dir dir)
{
	const struct inet_sock *inet = inet_sk(sk);
	struct dip_flow f = {.proto = DIP_PROTO_TCP, .flags = DIP_F_ADDR, .family = DIP_INET};

	if (route_is_ipv4(sk)) {
		f.laddr.a4 = inet->inet_daddr;
		f.raddr.a4 = inet->inet_saddr;
#if IS_ENABLED(CONFIG_IPV6)
	} else {
		f.family = DIP_INET6;
		memcpy(&f.laddr, &sk->sk_v6_daddr, sizeof(f.laddr));
		memcpy(&f.raddr, &sk->sk_v6_rcv_saddr, sizeof(f.raddr));
#endif
	}
	f.lport = inet->inet_dport;
	f.rport = inet->inet_sport;
	if (dir == DIP_OUT) {
		swap(f.laddr, f.raddr);
		swap(f.lport, f.rport);
	}
	return f;
}

/*
 * Return true if this node serves that side of the connection, and store its port's slot. DIP_LOOK counts
 * as local, because the lookup would find the socket, unless the backend is migrating.
 */
static bool is_served_locally(const struct dip_tables *t, const struct sock *sk, enum dip_dir dir, u32 *slot)
{
	const struct dip_flow f = flow_of(sk, dir);
	const struct dip_result r = dip_steer(t, &f, get_jiffies_64());

	if (r.verdict == DIP_PASS) {
		*slot = NO_SLOT;
		return dir == DIP_OUT;
	}
	*slot = DIP_SLOT_INDEX(r.vip, false, ntohs(f.lport));
	return r.verdict == DIP_ACCEPT || (r.verdict == DIP_LOOK && r.reason != DIP_R_GROUP_HELD);
}

enum ssi_dynstream_way vip_way(const struct sock *sk, const struct dip_view *view, struct vip_ports *ports)
{
	const struct dip_tables *t = &view->tables;

	if (!is_served_locally(t, sk, DIP_IN, &ports->slot[DIP_IN]) ||
	    !is_served_locally(t, sk, DIP_OUT, &ports->slot[DIP_OUT]))
		return SSI_DYNSTREAM_ROUTE;
	if (READ_ONCE(t->conf->vip_pick) & DIP_PICK_TRACE)
		return SSI_DYNSTREAM_WATCHED;
	bpf_map_inc(view->port_stats);
	ports->stats = view->port_stats;
	return SSI_DYNSTREAM_SHORT;
}

/* ---- counters ---- */
static void add_port_counts(struct vip_ports *ports, enum dip_dir dir)
{
	struct dip_port_stats *s;

	if (ports->slot[dir] == NO_SLOT)
		return;
	rcu_read_lock();
	s = ports->stats->ops->map_lookup_elem(ports->stats, &ports->slot[dir]);
	if (s) {
		s->packets[dir] += ports->writes;
		s->bytes[dir] += ports->bytes;
	}
	rcu_read_unlock();
}

void vip_ports_put(struct vip_ports *ports)
{
	if (!ports->stats)
		return;
	add_port_counts(ports, DIP_IN);
	add_port_counts(ports, DIP_OUT);
	bpf_map_put(ports->stats);
	ports->stats = NULL;
}
