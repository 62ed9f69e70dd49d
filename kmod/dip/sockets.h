/* SPDX-License-Identifier: GPL-2.0 */
/* What this machine's TCP has for a segment that was read with DIP_IN. */
#ifndef DIP_SOCKETS_H
#define DIP_SOCKETS_H

#include "packet.h"

/* Its connection, in any state, or else a listener; NULL. dip_socket_put() afterwards, within the hook. */
struct sock *dip_socket_get(const struct dip_packet *p, bool *counted);
void dip_socket_put(struct sock *sk, bool counted);

/* A SYN for which there is nothing here: met with silence, its client asks again, and finds the node that has the server. */
bool dip_begins_anew(const struct dip_packet *p);
/* The end of the verdict DIP_LOOK (ssi/dip_group.h): for what a program of this node sends, and for what came in. */
struct dip_result dip_look_own(const struct dip_packet *p, struct dip_result r);
struct dip_result dip_look(const struct dip_packet *p, struct dip_result r);

#endif
