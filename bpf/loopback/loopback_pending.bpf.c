// SPDX-License-Identifier: GPL-2.0
/*
 * Puts a loopback connection into the accept queue of a migrated listener; see
 * userland/streams/loopback/tcp/pending.h. This is a separate BPF object because it does not load before Linux
 * 6.8.
 */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "loopback_tag.h"
#include "vmlinux.h"

#include "tcp_request.h"

static __always_inline struct bpf_sock *find_socket(struct __sk_buff *skb, const struct loopback_pair *p)
{
	struct bpf_sock_tuple t = {};

	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		__builtin_memcpy(&t.ipv4.saddr, p->from.addr + 12, 4);
		__builtin_memcpy(&t.ipv4.daddr, p->to.addr + 12, 4);
		t.ipv4.sport = p->from.port;
		t.ipv4.dport = p->to.port;
		return bpf_skc_lookup_tcp(skb, &t, sizeof(t.ipv4), BPF_F_CURRENT_NETNS, 0);
	}
	__builtin_memcpy(t.ipv6.saddr, p->from.addr, 16);
	__builtin_memcpy(t.ipv6.daddr, p->to.addr, 16);
	t.ipv6.sport = p->from.port;
	t.ipv6.dport = p->to.port;
	return bpf_skc_lookup_tcp(skb, &t, sizeof(t.ipv6), BPF_F_CURRENT_NETNS, 0);
}

/* The ACK is dropped unless it creates the connection, because the kernel would answer it with RST. */
SEC("tcx/ingress")
int loopback_accept(struct __sk_buff *skb)
{
	struct bpf_tcp_req_attrs attrs;
	struct loopback_handshake h;
	struct sock *listener;
	struct bpf_sock *sk;
	__u32 tag;
	int err;

	if (bpf_skb_load_bytes(skb, ETH_ALEN, &tag, sizeof(tag)) < 0 || tag != LOOPBACK_TAG_HANDSHAKE)
		return TC_ACT_UNSPEC;
	if (bpf_skb_load_bytes(skb, skb->len - sizeof(h), &h, sizeof(h)) < 0 ||
	    !(sk = find_socket(skb, &h.pair)))
		return TC_ACT_SHOT;
	attrs = tcp_request_attrs(&h.agreed);
	attrs.rcv_tsecr = h.clock;
	listener = (struct sock *)bpf_skc_to_tcp_sock(sk);
	err = listener ? bpf_sk_assign_tcp_reqsk(skb, listener, &attrs, sizeof(attrs)) : -1;
	bpf_sk_release(sk);
	return err ? TC_ACT_SHOT : TC_ACT_OK;
}

char _license[] SEC("license") = "GPL";
