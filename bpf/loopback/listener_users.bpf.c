// SPDX-License-Identifier: GPL-2.0
/* Iterator over the credentials of the listening UNIX sockets, which sock_diag does not report. */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "listener_user.h"

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

typedef struct {
	__u32 val;
} kuid_t;

typedef struct {
	__u32 val;
} kgid_t;

struct cred {
	kuid_t euid;
	kgid_t egid;
};

struct inode {
	unsigned long i_ino;
};

struct file {
	struct inode *f_inode;
};

struct socket___file {
	struct file *file;
};

struct sock___listener {
	struct {
		unsigned char skc_state;
	} __sk_common;
	struct socket___file *sk_socket;
	const struct cred *sk_peer_cred;
};

struct seq_file;
struct unix_sock;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct bpf_iter__unix {
	struct bpf_iter_meta *meta;
	struct unix_sock *unix_sk;
};

#pragma clang attribute pop

SEC("iter/unix")
int each_listener(struct bpf_iter__unix *ctx)
{
	const struct sock___listener *sk = (void *)ctx->unix_sk;
	struct listener_user user;

	if (!sk || BPF_CORE_READ(sk, __sk_common.skc_state) != BPF_TCP_LISTEN)
		return 0;
	user.inode = (__u32)BPF_CORE_READ(sk, sk_socket, file, f_inode, i_ino);
	user.uid = BPF_CORE_READ(sk, sk_peer_cred, euid.val);
	user.gid = BPF_CORE_READ(sk, sk_peer_cred, egid.val);
	bpf_seq_write(ctx->meta->seq, &user, sizeof(user));
	return 0;
}

char _license[] SEC("license") = "GPL";
