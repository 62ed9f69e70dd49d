/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sets up TIPC on this machine: the filter that admits only encrypted frames, the node identity, the kernel
 * keys and finally the bearer, so that no unencrypted frame is ever accepted. Other bearers on the machine
 * are filtered too, whoever enabled them.
 *
 * The setup persists when netd exits, because programs that use TIPC keep running. All calls run on the
 * event loop thread.
 */
#ifndef SSI_TRANSPORT_BEARER_H
#define SSI_TRANSPORT_BEARER_H

#include <stdint.h>
#include <uv.h>

#define BEARER_SECRET_BYTES 32

struct bearer;

struct bearer_params {
	uv_loop_t *loop;
	const char *interface;
	const char *run_dir;   /* directory that lasts until reboot */
	const uint8_t *secret; /* the cluster key; NULL: no encryption */
};

/* Returns 0, or a negative errno after logging the error. */
int bearer_start(const struct bearer_params *p, struct bearer **out);
/* Set the link tolerance: the time without traffic after which the kernel declares a link down. */
void bearer_tolerance(struct bearer *b, unsigned int ms);
/* Install a new cluster key. The kernel switches to it once all peers have it. */
void bearer_rekey(struct bearer *b, const uint8_t secret[BEARER_SECRET_BYTES]);
/* With `leave`, the node is leaving the cluster, so the bearer and the filter are removed too. */
void bearer_stop(struct bearer *b, bool leave);
/*
 * Remove what an earlier netd set up, while netd is not running. Returns 1 if something was removed, 0 if
 * not, or a negative errno.
 */
int bearer_cleanup(const char *run_dir);

#endif
