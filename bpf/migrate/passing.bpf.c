// SPDX-License-Identifier: GPL-2.0
/*
 * Records the UNIX sockets over which applications pass descriptors or urgent bytes to and from other programs. Both hooks
 * run in the receiver. They are tracepoints because some kernels lack fentry, and they return at once for other data.
 */
#include <linux/bpf.h>
#include <stdbool.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "bpf/pid_types.h"
#include "passing.h"

#define APPLICATIONS 16384
#define CGROUPS	     4096
#define SOCKETS	     16384
#define CGROUP_DEPTH 16
#define AF_UNIX	     1
#define SOCK_DGRAM   2
#define MSG_OOB	     1
#define PATH_BYTES   108

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct pt_regs___x86 {
	unsigned long di;
};
struct pt_regs___arm64 {
	__u64 orig_x0;
};
struct inode {
	unsigned long i_ino;
};
struct file {
	struct inode *f_inode;
	void *private_data;
};
struct fdtable {
	unsigned int max_fds;
	struct file **fd;
};
struct files_struct {
	struct fdtable *fdt;
};
struct task_struct {
	struct files_struct *files;
	struct task_struct *group_leader;
	struct pid *thread_pid;
	char comm[16];
};
struct kernfs_node {
	__u64 id;
};
struct cgroup_subsys_state {
	struct cgroup_subsys_state *parent;
};
struct cgroup {
	struct cgroup_subsys_state self;
	struct kernfs_node *kn;
};
struct sock_cgroup_data {
	struct cgroup *cgroup;
};
struct sock_common {
	unsigned short skc_family;
};
struct sock {
	struct sock_common __sk_common;
	__u16 sk_type;
	struct socket *sk_socket;
	struct pid *sk_peer_pid;
	struct sock_cgroup_data sk_cgrp_data;
};
struct socket {
	struct file *file;
	struct sock *sk;
};
struct sockaddr_un {
	unsigned short sun_family;
};
struct unix_address {
	int len;
	struct sockaddr_un name[];
};
struct unix_sock {
	struct unix_address *addr;
	struct sock *peer;
};
struct scm_fp_list;
struct unix_skb_parms {
	struct scm_fp_list *fp;
};
struct sk_buff {
	struct sock *sk;
	char cb[48];
};

#pragma clang attribute pop

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, APPLICATIONS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u32);
	__type(value, struct passing_record);
} records SEC(".maps");

/* Maps the ID of an application's cgroup to its key in `records`. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, CGROUPS);
	__type(key, __u64);
	__type(value, __u32);
} cgroups SEC(".maps");

/* The inodes of both ends. They also cover unnamed sockets, and those that ssi-streams has created for an application. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, SOCKETS);
	__type(key, __u32);
	__type(value, __u8);
} inodes SEC(".maps");

/* Returns the key of the application in or below whose PID namespace the process is or was, or 0. */
static __noinline __u32 application_of(struct pid *pid)
{
	const unsigned int level = BPF_CORE_READ(pid, level);

	for (unsigned int i = 1; i <= level && i <= PID_LEVELS; i++) {
		struct upid *seen = upid_at(pid, i);
		const __u32 key = BPF_CORE_READ(seen, ns, ns.inum);

		if (bpf_map_lookup_elem(&records, &key))
			return key;
	}
	return 0;
}

static __noinline __u32 creator_of(struct sock *sk)
{
	struct cgroup *group = BPF_CORE_READ(sk, sk_cgrp_data.cgroup);

	for (int i = 0; i < CGROUP_DEPTH && group; i++) {
		const __u64 id = BPF_CORE_READ(group, kn, id);
		const __u32 *key = bpf_map_lookup_elem(&cgroups, &id);

		if (key)
			return *key;
		group = (void *)BPF_CORE_READ(group, self.parent); /* `self` is the first member */
	}
	return 0;
}

/* The client creates both sockets of a connection. An accepted one has a name, and its peer knows the listener's process. */
static __always_inline __u32 holder_of(struct sock *sk, struct sock *peer)
{
	if (!sk || (BPF_CORE_READ(sk, sk_type) != SOCK_DGRAM && BPF_CORE_READ((struct unix_sock *)sk, addr)))
		return application_of(BPF_CORE_READ(peer, sk_peer_pid));
	return creator_of(sk);
}

/* netssi's programs exchange descriptors with every application, and peek at its messages. */
static __always_inline bool is_netssi(struct task_struct *task)
{
	struct task_struct *leader = BPF_CORE_READ(task, group_leader);
	char c[4] = {};

	bpf_probe_read_kernel(c, sizeof(c), __builtin_preserve_access_index(&leader->comm));
	return (c[0] == 's' && c[1] == 's' && c[2] == 'i' && c[3] == '-') ||
	       (c[0] == 'c' && c[1] == 'r' && c[2] == 'i' && c[3] == 'u');
}

static __always_inline bool is_criu_socket(const char *name)
{
	return !name[0] && name[1] == '/' && name[2] == 'c' && name[3] == 'r';
}

static __always_inline void set_name(struct passing_socket *p, int end, struct sock *sk)
{
	struct unix_address *address = BPF_CORE_READ((struct unix_sock *)sk, addr);
	__u64 length = BPF_CORE_READ(address, len) - sizeof(short), hash = 0;

	asm volatile("" : "+r"(length)); /* the verifier must see the check on this register */
	if (length > PATH_BYTES)
		return;
	bpf_probe_read_kernel(p->names[end], length,
			      (void *)address + bpf_core_field_offset(struct unix_address, name) +
				      sizeof(short));
	for (unsigned int i = 0; i < PASSING_NAME_BYTES / sizeof(__u64); i++)
		hash = (hash ^ hash >> 29 ^ ((__u64 *)p->names[end])[i]) * 0x9e3779b97f4a7c15;
	p->hashes[end] = hash;
}

/* A server's clients come and go, so one common name suffices. */
static __always_inline bool is_same_socket(const __u64 a[2], const __u64 b[2])
{
	return (a[0] && (a[0] == b[0] || a[0] == b[1])) || (a[1] && (a[1] == b[0] || a[1] == b[1]));
}

static __noinline int record(__u32 application, const struct passing_socket *p)
{
	struct passing_record *r = bpf_map_lookup_elem(&records, &application);

	if (!r || !(p->hashes[0] | p->hashes[1]))
		return 0;
	for (unsigned int i = 0; i < PASSING_SLOTS; i++)
		if (i < r->n && is_same_socket(r->slots[i].hashes, p->hashes))
			return 0;
	r->slots[r->n % PASSING_SLOTS] = *p;
	r->n++;
	return 0;
}

static __always_inline void record_inode(struct sock *sk)
{
	const __u32 inode = BPF_CORE_READ(sk, sk_socket, file, f_inode, i_ino);

	bpf_map_update_elem(&inodes, &inode, &(__u8){}, BPF_ANY);
}

/* `from` is NULL if the sender of an urgent byte has closed its socket. */
static __noinline int note_passing(struct sock *from, struct sock *to)
{
	struct task_struct *task = (void *)bpf_get_current_task();
	const __u32 sender = holder_of(from, to), receiver = application_of(BPF_CORE_READ(task, thread_pid));
	struct passing_socket p = {};

	if (sender == receiver || is_netssi(task))
		return 0;
	set_name(&p, 0, from);
	set_name(&p, 1, to);
	if (is_criu_socket(p.names[0]) || is_criu_socket(p.names[1]))
		return 0;
	record_inode(from);
	record_inode(to);
	record(receiver, &p);
	return record(sender, &p);
}

static __always_inline bool is_unix(struct sock *sk)
{
	return sk && BPF_CORE_READ(sk, __sk_common.skc_family) == AF_UNIX;
}

/* A message does not name its receiver. Each call that receives one, except through io_uring, begins with the fd. */
static __always_inline struct sock *socket_of_call(void)
{
	struct task_struct *task = bpf_get_current_task_btf();
	void *regs = (void *)bpf_task_pt_regs(task);
	const __u32 fd = bpf_core_field_exists(struct pt_regs___x86, di)
				 ? BPF_CORE_READ((struct pt_regs___x86 *)regs, di)
				 : BPF_CORE_READ((struct pt_regs___arm64 *)regs, orig_x0);
	struct fdtable *table = BPF_CORE_READ(task, files, fdt);
	struct file *file = NULL;
	struct socket *socket;

	if (fd < BPF_CORE_READ(table, max_fds))
		bpf_probe_read_kernel(&file, sizeof(file), BPF_CORE_READ(table, fd) + fd);
	socket = BPF_CORE_READ(file, private_data);
	return BPF_CORE_READ(socket, sk);
}

SEC("raw_tp/skb_copy_datagram_iovec")
int passing_descriptors(struct bpf_raw_tracepoint_args *ctx)
{
	struct sk_buff *skb = (void *)ctx->args[0];
	struct unix_skb_parms *parameters = (void *)skb + bpf_core_field_offset(struct sk_buff, cb);
	struct sock *from, *to;

	if (!BPF_CORE_READ(parameters, fp) || !is_unix(from = BPF_CORE_READ(skb, sk)))
		return 0;
	to = socket_of_call();
	return note_passing(from, is_unix(to) ? to : BPF_CORE_READ((struct unix_sock *)from, peer));
}

SEC("raw_tp/sock_recv_length")
int passing_urgent(struct bpf_raw_tracepoint_args *ctx)
{
	struct sock *to = (void *)ctx->args[0];

	if (!(ctx->args[2] & MSG_OOB) || (int)ctx->args[1] <= 0 || !is_unix(to))
		return 0;
	return note_passing(BPF_CORE_READ((struct unix_sock *)to, peer), to);
}

char _license[] SEC("license") = "GPL";
