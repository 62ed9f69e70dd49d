/* SPDX-License-Identifier: GPL-2.0 */
/* Tells the node's own UNIX socket names from those of containers, which have other namespaces. */
#ifndef SSI_UNIX_NODE_H
#define SSI_UNIX_NODE_H

#include "vmlinux.h"

#include <linux/bpf.h>
#include <stdbool.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct inode {
	unsigned short i_mode;
};
struct dentry {
	struct inode *d_inode;
};
struct path {
	struct dentry *dentry;
};
struct fs_struct {
	struct path root;
};
struct nsproxy {
	struct net *net_ns;
};
struct task_struct___place {
	struct fs_struct *fs;
	struct nsproxy *nsproxy;
};

#pragma clang attribute pop

struct place {
	__u64 network, root;
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct place);
} node SEC(".maps");

static __always_inline struct place place_of_caller(void)
{
	struct task_struct___place *task = (void *)bpf_get_current_task();

	return (struct place){BPF_CORE_READ(task, nsproxy, net_ns, net_cookie),
			      (__u64)BPF_CORE_READ(task, fs, root.dentry)};
}

static __always_inline struct place place_of_node(void)
{
	const struct place *known = bpf_map_lookup_elem(&node, &(__u32){0});

	return known ? *known : (struct place){};
}

static __always_inline bool is_socket_of_node(const struct sock *sk)
{
	return BPF_CORE_READ(sk, __sk_common.skc_net.net, net_cookie) == place_of_node().network;
}

/* ssi-streams runs this program once. */
SEC("syscall")
int learn_node(void *ctx)
{
	const struct place own = place_of_caller();

	return (int)bpf_map_update_elem(&node, &(__u32){0}, &own, BPF_ANY);
}

#endif
