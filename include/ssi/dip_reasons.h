/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The reasons for steering verdicts. This list generates the enum, the counters, the texts of `netctl
 * stats` and traces, and REASONS.md.
 *
 * The format is R(NAME, VERDICT, "explanation"). Append new reasons at the end: their numbers index pinned
 * counters and are exchanged between nodes that run adjacent releases.
 */
#ifndef SSI_DIP_REASONS_H
#define SSI_DIP_REASONS_H

/* Verdicts, which the data paths translate into XDP_*, TC_ACT_* and NF_*. */
#define DIP_VERDICTS(V)                                                      \
	V(PASS, "not cluster traffic; left to the stack or another program") \
	V(ACCEPT, "accepted by this node")                                   \
	V(DROP, "dropped by this node; another node may accept it")          \
	V(FORWARD, "forwarded once to the given node")                       \
	V(HOLD, "queued until the migration completes or aborts")            \
	V(LOOK, "load-balanced: the backend that has the connection accepts it")

#define DIP_REASONS(R)                                                                               \
	/* not cluster traffic */                                                                    \
	R(NOT_IP, PASS, "neither IPv4 nor IPv6")                                                     \
	R(NOT_VIP, PASS, "the address is not a VIP")                                                 \
	R(ETH_SHORT, PASS, "frame ends inside the Ethernet or VLAN header")                          \
	R(VLAN_DEEP, PASS, "more than two VLAN tags")                                                \
	R(IP_SHORT, PASS, "frame ends inside the IP header")                                         \
	R(IP_VERSION, PASS, "IP version does not match the Ethernet type")                           \
	/* malformed packets for a VIP: dropped, or several nodes would send errors */               \
	R(IP_HLEN, DROP, "IPv4 header length below 20 bytes")                                        \
	R(IP_LEN, DROP, "IP total length is shorter than the IP header")                             \
	R(IP_TRUNCATED, DROP, "frame is shorter than its IP length field")                           \
	R(TCP_SHORT, DROP, "TCP header does not fit into the packet")                                \
	R(TCP_OFFSET, DROP, "invalid TCP data offset")                                               \
	R(UDP_SHORT, DROP, "UDP header does not fit into the packet")                                \
	R(ICMP_SHORT, DROP, "ICMP header does not fit into the packet")                              \
	R(QUOTE_SHORT, DROP, "ICMP error quotes too few bytes to identify the connection")           \
	R(QUOTE_FOREIGN, DROP, "ICMP error quotes a packet that does not belong to the VIP")         \
	R(FRAG_TINY, DROP, "first fragment too small to hold the ports")                             \
	R(EXT_DEEP, DROP, "too many IPv6 extension headers")                                         \
	/* steering decisions */                                                                     \
	R(LEASE_EXPIRED, DROP, "this node has no valid lease and is fenced")                         \
	R(OWNED, ACCEPT, "this node owns the port")                                                  \
	R(REMOTE, DROP, "another node owns the port and also received the packet")                   \
	R(HOLD, HOLD, "the port is migrating from or to this node")                                  \
	R(HOLD_OTHER, DROP, "the port is migrating between two other nodes, which queue the packet") \
	R(RELEASING, HOLD, "queued behind earlier packets while the hold queue drains")              \
	R(HOME, ACCEPT, "unowned port; this node is the default responder (RST, unreachable)")       \
	R(NOT_HOME, DROP, "unowned port; another node is the default responder")                     \
	R(NO_HOME, DROP, "unowned port, and no node is known to be alive")                           \
	R(ICMP_HOME, ACCEPT, "this node answers ICMP from this address")                             \
	R(ICMP_NOT_HOME, DROP, "another node answers ICMP from this address")                        \
	R(PROTO_HOME, ACCEPT, "not TCP, UDP or ICMP, this node answers")                             \
	R(PROTO_NOT_HOME, DROP, "not TCP, UDP or ICMP, another node answers")                        \
	R(NEIGHBOUR, ACCEPT, "every node accepts neighbour discovery")                               \
	R(FLOW_HERE, ACCEPT, "the connection was migrated to this node")                             \
	R(FLOW_ELSEWHERE, DROP, "the connection was migrated to another node")                       \
	R(FLOW_HOLD, HOLD, "the connection is being migrated")                                       \
	R(FLOW_DROP, DROP, "the connection is migrating between other nodes or awaits a restore")    \
	R(FRAG_UNKNOWN, ACCEPT, "fragment arrived before the first fragment; left to reassembly")    \
	R(FRAG_HERE, ACCEPT, "later fragment; the first fragment was accepted here")                 \
	R(FRAG_ELSEWHERE, DROP, "later fragment; the first fragment belonged to another node")       \
	R(FRAG_HOLD, HOLD, "later fragment; the first fragment is queued")                           \
	R(FRAG_FORWARD, FORWARD, "later fragment; the first fragment was forwarded")                 \
	R(FORWARD, FORWARD, "unicast frame that belongs to another node; forwarded once")            \
	R(FORWARD_AGAIN, DROP, "already forwarded by another node, but does not belong here")        \
	R(NO_PEER, DROP, "cannot be forwarded: the destination node's MAC is unknown")               \
	/* set by the data path (XDP, tc, netfilter), not by dip_steer() */                          \
	R(NO_QUEUE, DROP, "must be queued, but this node has no hold queue")                         \
	R(RELEASED, ACCEPT, "released from the hold queue; already steered")                         \
	R(ARP_VIP, ACCEPT, "ARP for the VIP sent with the VIP's shared MAC")                         \
	R(ARP_LEASE, DROP, "ARP for the VIP suppressed: this node has no lease")                     \
	R(ND_VIP, ACCEPT, "neighbour discovery for the VIP sent with the VIP's shared MAC")          \
	R(ND_LEASE, DROP, "neighbour discovery for the VIP suppressed: this node has no lease")      \
	R(ND_OTHER, DROP, "neighbour advertisement for the VIP from another cluster node")           \
	R(FLOW_OVER, DROP, "the pair's old connection has ended here; the client will retry")        \
	/* director mode */                                                                          \
	R(OVERHEARD, DROP, "flooded frame addressed to another node's MAC")                          \
	R(TELLS_FRONT, ACCEPT, "this node is the director and advertises its own MAC")               \
	R(TELLS_NOT, DROP, "another node is the director and answers for the VIP")                   \
	R(ASKS_AS_NODE, ACCEPT, "director mode: neighbour request sent from the node's address")     \
	R(TUNNEL_STRANGER, DROP, "tunnel packet not from a cluster node or not for a VIP")           \
	/* load-balanced ports */                                                                    \
	R(GROUP_HERE, ACCEPT, "load-balanced port; this node serves the client")                     \
	R(GROUP_ELSEWHERE, DROP, "load-balanced port; another node serves the client")               \
	R(GROUP_FIRST, LOOK, "this node accepts new clients; another may have this connection")      \
	R(GROUP_ALSO, LOOK, "this node is the backup, or passes new clients to its successor")       \
	R(GROUP_EARLIER, LOOK, "another node accepts new clients; this one has older connections")   \
	R(GROUP_ASKED, LOOK, "forwarded by another node to look for the connection here")            \
	R(GROUP_ASKED_FIRST, LOOK, "forwarded for a lookup to this node, which accepts new clients") \
	R(GROUP_ASKS, FORWARD, "connection not found here; forwarded to the next backend")           \
	R(GROUP_NOBODY, ACCEPT, "no node has the connection; this node resets it")                   \
	R(GROUP_LEFT, DROP, "the local backend is stopping; the client will retry another one")      \
	R(GROUP_HOLD, HOLD, "a backend is migrating from or to this node")                           \
	R(GROUP_DOUBT, LOOK, "another node may consider this one failed and serve its clients")      \
	R(GROUP_FORMER, DROP, "another node now receives these datagrams; this one may still reply") \
	R(GROUP_HELD, LOOK, "the local backend is migrating; another may have this connection")      \
	R(GROUP_HELD_FIRST, LOOK, "the local backend is migrating and accepts new clients")          \
	/* reachability test */                                                                      \
	R(PROBE, DROP, "test packet from another node; it shows that clients reach this one")        \
	/* services */                                                                               \
	R(RESTARTING, DROP, "refusal suppressed while a service restarts; the client will retry")    \
	/* flow exceptions of load-balanced ports */                                                 \
	R(GROUP_EXCEPTION, LOOK, "a closed connection stays here; a backend may have a newer one")   \
	/* forged packets */                                                                         \
	R(OWN_SOURCE, DROP, "another host has used an address of this node as the source")

enum dip_verdict {
#define DIP_V_ENUM(name, text) DIP_##name,
	DIP_VERDICTS(DIP_V_ENUM)
#undef DIP_V_ENUM
		DIP_VERDICT_COUNT,
};

/* DIP_R_NONE means that no problem has been found so far. */
enum dip_reason {
	DIP_R_NONE,
#define DIP_R_ENUM(name, verdict, text) DIP_R_##name,
	DIP_REASONS(DIP_R_ENUM)
#undef DIP_R_ENUM
		DIP_REASON_COUNT,
};

#endif /* SSI_DIP_REASONS_H */
