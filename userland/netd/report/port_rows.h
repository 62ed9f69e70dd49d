/* SPDX-License-Identifier: GPL-2.0 */
/* The state of every port that is not free, for `netctl ports`, `explain` and `top`. Event loop thread only. */
#ifndef SSI_PORT_ROWS_H
#define SSI_PORT_ROWS_H

#include <jansson.h>
#include <stdint.h>

struct netd;
struct tcp_flow_exception_record;

/*
 * Returns the rows of `netctl ports` for one port, or for all if `port` is 0. `reserved` adds the ports that have no claim
 * but are not free either, which follow the claims.
 */
json_t *port_rows_list(struct netd *n, uint16_t port, bool reserved);
/* Returns the note for a connection that has a flow exception. */
json_t *port_rows_describe_connection(struct netd *n, const struct tcp_flow_exception_record *v);
int port_rows_start(struct netd *n);

#endif
