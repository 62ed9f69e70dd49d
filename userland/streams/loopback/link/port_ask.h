/* SPDX-License-Identifier: GPL-2.0 */
/* Asks netd which node has the TCP or UDP listener for a localhost port of a given home. */
#ifndef SSI_STREAMS_PORT_ASK_H
#define SSI_STREAMS_PORT_ASK_H

#include <stdint.h>

struct port_answer {
	const char *home; /* the home node whose localhost was queried */
	uint16_t port;	  /* host byte order */
	const char *node; /* the listener's node; NULL if there is none */
	const char *near; /* as in the query */
};

/*
 * `near` is the last known node of a server on this port to which the client is connected, or "". The answer
 * is passed to tcp_call_found() or datagrams_found().
 */
void port_ask(const char *home, const char *near, uint16_t port, bool datagrams);
/*
 * Time out unanswered queries, so that clients of a closed port do not hang while netd is down. A query for a
 * port that another node may serve waits until netd is back. Return the time of the next call.
 */
int64_t port_ask_turn(int64_t now_ms);

#endif
