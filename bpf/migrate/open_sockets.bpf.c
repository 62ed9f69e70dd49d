// SPDX-License-Identifier: GPL-2.0
/*
 * Iterator that describes the open sockets of a process, hundreds per read(). See
 * userland/lib/loaders/open_sockets.h.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "open_socket.h"

#define AF_INET	      2 /* <sys/socket.h> cannot be included in BPF code */
#define AF_INET6      10
#define TCP_SYN_SENT_ 2
#define TCP_CLOSE_    7

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct task_struct___open {
	int pid, tgid;
};

struct super_block {
	__u32 s_dev;
};

struct inode {
	unsigned short i_mode;
	struct super_block *i_sb;
	unsigned long i_ino;
};

struct file {
	struct inode *f_inode;
};

struct sock___open {
	struct {
		unsigned short skc_family;
		volatile unsigned char skc_state;
		__be16 skc_dport;
	} __sk_common;
	__u16 sk_type, sk_protocol;
};

struct inet_sock {
	__be16 inet_sport;
};

struct bpf_iter__task_file {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
	__u32 fd;
	struct file *file;
};

#pragma clang attribute pop

static __always_inline void read_ports(struct open_socket *out, const struct sock___open *sk)
{
	out->port = BPF_CORE_READ((struct inet_sock *)sk, inet_sport);
	if (out->state != TCP_SYN_SENT_ && out->state != TCP_CLOSE_)
		out->peer = BPF_CORE_READ(sk, __sk_common.skc_dport);
}

SEC("iter/task_file")
int open_sockets_of(struct bpf_iter__task_file *ctx)
{
	struct task_struct___open *task = (void *)ctx->task;
	struct open_socket out = {.fd = (__s32)ctx->fd};
	struct file *file = ctx->file;
	struct socket *sock;
	struct sock___open *sk;

	/* Skip threads with a private fd table, which /proc/PID/fd does not show either. */
	if (!file || !task || BPF_CORE_READ(task, pid) != BPF_CORE_READ(task, tgid))
		return 0;
	sock = bpf_sock_from_file(file);
	sk = sock ? (void *)BPF_CORE_READ(sock, sk) : NULL;
	if (!sk)
		return 0;
	out.inode = BPF_CORE_READ(file, f_inode, i_ino);
	out.mode = BPF_CORE_READ(file, f_inode, i_mode);
	out.dev = BPF_CORE_READ(file, f_inode, i_sb, s_dev);
	out.family = BPF_CORE_READ(sk, __sk_common.skc_family);
	out.state = BPF_CORE_READ(sk, __sk_common.skc_state);
	out.type = (__u8)BPF_CORE_READ(sk, sk_type);
	out.protocol = BPF_CORE_READ(sk, sk_protocol);
	if (out.family == AF_INET || out.family == AF_INET6)
		read_ports(&out, sk);
	bpf_seq_write(ctx->meta->seq, &out, sizeof(out));
	return 0;
}

char _license[] SEC("license") = "GPL";
