/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The value of the map in loopback.bpf.c: the state of one direction of a connection that is split across
 * nodes. Packets are relayed either by ssi-streams or by the kernel, through a tunnel interface to the node
 * of the other end.
 */
#ifndef SSI_LOOPBACK_WAY_H
#define SSI_LOOPBACK_WAY_H

#include <linux/types.h>

struct loopback_way {
	__u32 interface; /* ifindex of the tunnel; 0 if ssi-streams relays all packets */
	__u32 room;	 /* largest frame for the tunnel, with Ethernet header; larger ones use ssi-streams */
	__u32 syn_ack;	 /* the SYN has used the tunnel, so the reply may too */
	__u32 until;	 /* sequence number after the last byte sent through ssi-streams */
	__u32 behind;	 /* that data may still be in flight, so the tunnel must not overtake it */
	__u32 came;	 /* packets received through the tunnel in the opposite direction */
	__u64 sent, received; /* payload bytes through the tunnel, including retransmissions */
};

#endif
