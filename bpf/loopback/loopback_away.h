/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The map of local applications that have a remote home node. Include vmlinux.h first. loopback.bpf.c owns
 * the map; other objects reuse it by fd.
 */
#ifndef SSI_LOOPBACK_GUESTS_H
#define SSI_LOOPBACK_GUESTS_H

#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#define LEVELS 8 /* maximum cgroup depth searched for an application */

/* Maps a cgroup ID to the number of the home node. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 4096);
	__type(key, __u64);
	__type(value, __u32);
} guests SEC(".maps");

/* Return the cgroup's remote home node, or 0 if it has none. */
static __always_inline __u32 home_of(__u64 cgroup)
{
	__u32 *home = cgroup ? bpf_map_lookup_elem(&guests, &cgroup) : NULL;

	return home ? *home : 0;
}

/* The same for the calling process. */
static __always_inline __u32 task_home(void)
{
	__u32 home = 0;

	for (int i = 1; i <= LEVELS && !home; i++)
		home = home_of(bpf_get_current_ancestor_cgroup_id(i));
	return home;
}

/*
 * Return the remote home node of the socket's creator, or 0. No BPF helper provides the socket's cgroup
 * here, so read it directly.
 */
static __always_inline __u32 socket_home(const struct sock *sk)
{
	struct cgroup_subsys_state *css = (void *)BPF_CORE_READ(sk, sk_cgrp_data.cgroup);
	__u32 home = 0;

	for (int i = 1; i <= LEVELS && css && !home; i++) {
		struct cgroup *group = (void *)css; /* `self` is the first member of struct cgroup */

		home = home_of(BPF_CORE_READ(group, kn, id));
		css = BPF_CORE_READ(css, parent);
	}
	return home;
}

#endif
