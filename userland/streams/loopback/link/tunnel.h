/* SPDX-License-Identifier: GPL-2.0 */
/*
 * In-kernel IPsec tunnels (lib/kernel/net/ipsec.h) that let packets to other nodes bypass ssi-streams. Each
 * tunnel takes its keys from the link to that node and lasts as long as the link. Tunnels are probed
 * periodically; if one does not work, traffic silently uses the link.
 */
#ifndef SSI_STREAMS_TUNNEL_H
#define SSI_STREAMS_TUNNEL_H

#include <stdint.h>

#include "userland/streams/protocol/packet_frame.h"
#include "userland/streams/wire.h"

struct tunnel_way {
	uint32_t interface; /* ifindex, or 0 if there is no working tunnel */
	uint32_t room;	    /* largest packet that fits; see lib/bpf/network/loopback.h */
};

/* w must be established and must remain valid until tunnel_end(). */
void tunnel_begin(const char *node, const struct wire *w);
void tunnel_end(const char *node);
/* Return the current tunnel to a node. Changes are announced through redirect_way_changed(). */
struct tunnel_way tunnel_to(const char *node);
/* Return the ifindex of the tunnel on which packets from a node arrive, or 0. It need not work for sending. */
uint32_t tunnel_interface(const char *node);
/* Is there a working tunnel to a node that takes SYNs from it? */
bool tunnels_take_syns(void);
/* Return the peer node of a tunnel interface, or NULL if it is unknown and the packet must be dropped. */
const char *tunnel_from(uint32_t interface);

/*
 * Is this a tunnel probe? Probes use source port 0, which no socket has. The peer answers them over the
 * link.
 */
bool tunnel_is_probe(const struct packet *p);
void tunnel_answer(const char *node, const struct packet *probe);
void tunnel_answered(const char *node, const struct packet *p);
/* Open and probe the tunnels. The main loop calls this; it returns the time of the next call. */
int64_t tunnel_turn(int64_t now_ms);
/* Remove all tunnels: at startup those of a killed instance, and at exit those of this one. */
void tunnels_remove(void);

#endif
