/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Controls the dip module (the netfilter data path) in this network namespace. The protocol is in
 * ssi/dip_netfilter.h. Like pinned links, its hooks keep working without netd. Functions return -errno on
 * failure.
 */
#ifndef SSI_DIP_MODULE_H
#define SSI_DIP_MODULE_H

#include <stddef.h>

#include <ssi/dip_netfilter.h>

#include "dip_bpf.h"

#ifdef __cplusplus
extern "C" {
#endif

bool dip_module_is_loaded(void);
/*
 * Makes the kernel run modprobe, which is slow. May be called from any thread. Returns -ENOENT if no usable
 * module exists.
 */
int dip_module_load(void);

/*
 * Hooks the device with the maps of `d`, or replaces the maps of existing hooks. On failure, see
 * dip_bpf_last_error().
 */
int dip_module_attach_device(struct dip_bpf *d, int ifindex, enum ssi_dip_role role);
/*
 * Unhooks a device, or all devices if `ifindex` is 0. This and the following functions do nothing if the
 * module is not loaded.
 */
int dip_module_detach_device(int ifindex);
/* Stores up to `max` devices that are hooked in this role and returns their number. */
int dip_module_list_attached_devices(enum ssi_dip_role role, int *ifindex, int max);

/*
 * Calls `fn` for each struct dip_trace that the module has sent since the last call. The first call that
 * finds the module loaded subscribes and sets *traces, which the caller must close with nl_close().
 */
struct nl;
void dip_module_read_trace_events(struct nl **traces, int (*fn)(void *arg, void *trace, size_t size),
				  void *arg);

#ifdef __cplusplus
}
#endif
#endif
