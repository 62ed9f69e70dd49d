/* SPDX-License-Identifier: GPL-2.0 */
/* Applies `ssi-run --listen` to a cgroup. */
#ifndef SSI_LISTEN_FILTER_H
#define SSI_LISTEN_FILTER_H

#include <stdint.h>

/* The filter lasts as long as the cgroup, even if this process is killed. Returns 0 or -errno. */
int listen_filter_attach(const char *mount, const char *cgroup, const char *option);
/*
 * Passes the cgroup's list, if it has one, to the data path's check of bind(). Without a data path, nothing checks
 * bind(), and netd calls this function after it has loaded one.
 */
void listen_filter_register(int cgroup_fd);
void listen_filter_unregister(uint64_t cgroup_id);

#endif
