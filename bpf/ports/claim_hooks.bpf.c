// SPDX-License-Identifier: GPL-2.0
/*
 * Make listen() and bind() block until the cluster has granted or refused the port. These are LSM programs
 * because no other program type may both sleep and fail the call. The programs only select the relevant
 * sockets; ssi_core does the waiting (kmod/ssi-core/claim.c). This is a separate BPF object because a
 * kernel may lack BPF LSM or ssi_core.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_tracing.h>

#include <ssi/dip.h>

#include "sock_note.h"

#define MAX_ERRNO 4095

/* The loader replaces this map with the pinned dip_conf, by fd. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct dip_conf);
} claim_conf SEC(".maps");

extern int bpf_ssi_claim_listen(struct socket *sock, __u64 cookie, __u64 cgroup) __ksym;
extern int bpf_ssi_claim_bind(struct socket *sock, struct sockaddr *uaddr, int addrlen, __u64 cookie,
			      __u64 cgroup) __ksym;

/* Return the cgroup ID of the application that created the socket, or 0 if the socket needs no port claim. */
static __always_inline __u64 cgroup_of(struct socket *sock)
{
	struct sock *sk = sock->sk;
	struct dip_conf *conf;
	struct sock_note *note;
	__u32 zero = 0;

	conf = bpf_map_lookup_elem(&claim_conf, &zero);
	if (!conf || !conf->vip_used || !sk)
		return 0;
	if (sk->__sk_common.skc_net.net->net_cookie != conf->netns_cookie)
		return 0;
	note = bpf_sk_storage_get(&dip_socks, sk, 0, 0);
	return note ? note->cgroup : 0;
}

/* Limit the value to the range that the verifier accepts as the result of an LSM program. */
static __always_inline int clamp(int ret)
{
	return ret > 0 ? 0 : ret < -MAX_ERRNO ? -MAX_ERRNO : ret;
}

SEC("lsm.s/socket_listen")
int BPF_PROG(dip_claim_listen, struct socket *sock, int backlog, int ret)
{
	__u64 cgroup;

	if (ret)
		return ret;
	cgroup = cgroup_of(sock);
	if (!cgroup)
		return 0;
	return clamp(bpf_ssi_claim_listen(sock, bpf_get_socket_cookie(sock->sk), cgroup));
}

SEC("lsm.s/socket_bind")
int BPF_PROG(dip_claim_bind, struct socket *sock, struct sockaddr *address, int addrlen, int ret)
{
	__u64 cgroup;

	if (ret)
		return ret;
	cgroup = cgroup_of(sock);
	if (!cgroup)
		return 0;
	return clamp(bpf_ssi_claim_bind(sock, address, addrlen, bpf_get_socket_cookie(sock->sk), cgroup));
}

char _license[] SEC("license") = "GPL";
