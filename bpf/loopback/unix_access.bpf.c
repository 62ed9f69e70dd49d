// SPDX-License-Identifier: GPL-2.0
/*
 * Access control for the UNIX sockets of applications that use only another node's localhost. Only clients
 * that could connect before the migration may connect here: applications with the same home node, and clients
 * relayed by ssi-streams. Root and the owner of the socket file are also allowed, for administration. This
 * needs an LSM program because file permissions cannot distinguish nodes. See
 * userland/lib/bpf/network/unix_access.h.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <stdbool.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_tracing.h>

#include "loopback_away.h"
#include "loopback_call.h"

#define ECONNREFUSED 111 /* the same error as for a stale socket file */

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct task_struct___family {
	struct task_struct___family *real_parent;
	int tgid;
};

typedef struct {
	__u32 val;
} kuid_t;

struct inode {
	kuid_t i_uid;
};

struct dentry {
	struct inode *d_inode;
};

struct path {
	struct dentry *dentry;
};

struct unix_sock {
	struct path path;
};

#pragma clang attribute pop

int streams; /* PID of ssi-streams in the initial PID namespace */

SEC("syscall")
int unix_access_know(void *ctx)
{
	streams = (int)(bpf_get_current_pid_tgid() >> 32);
	return 0;
}

/* Match ssi-streams, or a child that it forked to connect with a client's credentials. */
static __always_inline bool is_streams(void)
{
	struct task_struct___family *task = (void *)bpf_get_current_task();

	return BPF_CORE_READ(task, tgid) == streams || BPF_CORE_READ(task, real_parent, tgid) == streams;
}

static __always_inline bool is_root_or_owner(const struct sock *sk)
{
	__u32 uid = (__u32)bpf_get_current_uid_gid();
	struct dentry *file = BPF_CORE_READ((struct unix_sock *)sk, path.dentry);

	return !uid || (file && BPF_CORE_READ(file, d_inode, i_uid.val) == uid);
}

SEC("lsm/unix_stream_connect")
int BPF_PROG(unix_access_call, struct sock *sock, struct sock *other, struct sock *newsk, int ret)
{
	__u32 home;

	if (ret)
		return ret;
	home = socket_home(other);
	if (loopback_uses_node(home) || loopback_same_home(home, task_home()))
		return 0;
	return is_streams() || is_root_or_owner(other) ? 0 : -ECONNREFUSED;
}

char _license[] SEC("license") = "GPL";
