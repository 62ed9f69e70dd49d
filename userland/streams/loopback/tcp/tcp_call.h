/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sets up new loopback TCP connections whose server is on another node than the client; see
 * bpf/loopback/loopback_call.h.
 */
#ifndef SSI_STREAMS_TCP_CALL_H
#define SSI_STREAMS_TCP_CALL_H

#include "userland/streams/loopback/tcp/split.h"
#include "userland/streams/loopback/link/port_ask.h"

/*
 * Handle the SYN of a local client with this home (loopback_call.h). Unless the server's node is known, queue its packets
 * and look that node up. Return false if the SYN must be dropped.
 */
bool tcp_call_out(const struct loopback_pair *p, uint32_t home);
/* Handle netd's answer to a port query: forward or reset the connections that were waiting for it. */
void tcp_call_found(const struct port_answer *a);
/*
 * Handle a SYN from a client on `node` to a local server. Return NULL if another connection is using the
 * same ports.
 */
struct split_conn *tcp_call_in(const struct loopback_pair *p, const char *node);
/*
 * Could the local socket that uses the ports of this remote SYN be the SYN's own client? The client may
 * have resumed on another node already, or may have arrived here before its SYN.
 */
bool tcp_call_is_ambiguous(const struct loopback_pair *p);

#endif
