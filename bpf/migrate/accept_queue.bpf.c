// SPDX-License-Identifier: GPL-2.0
/*
 * Iterator that copies the connections in a UNIX socket's accept queue, with their data. accept() would
 * reveal the same, but cannot be undone if the migration is aborted. See userland/lib/bpf/inspect/accept_queue.h.
 */
#include "vmlinux.h"

#include <stdbool.h>
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "accept_queue.h"
#include "bpf/pid_types.h"

#define MESSAGE_MAX 16384 /* the kernel stores no more than this without pages */

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct inode {
	unsigned long i_ino;
};

struct file {
	struct inode *f_inode;
};

struct socket___queue {
	struct file *file;
};

struct group_info {
	int ngroups;
	struct {
		__u32 val;
	} gid[];
};

struct cred {
	struct {
		__u32 val;
	} euid, egid;
	struct group_info *group_info;
};

struct task_struct___queue {
	struct pid *thread_pid;
};

struct sk_buff {
	struct sk_buff *next;
	struct sock___queue *sk;
	unsigned int len, data_len;
	unsigned char *data;
};

struct sk_buff_head {
	struct sk_buff *next;
	__u32 qlen;
};

struct sock___queue {
	struct sk_buff_head sk_receive_queue;
	struct socket___queue *sk_socket;
	const struct cred *sk_peer_cred;
	struct pid *sk_peer_pid;
	__u8 sk_shutdown;
};

struct unix_sock {
	struct sock___queue *peer;
	struct {
		struct {
			int counter;
		} nr_fds;
	} scm_stat;
	void *oob_skb;
};

struct bpf_iter__task_file {
	struct task_struct *task;
	struct file *file;
};

#pragma clang attribute pop

__u64 listener; /* input: inode of the socket to examine */
__u32 used;	/* bytes in `records` */
bool found, overflowed;
__u8 records[ACCEPT_QUEUE_BYTES + sizeof(__u32) + MESSAGE_MAX]; /* the excess is for the verifier */

struct walk {
	struct sk_buff *skb;
	bool unreadable;
	void *pid_namespace; /* of the listener's process */
};

static long copy_message(__u32 i, struct walk *w)
{
	struct sk_buff *skb = w->skb;
	__u64 len = BPF_CORE_READ(skb, len), at = used;

	w->unreadable = true;
	if (at > ACCEPT_QUEUE_BYTES || len > MESSAGE_MAX || BPF_CORE_READ(skb, data_len) ||
	    bpf_probe_read_kernel(records + at + sizeof(__u32), len, BPF_CORE_READ(skb, data)))
		return 1;
	bpf_core_read(records + at, sizeof(__u32), &skb->len);
	used = at + sizeof(__u32) + len;
	w->unreadable = false;
	w->skb = BPF_CORE_READ(skb, next);
	return 0;
}

static __always_inline bool has_more_than_data(const struct unix_sock *u)
{
	return BPF_CORE_READ(u, scm_stat.nr_fds.counter) ||
	       (bpf_core_field_exists(u->oob_skb) && BPF_CORE_READ(u, oob_skb));
}

/* Returns the number of groups that were copied, or -1. */
static __always_inline int copy_groups(const struct sock___queue *sk)
{
	const struct group_info *groups = BPF_CORE_READ(sk, sk_peer_cred, group_info);
	__u64 len = (__u32)BPF_CORE_READ(groups, ngroups) * sizeof(__u32), at = used;

	barrier_var(len); /* the verifier must see the bound on this very register */
	if (at > ACCEPT_QUEUE_BYTES || len > MESSAGE_MAX ||
	    bpf_probe_read_kernel(records + at, len,
				  (void *)groups + bpf_core_field_offset(struct group_info, gid)))
		return -1;
	used = at + len;
	return (int)(len / sizeof(__u32));
}

static __always_inline void *namespace_of(struct pid *pid)
{
	struct upid *id = upid_at(pid, BPF_CORE_READ(pid, level));

	return BPF_CORE_READ(id, ns);
}

static __always_inline int client_pid(const struct sock___queue *sk, void *pid_namespace)
{
	struct task_struct___queue *reader = (void *)bpf_get_current_task();
	struct pid *pid = BPF_CORE_READ(sk, sk_peer_pid);
	struct upid *id = upid_at(pid, BPF_CORE_READ(reader, thread_pid, level));

	return namespace_of(pid) == pid_namespace ? BPF_CORE_READ(id, nr) : 0;
}

/* Each buffer in a listener's receive queue stands for the server's end of a connection. */
static long copy_connection(__u32 i, struct walk *queue)
{
	struct sk_buff *skb = queue->skb;
	struct sock___queue *sk = BPF_CORE_READ(skb, sk);
	struct walk messages = {BPF_CORE_READ(sk, sk_receive_queue.next)};
	struct waiting_connection c = {.client = (__u32)BPF_CORE_READ((struct unix_sock *)sk, peer, sk_socket,
								      file, f_inode, i_ino),
				       .uid = BPF_CORE_READ(sk, sk_peer_cred, euid.val),
				       .gid = BPF_CORE_READ(sk, sk_peer_cred, egid.val),
				       .shutdown = BPF_CORE_READ(sk, sk_shutdown)};
	struct queued_connection head = {client_pid(sk, queue->pid_namespace)};
	__u64 at = used;
	int groups;

	if (at > ACCEPT_QUEUE_BYTES) {
		overflowed = true;
		return 1;
	}
	used = at + sizeof(head);
	bpf_loop(BPF_CORE_READ(sk, sk_receive_queue.qlen), copy_message, &messages, 0);
	c.bytes = used - at - sizeof(head);
	groups = copy_groups(sk);
	c.groups = groups < 0 ? 0 : groups;
	c.unreadable = groups < 0 || messages.unreadable || has_more_than_data((void *)sk);
	head.connection = c;
	bpf_probe_read_kernel(records + at, sizeof(head), &head);
	queue->skb = BPF_CORE_READ(skb, next);
	return 0;
}

SEC("iter/task_file")
int accept_queue_of(struct bpf_iter__task_file *ctx)
{
	struct task_struct___queue *task = (void *)ctx->task;
	struct file *file = ctx->file;
	struct walk queue = {};
	struct sock___queue *sk;
	struct socket *sock;

	sock = task && file && !found ? bpf_sock_from_file(file) : NULL;
	if (!sock || BPF_CORE_READ(file, f_inode, i_ino) != listener)
		return 0;
	found = true;
	queue.pid_namespace = namespace_of(BPF_CORE_READ(task, thread_pid));
	sk = (void *)BPF_CORE_READ(sock, sk);
	queue.skb = BPF_CORE_READ(sk, sk_receive_queue.next);
	bpf_loop(BPF_CORE_READ(sk, sk_receive_queue.qlen), copy_connection, &queue, 0);
	return 0;
}

char _license[] SEC("license") = "GPL";
