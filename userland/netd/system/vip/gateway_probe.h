/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Packets that a gateway sends back to the segment, either to a VIP or, as a control, to the sending node's
 * own address. See datapath/director/gateway_test.c.
 */
#ifndef SSI_GATEWAY_PROBE_H
#define SSI_GATEWAY_PROBE_H

#include "vips_frame.h"

enum gateway_probe_kind {
	PROBE_ROUTED = 0x01,	     /* IP protocol DIP_PROTO_PROBE, from the node to the VIP */
	PROBE_ROUTED_CONTROL = 0x02, /* the same from the VIP to the node */
	PROBE_ECHO = 0x04,	     /* an echo request from the VIP to the gateway */
	PROBE_ECHO_CONTROL = 0x08,   /* the same from the node */
};

/* The sender of a series of probes. */
struct gateway_prober {
	struct ipaddr vip, own;
	uint8_t mac[6];
	uint32_t nonce; /* tells the series from those of other nodes */
};

/* `number` identifies the gateway in the packet. An echo request needs a gateway of the VIP's family. */
struct vips_frame gateway_probe_frame(const struct gateway_prober *p, enum gateway_probe_kind kind,
				      const struct ipaddr *gateway, const uint8_t mac[6], uint8_t number);
/* Returns the kind of a probe that has come back and sets *number, or returns 0 for any other frame. */
unsigned int gateway_probe_parse(const struct gateway_prober *p, const uint8_t *data, size_t len,
				 uint8_t *number);
/*
 * Returns a packet socket that receives the series before tc does, or -errno. It slows all traffic a little,
 * and closing it takes milliseconds.
 */
int gateway_probe_open(const struct gateway_prober *p, int ifindex);

#endif
