/* SPDX-License-Identifier: GPL-2.0 */
/* Handles requests from the local supervisors, CRIU and netd (lib/proto/relay/streams.h), one at a time. */
#ifndef SSI_STREAMS_REQUESTS_H
#define SSI_STREAMS_REQUESTS_H

#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

#define ENDPOINTS_MAX 100000 /* maximum number of proxy endpoints */

/* A random number that distinguishes this process from those on other nodes. */
extern uint64_t requests_instance;
/* Return a number that this process has not used before. */
uint64_t requests_number(void);
/* The name of this node, or "" if unknown. */
extern enum streams_mode requests_mode;
extern char requests_node[STREAMS_NODE_MAX];

/*
 * Read one request from the connection, execute it, reply and close the connection. The reply may be
 * deferred to requests_turn().
 */
void requests_take(int from);
/*
 * Send the deferred reply once the application's in-flight data has drained. Return the time of the next
 * call.
 */
int64_t requests_turn(int64_t now_ms);

/* Set if applications from this home node run elsewhere, so that local programs may need to reach them. */
extern bool requests_away;
void requests_here(const char *node, const char *mode, bool away);
/* Set when this node has left its cluster. ssi-streams then exits and closes all connections. */
extern bool requests_left;

#endif
