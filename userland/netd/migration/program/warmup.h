/* SPDX-License-Identifier: GPL-2.0 */
/*
 * CRIU probes the kernel's features on its first run after boot and caches the result in /run. netd
 * triggers this at startup so that it does not add to the freeze of the first migration.
 */
#ifndef SSI_WARMUP_H
#define SSI_WARMUP_H

struct netd;

/* Run `criu check` in the background. Nothing waits for it, and a failure is only logged. */
void criu_warm_up_feature_cache(struct netd *n);

#endif
