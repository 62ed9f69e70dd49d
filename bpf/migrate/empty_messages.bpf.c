// SPDX-License-Identifier: GPL-2.0
/*
 * Iterator that finds the unread zero-length messages in a UNIX socket's receive queue. MSG_PEEK returns
 * such a message only once, and CRIU peeks before ssi-streams does. See
 * userland/lib/bpf/inspect/empty_messages.h.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#define MESSAGES_MAX (1 << 20)

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct sk_buff {
	struct sk_buff *next;
	unsigned int len;
};

struct sk_buff_head {
	struct sk_buff *next;
};

struct sock___queue {
	struct {
		struct {
			__s64 counter;
		} skc_cookie;
	} __sk_common;
	struct sk_buff_head sk_receive_queue;
};

struct unix_sock;

struct bpf_iter__unix {
	struct bpf_iter_meta *meta;
	struct unix_sock *unix_sk;
};

#pragma clang attribute pop

__u64 cookie; /* SO_COOKIE of the socket to examine */

struct look {
	struct seq_file *seq;
	struct sk_buff *head, *skb;
	__u32 n;
};

/* Callback for bpf_loop(), which is used because bpf_for() needs Linux 6.4. */
static long visit_skb(__u32 i, struct look *l)
{
	struct sk_buff *skb = l->skb;

	if (skb == l->head || !skb)
		return 1;
	if (!BPF_CORE_READ(skb, len))
		bpf_seq_write(l->seq, &i, sizeof(i));
	l->skb = BPF_CORE_READ(skb, next);
	l->n = i + 1;
	return 0;
}

/* Write the queue index of each zero-length message, followed by the total number of messages. */
SEC("iter/unix")
int empty_each(struct bpf_iter__unix *ctx)
{
	struct sock___queue *sk = (void *)ctx->unix_sk;
	struct look l = {};

	if (!sk || (__u64)BPF_CORE_READ(sk, __sk_common.skc_cookie.counter) != cookie)
		return 0;
	l.seq = ctx->meta->seq;
	l.head = (void *)&sk->sk_receive_queue;
	l.skb = BPF_CORE_READ(sk, sk_receive_queue.next);
	bpf_loop(MESSAGES_MAX, visit_skb, &l, 0);
	bpf_seq_write(ctx->meta->seq, &l.n, sizeof(l.n));
	return 0;
}

char _license[] SEC("license") = "GPL";
