/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connects an ssi-run to a new `ssi-run --remote` on another node. netd only provides the stream; the
 * protocol is in userland/run/remote.h.
 */
#ifndef SSI_START_ON_H
#define SSI_START_ON_H

#include <stdint.h>

struct ctl_request;
struct netd;

int start_on_start(struct netd *n);
/* Returns the node with this name if it may run applications. Otherwise fails `r` and returns 0. */
uint32_t start_on_find(struct netd *n, struct ctl_request *r, const char *name);

#endif
