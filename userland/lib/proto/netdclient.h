/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Client for netd's control socket (protocol: netd/ctl/ctl.h). Tools use the blocking calls, and event
 * loops use the last three functions.
 */
#ifndef SSI_NETDCLIENT_H
#define SSI_NETDCLIENT_H

#include <jansson.h>

#include "userland/lib/util/json/jsonline.h"

#define NETDCLIENT_SOCKET "/run/netssi/netd.sock"

/* Returns the socket path: $NETSSI_SOCKET or the default. */
const char *netdclient_path(void);
/*
 * Connects to netd. Returns 0 or -errno: -ENOENT or -ECONNREFUSED if netd is not running, -EACCES without
 * permission.
 */
int netdclient_open(struct jsonline *j);

/* `event` is borrowed. */
typedef void netdclient_event_fn(void *arg, json_t *event);
/*
 * Sends `cmd` with `args` (borrowed, may be NULL) and waits for the final reply. *out is a new reference to
 * {"result":[…]} with all parts merged, or to {"error","code","remedy"}. If there is no reply, returns
 * -errno like netdclient_open(), or -EPIPE if netd closed the connection.
 */
int netdclient_call(const char *cmd, json_t *args, netdclient_event_fn *event, void *arg, json_t **out);
/* Like netdclient_call(), on an open connection. */
int netdclient_talk(struct jsonline *j, const char *cmd, json_t *args, netdclient_event_fn *event, void *arg,
		    json_t **out);

/*
 * Returns a connected socket, or -errno like netdclient_open(). With SOCK_NONBLOCK in `flags`, returns
 * -EAGAIN if netd's backlog is full.
 */
int netdclient_connect(int flags);
/*
 * Builds a request from `args` (borrowed, may be NULL). Returns a new reference, or NULL if it cannot be
 * encoded as JSON.
 */
json_t *netdclient_request(const char *cmd, json_t *args);
/*
 * Processes one reply line and appends partial results to the array `parts`. Returns 1 for the last line
 * (success or error), 0 if more lines follow, or -EPROTO.
 */
int netdclient_take(json_t *answer, json_t *parts, netdclient_event_fn *event, void *arg);

#endif
