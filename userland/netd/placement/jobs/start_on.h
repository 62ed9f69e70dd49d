/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connects an ssi-run to a new `ssi-run --remote` on another node. netd only provides the stream; the
 * protocol is in userland/run/remote.h.
 */
#ifndef SSI_START_ON_H
#define SSI_START_ON_H

struct netd;

int start_on_start(struct netd *n);

#endif
