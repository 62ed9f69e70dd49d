/* SPDX-License-Identifier: GPL-2.0 */
/* Asks netd which node has the TCP or UDP listener for a localhost port of a given home. */
#ifndef SSI_STREAMS_PORT_ASK_H
#define SSI_STREAMS_PORT_ASK_H

#include <stdint.h>

#include "bpf/loopback/loopback_pair.h"

struct port_answer {
	const char *home; /* the home node whose localhost was queried */
	struct loopback_end at;
	const char *node; /* the listener's node; NULL if there is none */
};

/* `app` is the client, or "" if it is unknown. The answer is passed to tcp_call_found() or datagrams_found(). */
void port_ask(const char *home, const char *app, const struct loopback_end *at, bool datagrams);
/*
 * Return the other node that netd would name for this TCP port, or NULL if netd must be asked. If the tunnel to that node
 * works, the tc program gets the answer too.
 */
const char *port_known_node(const char *home, const struct loopback_end *at);
/*
 * Time out unanswered queries, so that clients of a closed port do not hang while netd is down. A query for a
 * port that another node may serve waits until netd is back. Return the time of the next call.
 */
int64_t port_ask_turn(int64_t now_ms);

#endif
