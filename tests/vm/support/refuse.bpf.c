// SPDX-License-Identifier: GPL-2.0
/* A security policy that refuses TCP data for port 7100. */
#include <linux/bpf.h>
#include <linux/errno.h>
#include <linux/if_ether.h>
#include <linux/tcp.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

struct sk_buff {
	unsigned int len;
	__be16 protocol;
	unsigned char *data;
} __attribute__((preserve_access_index));

SEC("lsm/socket_sock_rcv_skb")
int refuse(__u64 *args)
{
	const struct sk_buff *skb = (const struct sk_buff *)args[1];
	struct tcphdr th;

	if (skb->protocol != bpf_htons(ETH_P_IP) && skb->protocol != bpf_htons(ETH_P_IPV6))
		return 0;
	if (bpf_probe_read_kernel(&th, sizeof(th), skb->data))
		return 0;
	return th.dest == bpf_htons(7100) && skb->len > th.doff * 4u ? -EPERM : 0;
}

char _license[] SEC("license") = "GPL";
