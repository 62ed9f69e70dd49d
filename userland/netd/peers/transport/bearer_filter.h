/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Filter that drops unencrypted TIPC frames. A kernel with TIPC keys still accepts unencrypted frames from
 * any sender. An nftables table on the ingress hook of every bearer therefore admits only encrypted frames.
 * It also covers frames with VLAN priority tags, which the kernel strips automatically.
 *
 * Where the kernel supports it, the table is owned by netd (no other program can change or flush it) and
 * persists after netd exits. If another program removes it, netd restores it immediately and logs that. All
 * calls run on the event loop thread.
 */
#ifndef SSI_BEARER_FILTER_H
#define SSI_BEARER_FILTER_H

#include <uv.h>

#define BEARER_FILTER_TABLE "netssi"

struct bearer_filter;

/* With `owned` false, behaves as on a kernel without table ownership. */
int bearer_filter_new(uv_loop_t *loop, bool owned, struct bearer_filter **out);
/* The interface is filtered when this returns 0, which includes the case that it already was. */
int bearer_filter_add(struct bearer_filter *f, const char *interface);
/* Returns true if the filter is installed. Retries if the last attempt failed. */
bool bearer_filter_check(struct bearer_filter *f);
/* With `remove`, also deletes the table; otherwise it stays active. */
void bearer_filter_free(struct bearer_filter *f, bool remove);

/* Delete the table left by an earlier netd, while netd is not running. Returns 0 or a negative errno. */
int bearer_filter_cleanup(void);

#endif
