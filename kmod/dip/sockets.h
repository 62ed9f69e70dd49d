/* SPDX-License-Identifier: GPL-2.0 */
/* Local TCP socket lookups for segments that were parsed with DIP_IN. */
#ifndef DIP_SOCKETS_H
#define DIP_SOCKETS_H

#include "packet.h"

/*
 * Return the segment's connection in any state, else a listener, else NULL. Call dip_socket_put() before
 * the hook returns.
 */
struct sock *dip_socket_get(const struct dip_packet *p, bool *counted);
void dip_socket_put(struct sock *sk, bool counted);

/*
 * Return true for a SYN that matches no local socket. If the SYN is dropped, the client retransmits it and
 * reaches the node that has the server.
 */
bool dip_is_unmatched_syn(const struct dip_packet *p);
/*
 * Resolve the verdict DIP_LOOK (ssi/dip_group.h), for a packet from a local program and for a received
 * packet respectively.
 */
struct dip_result dip_look_own(const struct dip_packet *p, struct dip_result r);
struct dip_result dip_look(const struct dip_packet *p, struct dip_result r);

#endif
