/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Relays loopback UDP datagrams between programs on two nodes. Each datagram is routed individually, to the
 * node where its receiver was last seen or where netd reports a listener.
 */
#ifndef SSI_STREAMS_DATAGRAMS_H
#define SSI_STREAMS_DATAGRAMS_H

#include "userland/streams/loopback/udp/place.h"
#include "userland/streams/loopback/link/port_ask.h"
#include "userland/streams/protocol/channel_message.h"
#include "userland/streams/protocol/datagram.h"

/* Handle a packet read from the device. Return false if it is not a datagram. */
bool datagrams_sent(const char *data, size_t len);
/* Handle a datagram from another node. */
void datagrams_received(const struct packet_frame *f);
/* Route a datagram from another node. With `locates_sender`, replies go to that node. */
void datagrams_admit(const struct packet_frame *f, bool locates_sender);
/* Refuse a datagram from another node, because its sender's address belongs to another socket. */
void datagrams_reject(const struct packet_frame *f);
/* Route a datagram again that was queued for a node that has failed or left. */
void datagrams_reroute(const struct packet_frame *f);
void datagrams_send_probe(const char *node, const char *home, const struct datagram_probe *probe);
void datagrams_send_message(const char *node, const char *home, const struct channel_message *m);
/* A local socket has sent from the address of this entry, which may be NULL. This may free the entry. */
void datagrams_note_local_sender(struct place *p);
/* Release the datagrams queued for a socket whose location has changed. */
void datagrams_release(struct place *p);
/* Handle netd's answer to a port query, and release the datagrams that were waiting for it. */
void datagrams_found(const struct port_answer *a);
/* Expire unused socket locations. The main loop calls this; it returns the time of the next call. */
int64_t datagrams_turn(int64_t now_ms);
/* Return true if a known socket is on another node or is migrating. */
bool datagrams_any_remote(void);
/* Forget the sockets on a node that has failed or left the cluster. */
void datagrams_node_ended(const char *node);

#endif
