// SPDX-License-Identifier: GPL-2.0
/*
 * Select which socket of a UDP SO_REUSEPORT group receives a datagram. The kernel's default selection
 * depends on a per-boot secret, so a client would reach a different socket after a migration. Here each
 * socket has a random ID that migrates with it, and the socket with the highest hash of ID and client
 * address wins (rendezvous hashing). The result is independent of socket order, and adding or removing a
 * socket affects only that socket's clients. Closed and connected sockets are skipped; if none is left, the
 * kernel selects. This is a separate BPF object because some kernels lack the required features.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include <ssi/dip_steer.h>

#include "reuseport.h"

#define AF_INET_	 2
#define AF_INET6_	 10
#define TCP_ESTABLISHED_ 1
#define TCP_LISTEN_	 10
#define TRIES		 8
#define OUR_NAME	 "dip_choose"

struct {
	__uint(type, BPF_MAP_TYPE_REUSEPORT_SOCKARRAY);
	__uint(max_entries, REUSEPORT_SOCKS);
	__type(key, __u32);
	__type(value, __u64);
	__uint(pinning, LIBBPF_PIN_BY_NAME);
} dip_reuse_socks SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, REUSEPORT_GROUPS);
	__type(key, struct reuseport_key);
	__type(value, struct reuseport_group);
	__uint(pinning, LIBBPF_PIN_BY_NAME);
} dip_reuse_ports SEC(".maps");

/* The random ID of each socket. User space reads and writes it with the socket's fd as the key. */
struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, __u64);
	__uint(pinning, LIBBPF_PIN_BY_NAME);
} dip_reuse_ids SEC(".maps");

/* ---- socket selection ---- */

struct search {
	const struct reuseport_group *group;
	__u64 client;
	__u64 below, best; /* best: the highest hash that is less than `below` */
	__u32 found;	   /* index of that socket; REUSEPORT_MEMBERS if none */
};

static long search_one(__u64 i, void *arg)
{
	struct search *s = arg;
	__u64 hash;

	if (i >= REUSEPORT_MEMBERS)
		return 1;
	hash = dip_hash64(s->client ^ s->group->member[i].id);
	if (hash < s->below && hash >= s->best) {
		s->best = hash;
		s->found = (__u32)i;
	}
	return 0;
}

static __always_inline int is_connected(const struct reuseport_member *m)
{
	const struct sock_common___reuse {
		volatile unsigned char skc_state;
	} __attribute__((preserve_access_index)) *sk = (const void *)m->sock;
	unsigned char state = 0;

	bpf_core_read(&state, sizeof(state), &sk->skc_state);
	return state == TCP_ESTABLISHED_;
}

/* Hash the packet's 4-tuple. */
static __always_inline __u64 hash_client(struct sk_reuseport_md *ctx)
{
	__u64 addr[4] = {}, hash = 0;
	__u32 ports = 0;

	bpf_skb_load_bytes(ctx, 0, &ports, sizeof(ports));
	if (ctx->eth_protocol == bpf_htons(ETH_P_IP))
		bpf_skb_load_bytes_relative(ctx, 12, addr, 8, BPF_HDR_START_NET);
	else
		bpf_skb_load_bytes_relative(ctx, 8, addr, 32, BPF_HDR_START_NET);
	for (int i = 0; i < 4; i++)
		hash = dip_hash64(hash ^ addr[i]);
	return hash ^ ports;
}

SEC("sk_reuseport")
int dip_choose(struct sk_reuseport_md *ctx)
{
	struct reuseport_key key = {};
	struct search s = {.below = ~0ULL};
	struct bpf_sock *sk = ctx->sk;
	const struct reuseport_group *g;

	key.family = (__u16)sk->family;
	key.port = (__u16)sk->src_port;
	key.dev = sk->bound_dev_if;
	if (key.family == AF_INET_) {
		key.addr.a4 = sk->src_ip4;
	} else {
		key.addr.a32[0] = sk->src_ip6[0];
		key.addr.a32[1] = sk->src_ip6[1];
		key.addr.a32[2] = sk->src_ip6[2];
		key.addr.a32[3] = sk->src_ip6[3];
	}
	g = bpf_map_lookup_elem(&dip_reuse_ports, &key);
	if (!g)
		return SK_PASS;
	s.group = g;
	s.client = hash_client(ctx);
	for (int i = 0; i < TRIES; i++) {
		__u32 slot;

		s.found = REUSEPORT_MEMBERS;
		s.best = 0;
		bpf_loop(g->n, search_one, &s, 0);
		if (s.found >= REUSEPORT_MEMBERS)
			break;
		slot = g->member[s.found].slot;
		if (!is_connected(&g->member[s.found]) &&
		    !bpf_sk_select_reuseport(ctx, &dip_reuse_socks, &slot, 0))
			break;
		s.below = s.best;
	}
	return SK_PASS;
}

/* ---- iterators that list SO_REUSEPORT sockets ---- */

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct bpf_prog_aux {
	char name[16];
};

struct bpf_prog {
	struct bpf_prog_aux *aux;
};

struct sock_reuseport {
	struct bpf_prog *prog;
};

struct inode {
	unsigned long i_ino;
};

struct socket_alloc {
	struct inode vfs_inode;
};

struct sock_common___group {
	__be32 skc_rcv_saddr;
	__u16 skc_num;
	unsigned short skc_family;
	volatile unsigned char skc_state;
	int skc_bound_dev_if;
	struct in6_addr___group {
		__u8 bytes[16];
	} skc_v6_rcv_saddr;
	struct atomic64___group {
		__s64 counter;
	} skc_cookie;
};

struct sock___group {
	struct sock_common___group __sk_common;
	struct socket *sk_socket;
	struct sock_reuseport *sk_reuseport_cb;
};

struct bpf_iter__udp {
	struct bpf_iter_meta *meta;
	struct udp_sock *udp_sk;
};

struct bpf_iter__tcp {
	struct bpf_iter_meta *meta;
	struct sock_common *sk_common;
};

#pragma clang attribute pop

static __always_inline __u8 chooser_of(struct bpf_prog *prog)
{
	char name[16] = {};

	if (!prog)
		return REUSEPORT_KERNEL;
	BPF_CORE_READ_INTO(&name, prog, aux, name);
	return __builtin_memcmp(name, OUR_NAME, sizeof(OUR_NAME)) ? REUSEPORT_OWN : REUSEPORT_OURS;
}

static __always_inline void emit_socket(struct bpf_iter_meta *meta, void *sk)
{
	struct sock___group *s = sk;
	struct sock_reuseport *group = BPF_CORE_READ(s, sk_reuseport_cb);
	struct socket_alloc *file = (void *)BPF_CORE_READ(s, sk_socket);
	struct reuseport_sock out = {};

	if (!group)
		return;
	out.sock = (__u64)sk;
	out.group = (__u64)group;
	out.cookie = BPF_CORE_READ(s, __sk_common.skc_cookie.counter);
	out.inode = BPF_CORE_READ(file, vfs_inode.i_ino);
	out.connected = BPF_CORE_READ(s, __sk_common.skc_state) == TCP_ESTABLISHED_;
	out.key.family = BPF_CORE_READ(s, __sk_common.skc_family);
	out.key.port = BPF_CORE_READ(s, __sk_common.skc_num);
	out.key.dev = BPF_CORE_READ(s, __sk_common.skc_bound_dev_if);
	if (out.key.family == AF_INET6_)
		bpf_core_read(&out.key.addr, sizeof(out.key.addr), &s->__sk_common.skc_v6_rcv_saddr);
	else
		out.key.addr.a4 = BPF_CORE_READ(s, __sk_common.skc_rcv_saddr);
	out.chooser = chooser_of(BPF_CORE_READ(group, prog));
	bpf_seq_write(meta->seq, &out, sizeof(out));
}

SEC("iter/udp")
int reuseport_udp(struct bpf_iter__udp *ctx)
{
	struct udp_sock *sk = ctx->udp_sk;

	if (sk)
		emit_socket(ctx->meta, sk);
	return 0;
}

SEC("iter/tcp")
int reuseport_tcp(struct bpf_iter__tcp *ctx)
{
	struct sock_common___group *skc = (void *)ctx->sk_common;

	if (skc && BPF_CORE_READ(skc, skc_state) == TCP_LISTEN_)
		emit_socket(ctx->meta, skc);
	return 0;
}

char _license[] SEC("license") = "GPL";
