/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * The tables of the distributed IP (dip), which netd writes and all data paths read.
 *
 * netd is the only writer, through mmap. The XDP, tc, sk_lookup and cgroup programs, the kernel module and
 * the tools read without locks and never wait. Everything that can change under traffic is updated with a
 * single aligned 64-bit store. Larger changes are prepared separately and published with such a store.
 */
#ifndef _UAPI_SSI_DIP_H
#define _UAPI_SSI_DIP_H

#include <linux/types.h>

/*
 * Protocol manual
 * ===============
 *
 * The tables are four BPF maps of type ARRAY with BPF_F_MMAPABLE, each with a single value (key 0), pinned
 * in /sys/fs/bpf/netssi under the names below. With a single value, the same C code can walk a table by
 * pointer in BPF, the kernel module, netd and the unit tests, and BPF programs can address it as global
 * data without a lookup.
 *
 *   dip_conf    struct dip_conf       node number, lease, VIPs, default responders, peers
 *   dip_ports   struct dip_ports      the owner of each port
 *   dip_flows   struct dip_bucket[N]  connections that are not on their port's node
 *   dip_groups  struct dip_groups     backends and hash buckets of load-balanced ports
 *
 * The other maps are:
 *
 *   dip_stats       PERCPU_ARRAY of struct dip_stats, keyed by VIP index or DIP_STATS_NO_VIP
 *   dip_port_stats  PERCPU_HASH of struct dip_port_stats, keyed by the index into dip_ports;
 *                   netd creates an entry for each port that this node serves
 *   dip_events      RINGBUF of struct dip_event: sockets that are opened and closed
 *   dip_wants       struct dip_wants: the traced flows (a table like the four above)
 *   dip_traces      RINGBUF of struct dip_trace: verdicts for the packets of traced flows
 *   dip_frags       LRU_HASH, private to the BPF programs
 *
 * dip_conf.abi and the value sizes show whether pinned tables match a program. netd leaves incompatible
 * tables to the programs that use them: it creates and fills new tables, then replaces the programs of the
 * pinned links one by one. Any change to the layout or meaning of a table must therefore raise DIP_ABI.
 *
 * Numbering. Nodes are numbered 1..1023, and 0 means no node. Each VIP has a node-local index 0..15 that is
 * fixed for its lifetime. Fields of type __be* are in network byte order, all others in host byte order.
 *
 * Lease. lease_expiry is a jiffies64 value. Once now >= lease_expiry, this node neither accepts nor sends
 * packets for any VIP. 0 means no lease.
 *
 * Port slots. FREE changes directly to OWNED, because no socket existed before. Every other change of owner
 * goes through HOLD:
 *
 *   OWNED{a} -> HOLD{owner a, next b} -> OWNED{b, RELEASING} -> OWNED{b}
 *                     \-> (abort) OWNED{a, RELEASING} -> OWNED{a}
 *
 * In HOLD the owner and the next owner queue arriving packets, and all other nodes drop them. In RELEASING
 * the owner reinjects its queue into the stack, and new packets are still appended to the queue to preserve
 * their order. EXCEPTIONS means that dip_flows may have entries for this port; without the flag that table
 * is not consulted. `epoch` counts changes of owner.
 *
 * LEASED marks an unclaimed port in a block of ephemeral ports that `owner` has leased. A claim overrides
 * the lease until the claim ends. SPARE means that the owner gives up the port on request unless one of its
 * own programs is using it as a source port.
 *
 * EXPECTED is independent of the state (dip_expected.h). Readers that predate the flag ignore it and steer
 * in the same way, so it needs no DIP_ABI of its own.
 *
 * Groups. The state GROUP marks a load-balanced port. `epoch` is the index into dip_groups. If this node
 * has a backend (member), `next` is 1 + its index in the group and `owner` is this node; otherwise `next`
 * is 0. The client's address, and without DIP_SLOT_CLIENT also its port, selects a hash bucket (struct
 * dip_share). The bucket names the backend that accepts new clients and all backends that may have older
 * connections. If there are several, each does a socket lookup (dip_group.h).
 *
 * A backend migrates with a single store to `node`. Meanwhile the slot is marked HELD on the source and
 * target nodes, and both queue the packets of all hash buckets in which the backend may have connections.
 * From `doubt_at` on, another node may consider this one failed and accept its new clients, so this node
 * does a socket lookup in every hash bucket and sends no resets.
 *
 * Flow exceptions. A bucket of dip_flows is one cache line with four 16-byte entries (ways). `addr` holds
 * the remote IPv4 address, zero-extended, or a 64-bit digest of the IPv6 address, keyed with flow_key. A
 * false match needs the same ports, the same VIP and a digest collision (2^-64, under a secret key), and
 * would break only the colliding client's connection.
 *
 * A flow is stored in its first bucket or, if that is full, in its second. The first bucket then has
 * DIP_WAY_OVERFLOW set in way 0, so a miss normally costs one cache line. If both are full, netd relocates
 * an entry to its alternate bucket; it copies before it clears, so readers always find the entry. An entry
 * is valid if its state is not DIP_FLOW_NONE. To add one, write addr and then word. To delete one, clear
 * word except for the overflow flag. Readers load word, addr, and word again.
 *
 *   DIP_FLOW_NODE  the flow belongs to way.node
 *   DIP_FLOW_HOLD  this node queues the flow (on the source and target of a migration)
 *   DIP_FLOW_DROP  this node drops the flow (on all other nodes during a migration)
 *
 * Traces. dip_wants.want[i] is written while its `on` field is 0 and is published by setting that field.
 * DIP_PICK_TRACE in vip_pick, which every decision reads anyway, shows whether any trace is active.
 *
 * VIPs. vips[side] is a perfect hash table: netd searches for a seed that maps all VIPs to different slots,
 * so a lookup is one masked load. A change is written to the inactive side and published through vip_pick,
 * which holds both seed and side. The old side is reused only after a grace period.
 *
 * Director mode. With DIP_VIP_FRONT, the network need not flood the shared MAC. The director, whose entry
 * has DIP_VIP_SPEAKS, advertises its own MAC and forwards frames using nets[index].peers (dip_front.h). A
 * frame from another node is forwarded again only by the port's previous owner (DIP_SLOT_LEFT), so no node
 * has to wait until the director learns of a change. For the same reason, the two nodes of a HOLD copy
 * unicast frames to each other.
 *
 * Tunnel. Any host or local user can send to the tunnel's port, with any source address. A node therefore writes a
 * secret token in place of the source MAC, and the receiver restores the MAC of the node that has this token.
 *
 * Own addresses. A VIP's interface has accept_local, so the data path takes over the kernel's check for packets
 * that claim one of this node's IPv4 addresses as their source.
 *
 * Default responders. homes[hash & 1023] is the node that answers for unowned ports. It is chosen by
 * rendezvous hashing over the live nodes, so all nodes agree.
 */

#define DIP_ABI 5

#define DIP_NODES_MAX	1024
#define DIP_NOBODY	0
#define DIP_VIPS_MAX	16
#define DIP_VIP_SLOTS	256
#define DIP_HOMES	1024
#define DIP_PEER_SLOTS	4096
#define DIP_SLOTS	(DIP_VIPS_MAX << 17)
#define DIP_WAYS	4
#define DIP_OWN_BUCKETS 1024

/*
 * SO_MARK of sockets that send from a VIP. The routes for this mark set the VIP as the source address. It
 * has none of the bits that Kubernetes, its network plugins and Tailscale use.
 */
#define DIP_SOURCE_MARK 0x00000068
/* The value that stands for DIP_SOURCE_MARK in checkpoint images. The dump and the restore translate it. */
#define DIP_SOURCE_MARK_OLD 0x00535349

/* The label of an IPv4 VIP, on nodes where it must be an address of the interface. */
#define DIP_ADDRESS_LABEL "netssi:vip"

#define DIP_PIN_DIR "/sys/fs/bpf/netssi"

/* index into dip_ports: vip << 17 | udp << 16 | port */
#define DIP_SLOT_INDEX(vip, udp, port) \
	((((__u32)(vip)) << 17 | ((udp) ? 1u << 16 : 0u) | (__u32)(port)) & (DIP_SLOTS - 1))

enum dip_slot_state {
	DIP_SLOT_FREE = 0,
	DIP_SLOT_OWNED = 1,
	DIP_SLOT_HOLD = 2,
	DIP_SLOT_GROUP = 3,
};

#define DIP_SLOT_EXCEPTIONS 0x01 /* dip_flows may have entries for this port */
#define DIP_SLOT_RELEASING  0x02 /* the hold queue is being reinjected */
#define DIP_SLOT_LEASED	    0x04 /* ephemeral port: for outgoing connections, not for listeners */
#define DIP_SLOT_SPARE	    0x08 /* leased port that any node may bind; the subsequent claim decides */
#define DIP_SLOT_CLIENT	    0x10 /* group: all connections of a client go to the same backend */
#define DIP_SLOT_HELD	    0x20 /* group: the local backend is migrating or its queue is draining */
#define DIP_SLOT_EXPECTED   0x40 /* TCP: a listener is expected, so no connection is refused */
#define DIP_SLOT_LEFT	    0x80 /* this node was the previous owner or responder of the port */

/* The state of one port. It is only updated as a whole, with one store to `word`. */
struct dip_slot {
	union {
		__u64 word;
		struct {
			__u16 owner;
			__u16 next; /* in HOLD: the next owner */
			__u8 state; /* enum dip_slot_state */
			__u8 flags; /* DIP_SLOT_* */
			__u16 epoch;
		};
	};
};

struct dip_ports {
	struct dip_slot slot[DIP_SLOTS];
};

#define DIP_GROUPS	  64
#define DIP_GROUP_SHARES  1024
#define DIP_GROUP_MEMBERS 32

/*
 * One hash bucket of a load-balanced port. Backends are identified by their index in the group. It is only
 * updated as a whole.
 */
struct dip_share {
	union {
		__u64 word;
		struct {
			__u32 may;  /* bit i: backend i may have connections in this bucket */
			__u8 first; /* backend that accepts new clients */
			__u8 also; /* the backup, or the previous backend until all nodes know `first`; else `first` */
			__u8 defers; /* `also` may still accept flooded SYNs, so `first` must not */
			__u8 pad;
		};
	};
};

struct dip_group {
	__u64 seed;
	__u64 doubt_at; /* jiffies64 from which peers may consider this node failed; 0: never */
	__u32 silent;	/* bit i: backend i misses heartbeats; `also` is the backup in its buckets */
	__u32 stood_in; /* bit i: this node accepted new clients of backend i; for netd's restart */
	__u16 moves_to; /* target of the local backend's current or last migration, or 0 */
	__u16 pad[3];
	__u16 node[DIP_GROUP_MEMBERS]; /* node of each backend */
	struct dip_share share[DIP_GROUP_SHARES];
};

struct dip_groups {
	struct dip_group group[DIP_GROUPS];
};

enum dip_flow_state {
	DIP_FLOW_NONE = 0,
	DIP_FLOW_NODE = 1,
	DIP_FLOW_HOLD = 2,
	DIP_FLOW_DROP = 3,
};

#define DIP_WAY_STATE	 0x07 /* enum dip_flow_state */
#define DIP_WAY_OVERFLOW 0x80 /* in way 0: also search the second bucket */

#define DIP_KEY_VIP  0x0f /* index of the VIP */
#define DIP_KEY_UDP  0x10
#define DIP_KEY_IPV6 0x20

struct dip_way {
	__u64 addr; /* IPv4 address or IPv6 digest */
	union {
		__u64 word;
		struct {
			__be16 rport; /* client's port */
			__be16 lport; /* VIP's port */
			__u8 key;     /* DIP_KEY_* */
			__u8 state;   /* DIP_WAY_* */
			__u16 node;
		};
	};
};

struct dip_bucket {
	struct dip_way way[DIP_WAYS];
};

/* An IPv4 or IPv6 address. IPv4 uses a4, and the remaining bytes are zero. */
union dip_addr {
	__be32 a4;
	__be32 a32[4];
	__u64 a64[2];
	__u8 a8[16];
};

#define DIP_INET  4
#define DIP_INET6 6

#define DIP_VIP_FRONT	0x01 /* director mode: one node receives client frames and forwards them */
#define DIP_VIP_SPEAKS	0x02 /* this node is the director */
#define DIP_VIP_UPLINKS 0x04 /* frames arrive on several interfaces, each with its own MAC */

struct dip_vip {
	union dip_addr addr;
	union {
		__u64 word;
		struct {
			__u8 mac[6]; /* the shared MAC, advertised in ARP payloads */
			__u8 family; /* DIP_INET, DIP_INET6; 0: empty slot */
			__u8 index;  /* 0..15 */
		};
	};
	__u32 ifindex; /* interface that has the VIP on this node */
	__u32 flags;   /* DIP_VIP_* */
};

#define DIP_PEER_PRESENT 0x01
#define DIP_PEER_TUNNEL	 0x02 /* the peer is reached through dip_net.tunnel_ifindex */
#define DIP_TOKEN_ESP	 0x04 /* for netd: the token has only been sent encrypted */
#define DIP_TOKEN_NONE	 0x08 /* COMPAT(0.6): such a node sends and expects the real MAC */

/* A node's MAC on the interface of a VIP. It is only updated as a whole. */
struct dip_peer {
	union {
		__u64 word;
		struct {
			__u8 mac[6];
			__u8 flags; /* DIP_PEER_* */
			__u8 pad;
		};
	};
};

/* How this node reaches the other nodes on the network of one VIP. */
struct dip_net {
	union dip_addr own;   /* this node's address on the interface */
	__u32 tunnel_ifindex; /* Ethernet tunnel to peers behind a router, or 0 */
	__u32 peer_seed;
	__u16 mss; /* MSS clamp for SYNs from the VIP, so that replies fit the tunnel; 0: none */
	__u16 pad[3];
	struct dip_peer peers[DIP_NODES_MAX];
	/* Maps a MAC to a node: the node's number is stored at one of two hashes of its MAC. */
	__u16 peer_slots[DIP_PEER_SLOTS];
};

#define DIP_PICK_TRACE (1ULL << 33)

struct dip_conf {
	/* The fields that every packet reads share one cache line. */
	__u32 abi;	    /* DIP_ABI */
	__u32 self;	    /* this node's number */
	__u64 lease_expiry; /* jiffies64 */
	__u64 vip_pick;	    /* DIP_PICK_TRACE | side << 32 | seed */
	__u64 flow_key;	    /* secret, set once before traffic */
	__u64 generation;   /* incremented when vips, homes or peers change */
	__u32 hold_ifindex; /* hold queue device, or 0 */
	__u32 mark;	    /* skb mark of released packets; random and non-zero */
	__u64 netns_cookie; /* only sockets in this network namespace are handled */
	__u32 vip_used;	    /* bit i: VIP index i is in use; bit 16 + i: that VIP is IPv6 */
	__u32 pad;

	struct dip_vip vips[2][DIP_VIP_SLOTS];
	__u16 homes[DIP_HOMES];
	struct dip_net nets[DIP_VIPS_MAX]; /* indexed by VIP index */
	struct dip_net tokens_in;	   /* its peers' MACs are the tokens that the other nodes send */
	struct dip_peer tokens_out[DIP_NODES_MAX];   /* the token for each node; 0 until that node knows it */
	__be32 own_addrs[DIP_OWN_BUCKETS][DIP_WAYS]; /* hash table; 0 marks a free way */
};

/* Direction of a packet; the first index into dip_stats.reason. */
enum dip_dir {
	DIP_IN = 0,
	DIP_OUT = 1,
};

#define DIP_REASONS_MAX 128

#define DIP_STATS_NO_VIP DIP_VIPS_MAX
#define DIP_STATS	 (DIP_VIPS_MAX + 1)

/* Counters per CPU and VIP. A packet is counted once, at the hook that gives its final verdict. */
struct dip_stats {
	__u64 reason[2][DIP_REASONS_MAX];
	__u64 events_lost; /* in DIP_STATS_NO_VIP only: the ring was full, so netd must rescan sockets */
};

/*
 * Per-CPU counters of the traffic that this node accepted, queued or sent for a port, indexed by enum
 * dip_dir.
 */
struct dip_port_stats {
	__u64 packets[2]; /* wire segments: a GSO or GRO packet counts as several */
	__u64 bytes[2];	  /* including the Ethernet header */
};

/*
 * A pending connection: the negotiated handshake parameters from which a local listener creates the
 * connection when the peer's next packet arrives. The map dip_pending (HASH) is private to the BPF programs
 * that netd has loaded.
 */
#define DIP_PENDING_MAX 4096

#define DIP_PENDING_WSCALE 0x01
#define DIP_PENDING_SACK   0x02
#define DIP_PENDING_TIMES  0x04 /* timestamps */
#define DIP_PENDING_ECN	   0x08
#define DIP_PENDING_USEC   0x10 /* timestamps are in microseconds */

struct dip_pending_key {
	union dip_addr raddr, laddr;
	__be16 rport, lport;
	__u8 family; /* DIP_INET, DIP_INET6 */
	__u8 pad[3];
};

struct dip_pending_conn {
	__u32 snt_isn, rcv_isn; /* initial sequence numbers, sent and received */
	__u16 mss;		/* the peer's MSS */
	__u8 snd_wscale;	/* the peer's window scale */
	__u8 rcv_wscale;
	__u8 flags; /* DIP_PENDING_* */
	__u8 pad[3];
};

#define DIP_WANTS_MAX 4

/* A flow to trace. An rport of 0 matches all ports of the client. */
struct dip_want {
	union dip_addr raddr, laddr;
	__be16 rport, lport;
	__u8 family;
	__u8 proto;
	__u8 pad[2];
	__u32 on; /* non-zero trace ID, reported in dip_trace.want; written last */
	__u32 pad2;
};

struct dip_wants {
	struct dip_want want[DIP_WANTS_MAX];
};

/* The hook at which a verdict was made. */
#define DIP_WHERES(W)                                                \
	W(XDP, "xdp", "first filter, before the stack")              \
	W(TC_IN, "in", "interface ingress")                          \
	W(TC_TAP, "queue", "released from the hold queue")           \
	W(TC_OUT, "out", "interface egress: a reply from this node") \
	W(TO_VIP, "inside", "interface egress: a local program sends to a VIP")

enum dip_where {
#define DIP_WHERE_ENUM(name, text, help) DIP_WHERE_##name,
	DIP_WHERES(DIP_WHERE_ENUM)
#undef DIP_WHERE_ENUM
		DIP_WHERE_COUNT,
};

struct dip_trace {
	__u64 time; /* CLOCK_MONOTONIC, ns */
	__u32 want; /* dip_want.on */
	__u32 len;  /* frame length; covers several segments with GSO or GRO */
	__u32 ifindex;
	__u32 seq; /* TCP, host order */
	__be16 rport, lport;
	__u16 node;	/* node that accepts the packet, if known */
	__u8 where;	/* enum dip_where */
	__u8 verdict;	/* enum dip_verdict */
	__u8 reason;	/* enum dip_reason */
	__u8 tcp_flags; /* as on the wire, or 0 if unavailable */
	__u8 flags;	/* DIP_F_* of the flow */
	__u8 pad[5];
};

/*
 * Socket events of applications (cgroup ssi.slice and below). A socket is identified by `cookie`. LISTEN
 * and BIND are reported once per successful call. The end of a socket is reported once, whatever its cause
 * (close, shutdown, SIGKILL, last reference dropped).
 */
enum dip_event_type {
	DIP_EV_LISTEN = 1,   /* a TCP socket started listening */
	DIP_EV_UNLISTEN = 2, /* a TCP socket stopped listening */
	DIP_EV_BIND = 3,     /* a UDP socket was bound */
	DIP_EV_UNBIND = 4,   /* a UDP socket was closed */
	DIP_EV_REFUSED = 5,  /* bind() failed with EADDRINUSE */
};

#define DIP_EV_EPHEMERAL 0x01 /* the program asked for port 0 */

struct dip_event {
	__u8 type;   /* enum dip_event_type */
	__u8 family; /* DIP_INET, DIP_INET6 (:: is dual stack) */
	__u8 proto;  /* IPPROTO_TCP, IPPROTO_UDP */
	__u8 flags;  /* DIP_EV_* */
	__u16 port;
	__u16 owner;	     /* for REFUSED: the node that owns the port */
	union dip_addr addr; /* zero for the wildcard address */
	__u64 cookie;	     /* socket cookie */
	__u64 netns_cookie;
	__u64 cgroup; /* ID of the cgroup that created the socket */
	__u32 pid;    /* calling process; 0 for UNLISTEN and UNBIND */
	char comm[16];
	__u32 pad;
};

#define DIP_ABI_ASSERT(what) _Static_assert(what, #what)
#ifdef __cplusplus
#undef DIP_ABI_ASSERT
#define DIP_ABI_ASSERT(what) static_assert(what, #what)
#endif
DIP_ABI_ASSERT(sizeof(struct dip_slot) == 8);
DIP_ABI_ASSERT(sizeof(struct dip_share) == 8);
DIP_ABI_ASSERT(sizeof(struct dip_group) == 32 + 64 + 8192);
DIP_ABI_ASSERT(sizeof(struct dip_way) == 16);
DIP_ABI_ASSERT(sizeof(struct dip_bucket) == 64);
DIP_ABI_ASSERT(sizeof(struct dip_vip) == 32);
DIP_ABI_ASSERT(sizeof(struct dip_peer) == 8);
DIP_ABI_ASSERT(sizeof(struct dip_net) == 32 + 8192 + 8192);
DIP_ABI_ASSERT(sizeof(struct dip_conf) == 64 + 16384 + 2048 + 17 * sizeof(struct dip_net) + 8192 + 16384);
DIP_ABI_ASSERT(sizeof(struct dip_event) == 72);
DIP_ABI_ASSERT(sizeof(struct dip_want) == 48);
DIP_ABI_ASSERT(sizeof(struct dip_trace) == 40);

#endif /* _UAPI_SSI_DIP_H */
