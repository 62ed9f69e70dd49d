/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The peer request "stream-ready", which starts ssi-streams and is answered when it serves requests. A
 * migration waits for this before the freeze, because the first start loads BPF programs.
 */
#ifndef SSI_NETD_STREAMS_READY_H
#define SSI_NETD_STREAMS_READY_H

struct netd;

#define READY_REQUEST "stream-ready"
#define READY_MS      30000

int relay_register_daemon_start_handler(struct netd *n);

#endif
