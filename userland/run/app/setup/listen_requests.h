/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes listen() wait for its port claim on a node without ssi_core. No BPF program can delay or fail that call, so a seccomp
 * filter passes it to the supervisor, which asks netd. bind() is not passed: clients call it often, and a signal could interrupt it.
 */
#ifndef SSI_RUN_LISTEN_REQUESTS_H
#define SSI_RUN_LISTEN_REQUESTS_H

#include <jansson.h>
#include <linux/seccomp.h>

bool listen_requests_are_needed(void);
/* Returns the question for netd as a new reference, or NULL if the call need not wait. */
json_t *listen_request_describe(int listener, const struct seccomp_notif *call);
/* Blocks, so call it in a child. Returns 0 if the port is claimed, -EADDRINUSE, or -EAGAIN after a timeout. */
int listen_request_ask(int listener, const struct seccomp_notif *call, json_t *question);

#endif
