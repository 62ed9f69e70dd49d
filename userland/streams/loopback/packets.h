/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps loopback TCP connections alive across a migration by relaying their packets between nodes. Both
 * ends remain ordinary sockets with their original addresses, and TCP provides reliability. Datagrams use
 * the same path; see datagrams.h.
 */
#ifndef SSI_STREAMS_PACKETS_H
#define SSI_STREAMS_PACKETS_H

#include "userland/streams/loopback/tcp/split.h"

/*
 * Flush the links, and disable the tc program on lo while no traffic spans nodes. Return the time of the
 * next call.
 */
int64_t packets_turn(int64_t now_ms);
/* Reset and free a new connection for which there is no listener. */
void packets_refuse(struct split_conn *c);
/* Handle a packet from the ssi-streams of another node. */
void packets_received(const char *node, const struct packet_frame *f);
/* Route the packets that local sockets have sent, without waiting for the event loop. */
void packets_read_device(void);
/* Are any connections or UDP sockets being tracked across nodes? */
bool packets_busy(void);
/* Enable packet relaying, and create the device if it does not exist yet. Return 0 or -errno. */
int packets_begin(void);
/* Send a control segment to `node`, or deliver it locally if node is NULL. */
void packets_send(const struct packet *p, const char *node);
/*
 * Call this after the ends of a connection have changed. It releases the queued packets and may free the
 * connection.
 */
void packets_changed(struct split_conn *c);

#endif
