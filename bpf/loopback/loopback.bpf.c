// SPDX-License-Identifier: GPL-2.0
/*
 * Redirects loopback TCP and UDP traffic whose ends are on two nodes. Packets from the local end go to the
 * virtual device of ssi-streams, and packets that ssi-streams writes to that device are received on lo. See
 * userland/streams/README.md.
 */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/pkt_cls.h>
#include <linux/tcp.h>
#include <linux/udp.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "bpf/migrate/lo_block_mode.h"
#include "loopback_call.h"
#include "loopback_datagram.h"
#include "loopback_fragment.h"
#include "loopback_pair.h"
#include "loopback_syn.h"
#include "loopback_tag.h"
#include "loopback_tunnel_udp.h"
#include "loopback_way.h"
#include "vmlinux.h"

#include "loopback_away.h"
#include "loopback_per_node.h"

#define AF_INET	    2 /* <sys/socket.h> cannot be included in BPF code */
#define SOCK_STREAM 1
#define LOOPBACK    1 /* ifindex of lo in every network namespace */
#define NOWHERE	    0 /* an invalid ifindex */

const volatile __u32 device; /* ifindex of the ssi-streams device */
__u32 rests;		     /* no traffic spans nodes, so let every packet pass */
/* One bit per port whose listener is migrating to or from this node. */
__u8 moving_ports[65536 / 8];

struct pairs {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 2 * LOOPBACK_FEW + LOOPBACK_PLACES);
	__type(key, struct loopback_pair);
	__type(value, struct loopback_way);
} split_conns SEC(".maps");

/*
 * Overflow map for entries that do not fit in `split_conns`. A large hash map is slow to create and needs memory
 * in proportion to its maximum size, so ssi-streams creates this one on demand
 * (userland/lib/bpf/network/loopback.c).
 */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, 1);
	__type(key, __u32);
	__array(values, struct pairs);
} more SEC(".maps");

static __always_inline void put_ipv4(__u8 *to, __be32 addr)
{
	to[10] = to[11] = 0xff;
	__builtin_memcpy(to + 12, &addr, sizeof(addr));
}

/*
 * Return the transport header of an IPv6 packet, or NULL. A packet above 64 KB has a jumbo hop-by-hop
 * header until the kernel segments it for the device, and a datagram may have a fragment header. Both have 8 bytes.
 */
static __always_inline void *skip_extension(struct ipv6hdr *v6, void *end, __u8 protocol)
{
	struct ipv6_opt_hdr *next = (void *)(v6 + 1);

	if (v6->nexthdr == protocol)
		return next;
	if (v6->nexthdr != IPPROTO_HOPOPTS && (v6->nexthdr != IPPROTO_FRAGMENT || protocol != IPPROTO_UDP))
		return NULL;
	if ((void *)(next + 1) > end || next->nexthdr != protocol || next->hdrlen)
		return NULL;
	return (void *)next + 8;
}

/*
 * Read the addresses into p and return the transport header. Return NULL for another protocol or for a
 * fragment of a TCP segment. Of a datagram, only the first fragment may be passed.
 */
static __always_inline void *read_ip(struct __sk_buff *skb, void *data, void *end, __u8 protocol,
				     struct loopback_pair *p)
{
	struct iphdr *v4 = data;
	struct ipv6hdr *v6 = data;

	if (skb->protocol == bpf_htons(ETH_P_IP) && (void *)(v4 + 1) <= end && v4->protocol == protocol &&
	    (protocol == IPPROTO_UDP || !(v4->frag_off & bpf_htons(V4_MORE | V4_OFFSET)))) {
		put_ipv4(p->from.addr, v4->saddr);
		put_ipv4(p->to.addr, v4->daddr);
		return data + v4->ihl * 4;
	}
	if (skb->protocol == bpf_htons(ETH_P_IPV6) && (void *)(v6 + 1) <= end) {
		__builtin_memcpy(p->from.addr, &v6->saddr, sizeof(p->from.addr));
		__builtin_memcpy(p->to.addr, &v6->daddr, sizeof(p->to.addr));
		return skip_extension(v6, end, protocol);
	}
	return NULL;
}

static __always_inline __u32 caller_home(struct __sk_buff *skb)
{
	__u32 home = 0;

	for (int i = 1; i <= LEVELS && !home; i++)
		home = home_of(bpf_skb_ancestor_cgroup_id(skb, i));
	return home & ~LOOPBACK_HOME_LISTEN;
}

/* The verifier forbids arithmetic on a socket pointer, but not on a copy. Linux 6.1 has no bpf_rdonly_cast(). */
static __always_inline __u32 owner_home(const struct bpf_sock *of)
{
	const struct sock *sk;

	bpf_probe_read_kernel(&sk, sizeof(sk), &of);
	return socket_home(sk);
}

/* The caller must release the socket. */
static __always_inline struct bpf_sock *find_socket(struct __sk_buff *skb, const struct loopback_pair *p,
						    __be16 from, bool datagram)
{
	const bool four = skb->protocol == bpf_htons(ETH_P_IP);
	struct bpf_sock_tuple t = {};

	if (four) {
		__builtin_memcpy(&t.ipv4.saddr, p->from.addr + 12, 4);
		__builtin_memcpy(&t.ipv4.daddr, p->to.addr + 12, 4);
		t.ipv4.sport = from;
		t.ipv4.dport = p->to.port;
	} else {
		__builtin_memcpy(t.ipv6.saddr, p->from.addr, 16);
		__builtin_memcpy(t.ipv6.daddr, p->to.addr, 16);
		t.ipv6.sport = from;
		t.ipv6.dport = p->to.port;
	}
	return datagram ? bpf_sk_lookup_udp(skb, &t, four ? sizeof(t.ipv4) : sizeof(t.ipv6),
					    BPF_F_CURRENT_NETNS, 0)
			: bpf_sk_lookup_tcp(skb, &t, four ? sizeof(t.ipv4) : sizeof(t.ipv6),
					    BPF_F_CURRENT_NETNS, 0);
}

/* Return the state of the socket that would receive this direction, or 0. A socket in TIME_WAIT is not found. */
static __always_inline __u32 receiver_state(struct __sk_buff *skb, const struct loopback_pair *p)
{
	struct bpf_sock *sk = find_socket(skb, p, p->from.port, false);
	__u32 state;

	if (!sk)
		return 0;
	state = sk->state;
	bpf_sk_release(sk);
	return state;
}

/*
 * Find the local socket that would receive the packet. A TCP lookup uses source port 0, which no socket
 * has, so that it finds the listener and not the remains of an older connection with the same ports. A UDP
 * lookup uses the real source port, so that a connected socket matches.
 */
static __always_inline struct loopback_listener find_receiver(struct __sk_buff *skb,
							      const struct loopback_pair *p, bool datagram)
{
	struct bpf_sock *sk = find_socket(skb, p, datagram ? p->from.port : 0, datagram);
	struct loopback_listener l = {};

	if (!sk)
		return l;
	l.is = true;
	l.all = sk->family == AF_INET ? !sk->src_ip4
				      : !(sk->src_ip6[0] | sk->src_ip6[1] | sk->src_ip6[2] | sk->src_ip6[3]);
	l.home = owner_home(sk);
	l.all &= !(l.home & LOOPBACK_HOME_LISTEN);
	bpf_sk_release(sk);
	return l;
}

static __always_inline void *overflow_map(void)
{
	const __u32 first = 0;

	return bpf_map_lookup_elem(&more, &first);
}

/* Return NULL if the connection is not split across nodes. */
static __always_inline struct loopback_way *find_route(const struct loopback_pair *p)
{
	struct loopback_way *way = bpf_map_lookup_elem(&split_conns, p);
	void *rest;

	if (way)
		return way;
	rest = overflow_map();
	return rest ? bpf_map_lookup_elem(rest, p) : NULL;
}

static __always_inline bool add_entry(const struct loopback_pair *p, struct loopback_way way)
{
	void *rest;

	if (bpf_map_update_elem(&split_conns, p, &way, BPF_ANY) == 0)
		return true;
	rest = overflow_map();
	return rest && bpf_map_update_elem(rest, p, &way, BPF_ANY) == 0;
}

/* Delete stale entries left by an older connection with the same ports. */
static __always_inline void delete_stale_pair(const struct loopback_pair *p)
{
	struct loopback_pair back = {.from = p->to, .to = p->from};
	void *rest = overflow_map();

	bpf_map_delete_elem(&split_conns, p);
	bpf_map_delete_elem(&split_conns, &back);
	if (rest) {
		bpf_map_delete_elem(rest, p);
		bpf_map_delete_elem(rest, &back);
	}
}

static __always_inline bool has_port(const __u8 *ports, __be16 port)
{
	return ports[port / 8] & 1 << port % 8;
}

static __always_inline int redirect_tagged(struct __sk_buff *skb, __u32 tag)
{
	if (bpf_skb_store_bytes(skb, ETH_ALEN, &tag, sizeof(tag), 0) < 0)
		return TC_ACT_SHOT;
	return (int)bpf_redirect(device, 0);
}

static __always_inline __u32 payload_size(struct __sk_buff *skb, const struct tcphdr *tcp)
{
	__u64 at = (__u64)((void *)tcp - (void *)(long)skb->data);

	barrier_var(at); /* the verifier rejects a 32-bit pointer difference */
	return skb->len - (__u32)at - tcp->doff * 4;
}

/*
 * Return the sending TCP socket. NULL means no socket, or a request or TIME_WAIT socket; such segments
 * carry no data.
 */
static __always_inline struct bpf_tcp_sock *sender(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk ? bpf_sk_fullsock(skb->sk) : NULL;

	return sk && sk->type == SOCK_STREAM ? bpf_tcp_sock(sk) : NULL;
}

/* ---- SYNs in the tunnel ---- */

#define CALLS_SIZE (64 << 10)

struct loopback_gate gate;

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, LOOPBACK_LEASES);
	__type(key, struct loopback_socket);
	__type(value, struct loopback_lease);
} leases SEC(".maps");

/* netd writes this map. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64);
} generation SEC(".maps");

/* Maps the ifindex of each tunnel that works and takes SYNs to its loopback_way.room. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 256);
	__type(key, __u32);
	__type(value, __u32);
} syn_tunnels SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, CALLS_SIZE);
} new_calls SEC(".maps");

/*
 * Add the entries of a connection and report it. Existing entries are taken over only if they use the same tunnel, so that
 * no end is migrating or on a third node.
 */
static __always_inline bool add_call(const struct loopback_pair *p, __u32 interface, bool is_client)
{
	const struct loopback_pair back = {.from = p->to, .to = p->from};
	const struct loopback_pair *own = is_client ? p : &back, *other = is_client ? &back : p;
	const __u32 *room = bpf_map_lookup_elem(&syn_tunnels, &interface);
	const struct loopback_way *old = find_route(own);
	struct loopback_new_call *call;

	if (!room || (old ? old->interface != interface : !!find_route(other)))
		return false;
	call = bpf_ringbuf_reserve(&new_calls, sizeof(*call), 0);
	if (!call)
		return false;
	*call = (struct loopback_new_call){*p, interface, *room, is_client};
	if (!add_entry(other, (struct loopback_way){}) ||
	    !add_entry(own, (struct loopback_way){.interface = interface, .room = *room, .syn_ack = 1})) {
		bpf_ringbuf_discard(call, BPF_RB_NO_WAKEUP);
		return false;
	}
	bpf_ringbuf_submit(call, bpf_ringbuf_query(&new_calls, BPF_RB_AVAIL_DATA) > CALLS_SIZE / 4
					 ? BPF_RB_FORCE_WAKEUP
					 : BPF_RB_NO_WAKEUP);
	return true;
}

/* The addition is a memory barrier only if its result is used. */
static __always_inline bool enter_gate(void)
{
	return __sync_fetch_and_add(&gate.users, 1) != ~0U && *(volatile __u32 *)&gate.is_open;
}

static __always_inline void leave_gate(void)
{
	__u32 users = __sync_fetch_and_sub(&gate.users, 1);

	barrier_var(users);
}

/* Return the tunnel to the server's node, or 0 if netd must be asked. */
static __always_inline __u32 leased_tunnel(const struct loopback_end *server, __u32 home)
{
	const struct loopback_socket key = {*server, home & LOOPBACK_HOME_NUMBER};
	const struct loopback_lease *lease = bpf_map_lookup_elem(&leases, &key);
	const __u64 *current = bpf_map_lookup_elem(&generation, &(__u32){0});

	return lease && current && lease->generation == *current && bpf_ktime_get_boot_ns() < lease->until_ns ? lease->interface : 0;
}

/* Send a clone of the SYN through the tunnel, or return false. A repeated SYN may follow a loss or a migration. */
static __always_inline bool send_syn(struct __sk_buff *skb, const struct loopback_pair *p,
				     const struct tcphdr *tcp, __u32 home)
{
	const __u32 interface = leased_tunnel(&p->to, home);
	const struct bpf_tcp_sock *tp = sender(skb);
	bool is_added;

	if (!interface || !tp || tp->total_retrans || payload_size(skb, tcp) ||
	    !plain_offset(skb, IPPROTO_TCP))
		return false;
	is_added = enter_gate() && add_call(p, interface, true);
	leave_gate();
	if (is_added && change_protocol(skb, IPPROTO_TCP, SYN_PROTOCOL))
		bpf_clone_redirect(skb, interface, 0);
	return is_added;
}

/* Is there a listener for this SYN from another node, and no socket with its ports? */
static __always_inline bool is_acceptable(struct __sk_buff *skb, const struct loopback_pair *p)
{
	const struct loopback_pair back = {.from = p->to, .to = p->from};
	const __u32 server = receiver_state(skb, p);

	return (server ? server == BPF_TCP_LISTEN : find_receiver(skb, p, false).is) &&
	       !receiver_state(skb, &back);
}

static __always_inline bool accept_syn(struct __sk_buff *skb, const struct loopback_pair *p)
{
	const bool is_added = enter_gate() && !has_port(moving_ports, p->to.port) && is_acceptable(skb, p) &&
			      add_call(p, skb->ifindex, false);

	leave_gate();
	return is_added;
}

/* ---- new connections ---- */

/*
 * Handle a SYN. Unless a local listener is responsible, redirect it to ssi-streams, which finds the node
 * that is. Nothing is decided while the port's listener migrates, because neither its final node nor its home
 * is known here.
 */
static __always_inline int handle_syn(struct __sk_buff *skb, const struct loopback_pair *p,
				      const struct tcphdr *tcp)
{
	__u32 home = caller_home(skb);
	bool routed = loopback_is_localhost(&p->to) && skb->mark != LOOPBACK_MARK_RESENT;

	if (routed && has_port(moving_ports, p->to.port))
		return redirect_tagged(skb, LOOPBACK_TAG_DEFERRED);
	if (routed && find_route(p) && receiver_state(skb, p) == BPF_TCP_ESTABLISHED)
		return redirect_tagged(skb, LOOPBACK_TAG_TAKEN);
	if (!routed || loopback_connect_is_local(home, is_per_node(home, p->to.port, false),
						 find_receiver(skb, p, false))) {
		delete_stale_pair(p);
		return TC_ACT_UNSPEC;
	}
	if (send_syn(skb, p, tcp, home))
		return (int)bpf_redirect(NOWHERE, 0); /* see forward_frame() */
	return add_entry(p, (struct loopback_way){}) ? redirect_tagged(skb, home) : TC_ACT_UNSPEC;
}

/* ---- datagrams ---- */

static __always_inline bool read_datagram(struct __sk_buff *skb, struct loopback_pair *p)
{
	void *data = (void *)(long)skb->data, *end = (void *)(long)skb->data_end;
	struct udphdr *udp = read_ip(skb, data + ETH_HLEN, end, IPPROTO_UDP, p);

	if (!udp || (void *)(udp + 1) > end)
		return false;
	p->from.port = udp->source;
	p->to.port = udp->dest;
	return true;
}

/* Match 127.255.255.255, the loopback broadcast address. */
static __always_inline bool is_broadcast(const struct loopback_end *e)
{
	return e->addr[10] == 0xff && (e->addr[13] & e->addr[14] & e->addr[15]) == 0xff;
}

/* Redirect the datagram to ssi-streams, with metadata in the source MAC field. */
static __always_inline int redirect_datagram(struct __sk_buff *skb, struct loopback_meta word)
{
	if (bpf_skb_store_bytes(skb, ETH_ALEN, &word, sizeof(word), 0) < 0)
		return TC_ACT_SHOT;
	return (int)bpf_redirect(device, 0);
}

/*
 * Check a datagram from another node. This runs on lo because only there does the lookup find a socket
 * bound to lo. If the receiver is missing or has a different home node (an unrelated program may use the
 * port), return the datagram to ssi-streams as refused.
 */
static __always_inline int datagram_in(struct __sk_buff *skb, const struct loopback_pair *p)
{
	struct loopback_meta word;
	struct loopback_listener l = find_receiver(skb, p, true);

	skb->mark = 0;
	/* the ssi-streams device classified it as PACKET_OTHERHOST */
	bpf_skb_change_type(skb, PACKET_HOST);
	if (bpf_skb_load_bytes(skb, ETH_ALEN, &word, sizeof(word)) < 0)
		return TC_ACT_SHOT;
	if (l.is && loopback_same_home(l.home, word.home))
		return TC_ACT_UNSPEC;
	word.refused = 1;
	return redirect_datagram(skb, word);
}

/*
 * Route each datagram individually: deliver it locally if it has a local receiver that is neither migrating
 * nor gone to another node.
 */
static __always_inline int datagram_out(struct __sk_buff *skb, const struct loopback_pair *p)
{
	const struct loopback_pair away = {.to = p->to};
	struct loopback_meta word = {};
	struct loopback_listener l;
	bool from_per_node;
	__u32 home;

	if (skb->mark == LOOPBACK_MARK_REMOTE)
		return datagram_in(skb, p);
	if (!loopback_is_localhost(&p->to) || is_broadcast(&p->to) || skb->mark == LOOPBACK_MARK_RESENT)
		return TC_ACT_UNSPEC;
	home = caller_home(skb); /* done last, because it is slow */
	word.home = home & LOOPBACK_HOME_NUMBER;
	l = find_receiver(skb, p, true);
	from_per_node = loopback_uses_node(home) && is_per_node(l.home, p->from.port, true);
	/* ssi-streams would look for the receiver of a per-node service's reply in the wrong home. */
	if ((from_per_node || !find_route(&away)) &&
	    loopback_datagram_is_local(home, from_per_node, is_per_node(home, p->to.port, true), l))
		return TC_ACT_UNSPEC;
	if (channel_send(skb, &(struct loopback_socket){p->to, word.home}))
		return (int)bpf_redirect(NOWHERE, 0); /* see forward_frame() */
	return redirect_datagram(skb, word);
}

/* Handle any packet except TCP. */
static __always_inline int other_out(struct __sk_buff *skb, struct loopback_pair *p)
{
	struct udp_fragment fragment = {};
	int verdict;

	read_fragment(skb, &fragment);
	if (fragment.is_later)
		return follows_redirected(&fragment) ? (int)bpf_redirect(device, 0) : TC_ACT_UNSPEC;
	verdict = read_datagram(skb, p) ? datagram_out(skb, p) : TC_ACT_UNSPEC;
	if (fragment.has_more && verdict == TC_ACT_REDIRECT)
		note_redirected(&fragment);
	return verdict;
}

/* ---- TCP connections split across nodes ---- */

/* Read the 4-tuple into p and return the TCP header, or NULL if the packet is not TCP. */
static __always_inline struct tcphdr *read_tcp(struct __sk_buff *skb, struct loopback_pair *p)
{
	void *data = (void *)(long)skb->data, *end = (void *)(long)skb->data_end;
	struct tcphdr *tcp = read_ip(skb, data + ETH_HLEN, end, IPPROTO_TCP, p);

	if (!tcp || (void *)(tcp + 1) > end)
		return NULL;
	p->from.port = tcp->source;
	p->to.port = tcp->dest;
	return tcp;
}

/*
 * Should this segment use the in-kernel tunnel instead of ssi-streams? The tunnel is used only after all
 * data sent through ssi-streams has been acknowledged, which prevents reordering. Retransmissions always go
 * through ssi-streams, because the tunnel may just have failed.
 */
static __always_inline bool use_tunnel(struct __sk_buff *skb, struct loopback_way *way,
				       const struct tcphdr *tcp, __u32 size)
{
	bool fits = way->interface && skb->len <= way->room && (!tcp->syn || way->syn_ack);
	struct bpf_tcp_sock *tp = sender(skb);
	__u32 seq = bpf_ntohl(tcp->seq);
	bool again;

	if (!tp)
		return fits;
	again = size && (__s32)(tp->snd_nxt - seq) > 0;
	if (fits && !again && (!way->behind || (__s32)(tp->snd_una - way->until) >= 0)) {
		way->behind = 0;
		return true;
	}
	way->until = seq + size;
	way->behind = 1;
	return false;
}

/*
 * Forward a segment to the node of the other end. The tunnel gets a clone that belongs to no socket, so
 * that rules that confine a program to localhost (IPAddressAllow=localhost, per-user firewall rules) do not
 * block it between the nodes. Those rules have already seen the original, which is dropped here.
 */
static __always_inline int forward_frame(struct __sk_buff *skb, struct loopback_way *way,
					 const struct tcphdr *tcp)
{
	__u32 size = payload_size(skb, tcp), interface = way->interface;

	if (!use_tunnel(skb, way, tcp, size))
		return (int)bpf_redirect(device, 0);
	__sync_fetch_and_add(&way->sent, size);
	bpf_clone_redirect(skb, interface, 0);
	return (int)bpf_redirect(NOWHERE, 0); /* TCP would treat TC_ACT_SHOT as a full queue */
}

#define HEADS (ETH_HLEN + sizeof(struct ipv6hdr) + 60) /* maximum size of all headers */

/*
 * Give a packet from another node the Ethernet header that lo uses. A packet from a non-Ethernet device
 * first needs space for that header.
 */
static __always_inline bool write_eth_header(struct __sk_buff *skb)
{
	struct ethhdr eth = {.h_proto = (__be16)skb->protocol}, is;

	if (bpf_skb_load_bytes(skb, 0, &is, sizeof(is)) < 0 ||
	    (is.h_proto != eth.h_proto && bpf_skb_change_head(skb, ETH_HLEN, 0) < 0))
		return false;
	return bpf_skb_store_bytes(skb, 0, &eth, sizeof(eth), 0) == 0 &&
	       bpf_skb_pull_data(skb, skb->len < HEADS ? skb->len : HEADS) == 0;
}

/* The destination MAC field tells ssi-streams from which tunnel the packet has come. */
static __always_inline int redirect_from_tunnel(struct __sk_buff *skb)
{
	const __u32 from = skb->ifindex;

	return bpf_skb_store_bytes(skb, 0, &from, sizeof(from), 0) < 0 ? TC_ACT_SHOT
								       : (int)bpf_redirect(device, 0);
}

/*
 * An admitted datagram takes the same path as one that ssi-streams writes to its device. That also removes its IPsec state,
 * for which lo has no policy.
 */
static __always_inline int datagram_from_tunnel(struct __sk_buff *skb, __u32 udp)
{
	struct loopback_label label;
	struct loopback_inbound *c = channel_receive(skb, udp, &label);
	struct loopback_meta word = {};
	struct loopback_pair p = {};

	if (!c || !read_datagram(skb, &p))
		return TC_ACT_SHOT;
	if (!channel_admit(c, &p.from, bpf_ntohs(label.number)))
		return bpf_skb_store_bytes(skb, ETH_ALEN, &label, sizeof(label), 0) < 0
			       ? TC_ACT_SHOT
			       : redirect_from_tunnel(skb);
	word.home = c->home;
	if (bpf_skb_store_bytes(skb, ETH_ALEN, &word, sizeof(word), 0) < 0)
		return TC_ACT_SHOT;
	return (int)bpf_redirect(device, BPF_F_INGRESS);
}

static __always_inline int syn_from_tunnel(struct __sk_buff *skb)
{
	struct loopback_pair p = {};

	if (!change_protocol(skb, SYN_PROTOCOL, IPPROTO_TCP) || !read_tcp(skb, &p))
		return TC_ACT_SHOT;
	return accept_syn(skb, &p) ? (int)bpf_redirect(LOOPBACK, BPF_F_INGRESS) : redirect_from_tunnel(skb);
}

/* ---- programs ---- */

SEC("tcx/egress")
int loopback_out(struct __sk_buff *skb)
{
	struct loopback_pair p = {};
	struct loopback_way *way;
	struct tcphdr *tcp;

	if (rests)
		return TC_ACT_UNSPEC;
	tcp = read_tcp(skb, &p);
	if (!tcp)
		return other_out(skb, &p);
	if (tcp->syn && !tcp->ack)
		return handle_syn(skb, &p, tcp);
	if (skb->mark == CRIU_MARK) /* it repeats the other end's FIN or RST for a restored socket */
		return TC_ACT_UNSPEC;
	way = find_route(&p);
	return way ? forward_frame(skb, way, tcp) : TC_ACT_UNSPEC;
}

SEC("tcx/ingress")
int loopback_in(struct __sk_buff *skb)
{
	struct loopback_pair p = {};

	if (!read_datagram(skb, &p))
		return (int)bpf_redirect(LOOPBACK, BPF_F_INGRESS);
	skb->mark = LOOPBACK_MARK_REMOTE;
	return (int)bpf_redirect(LOOPBACK, 0);
}

/*
 * Receive a packet from another node's in-kernel tunnel. Deliver it directly if its destination is local
 * and not migrating. Otherwise pass it to ssi-streams.
 * Plain SYNs are dropped, because any program on the other node could bind a socket to the tunnel
 * interface and connect to any port here.
 */
SEC("tcx/ingress")
int loopback_node(struct __sk_buff *skb)
{
	struct loopback_pair p = {}, back;
	struct loopback_way *way;
	struct tcphdr *tcp;
	__u32 udp;

	if (!write_eth_header(skb))
		return TC_ACT_SHOT;
	udp = plain_offset(skb, CHANNEL_PROTOCOL);
	if (udp)
		return datagram_from_tunnel(skb, udp);
	if (plain_offset(skb, SYN_PROTOCOL))
		return syn_from_tunnel(skb);
	tcp = read_tcp(skb, &p);
	if (!tcp || (tcp->syn && !tcp->ack))
		return TC_ACT_SHOT;
	back = (struct loopback_pair){.from = p.to, .to = p.from};
	way = find_route(&back);
	if (way && way->interface == skb->ifindex && (!tcp->rst || tcp->ack)) { /* see tcp/closed_peer.h */
		__sync_fetch_and_add(&way->received, payload_size(skb, tcp));
		way->came++;
		return (int)bpf_redirect(LOOPBACK, BPF_F_INGRESS);
	}
	return redirect_from_tunnel(skb);
}

char _license[] SEC("license") = "GPL";
