/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The module dip, the netfilter data path, in this network namespace; its protocol is in ssi/dip_netfilter.h. Its hooks go
 * on without netd, as pinned links do. Errors are -errno.
 */
#ifndef SSI_DIP_MODULE_H
#define SSI_DIP_MODULE_H

#include <stddef.h>

#include <ssi/dip_netfilter.h>

#include "dip_bpf.h"

#ifdef __cplusplus
extern "C" {
#endif

bool dip_module_loaded(void);
/* The kernel runs modprobe, which takes its time; in any thread. -ENOENT: there is no module that it takes. */
int dip_module_load(void);

/* Hooks the device with the maps of `d`, or swaps these in. What stands against it is in dip_bpf_error(). */
int dip_module_attach(struct dip_bpf *d, int ifindex, enum ssi_dip_role role);
/* 0: all devices. Neither this nor what follows loads the module: without it there is nothing to do. */
int dip_module_detach(int ifindex);
/* Fills in up to `max` devices that are hooked in this role; how many. */
int dip_module_devices(enum ssi_dip_role role, int *ifindex, int max);

/*
 * Hands each struct dip_trace that the module has told since the last call to `fn`. It is listened to from the first call at
 * which it is loaded: *traces is NULL until then, and the caller's until nl_close().
 */
struct nl;
void dip_module_traces(struct nl **traces, int (*fn)(void *arg, void *trace, size_t size), void *arg);

#ifdef __cplusplus
}
#endif
#endif
