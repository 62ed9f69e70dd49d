// SPDX-License-Identifier: GPL-2.0
#include "dip_nets.h"

#include <errno.h>
#include <string.h>

#include <ssi/dip_front.h>

#define KICKS 200

static __u64 peer_mac(const struct dip_net *net, __u16 node)
{
	return dip_mac(net->peers[node].word);
}

/* Cuckoo hashing: each MAC has two possible slots, and a conflicting entry is evicted to its other slot. */
static int peer_place(const struct dip_net *net, __u16 *slots, __u16 node, __u32 seed)
{
	__u32 which = 0;

	for (int i = 0; i < KICKS; i++) {
		__u64 mac = peer_mac(net, node);
		__u32 at[2] = {dip_peer_hash(mac, seed, 0), dip_peer_hash(mac, seed, 1)};
		__u16 out;

		for (int j = 0; j < 2; j++) {
			if (slots[at[j]] && peer_mac(net, slots[at[j]]) != mac)
				continue;
			slots[at[j]] = node;
			return 0;
		}
		out = slots[at[which]];
		slots[at[which]] = node;
		which = dip_peer_hash(peer_mac(net, out), seed, 0) == at[which];
		node = out;
	}
	return -ENOSPC;
}

static int peers_place(const struct dip_net *net, __u16 *slots, __u32 seed)
{
	memset(slots, 0, sizeof(net->peer_slots));
	for (__u16 node = 1; node < DIP_NODES_MAX; node++)
		if (net->peers[node].word && peer_place(net, slots, node, seed))
			return -ENOSPC;
	return 0;
}

/* Rebuilds the MAC index. A lookup may briefly miss a peer whose slot changes. */
static int peers_index(struct dip_net *net)
{
	__u16 slots[DIP_PEER_SLOTS];
	__u32 seed = net->peer_seed;

	for (int i = 0; peers_place(net, slots, seed); i++, seed++)
		if (i == 100)
			return -ENOSPC;
	net->peer_seed = seed;
	for (int i = 0; i < DIP_PEER_SLOTS; i++)
		__atomic_store_n(&net->peer_slots[i], slots[i], __ATOMIC_RELEASE);
	return 0;
}

static struct dip_peer peer_of(const uint8_t mac[6], uint8_t flags)
{
	struct dip_peer p = {.word = 0};

	if (mac) {
		memcpy(p.mac, mac, sizeof(p.mac));
		p.flags = DIP_PEER_PRESENT | flags;
	}
	return p;
}

static int peer_set(struct dip_net *net, uint16_t node, struct dip_peer p)
{
	struct dip_peer was;
	int err = 0;

	if (!node || node >= DIP_NODES_MAX)
		return -EINVAL;
	was = net->peers[node];
	__atomic_store_n(&net->peers[node].word, p.word, __ATOMIC_RELEASE);
	if (dip_mac(was.word) != dip_mac(p.word))
		err = peers_index(net);
	if (err)
		__atomic_store_n(&net->peers[node].word, was.word, __ATOMIC_RELEASE);
	return err;
}

int dip_peer_set_mac(struct dip_table_pointers *m, unsigned int vip, uint16_t node, const uint8_t mac[6],
		     bool tunnel)
{
	return vip < DIP_VIPS_MAX
		       ? peer_set(&m->conf->nets[vip], node, peer_of(mac, tunnel ? DIP_PEER_TUNNEL : 0))
		       : -EINVAL;
}

int dip_token_set_in(struct dip_table_pointers *m, uint16_t node, const uint8_t token[6])
{
	return peer_set(&m->conf->tokens_in, node, peer_of(token, 0));
}

void dip_token_set_out(struct dip_table_pointers *m, uint16_t node, const uint8_t token[6], uint8_t flags)
{
	__atomic_store_n(&m->conf->tokens_out[node & (DIP_NODES_MAX - 1)].word, peer_of(token, flags).word,
			 __ATOMIC_RELEASE);
}

size_t dip_own_addrs_set(struct dip_table_pointers *m, const uint32_t *addrs, size_t n)
{
	uint32_t table[DIP_OWN_BUCKETS][DIP_WAYS] = {};
	size_t left_out = 0;

	for (size_t i = 0; i < n; i++) {
		uint32_t *ways = table[dip_own_bucket(addrs[i])];
		int way = 0;

		while (way < DIP_WAYS && ways[way] && ways[way] != addrs[i])
			way++;
		if (way < DIP_WAYS)
			ways[way] = addrs[i];
		else
			left_out++;
	}
	for (int i = 0; i < DIP_OWN_BUCKETS; i++)
		for (int way = 0; way < DIP_WAYS; way++)
			__atomic_store_n(&m->conf->own_addrs[i][way], table[i][way], __ATOMIC_RELEASE);
	return left_out;
}

int dip_peer_get_mac(const struct dip_table_pointers *m, unsigned int vip, uint16_t node, uint8_t mac[6])
{
	struct dip_peer p;

	if (vip >= DIP_VIPS_MAX || !node || node >= DIP_NODES_MAX)
		return -EINVAL;
	p = dip_peer_of(&m->conf->nets[vip], node);
	if (!p.word)
		return -ENOENT;
	memcpy(mac, p.mac, sizeof(p.mac));
	return 0;
}

void dip_vip_set_own_addr_tunnel_and_mss(struct dip_table_pointers *m, unsigned int vip,
					 const union dip_addr *own, uint32_t tunnel_ifindex, uint16_t mss)
{
	struct dip_net *net = &m->conf->nets[vip & (DIP_VIPS_MAX - 1)];

	/* This store is not atomic. A torn read only spoils one neighbour request, which is retried. */
	net->own = *own;
	__atomic_store_n(&net->tunnel_ifindex, tunnel_ifindex, __ATOMIC_RELEASE);
	__atomic_store_n(&net->mss, mss, __ATOMIC_RELEASE);
}
