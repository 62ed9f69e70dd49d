// SPDX-License-Identifier: GPL-2.0
/* Wakes ssi-streams when a name of a UNIX socket or pipe may change. Most hooks run just before the change. */
#include "unix_node.h"

#include <bpf/bpf_tracing.h>

#define SOCK_DGRAM 2
#define TCP_LISTEN 10
#define S_IFMT	   0170000
#define S_IFIFO	   0010000
#define S_IFLNK	   0120000
#define S_IFSOCK   0140000
#define AUTOBOUND  8 /* the size of an address that the kernel has chosen */

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct sock_common___unix {
	volatile unsigned char skc_state;
};
struct sock___unix {
	struct sock_common___unix __sk_common;
	__u16 sk_type;
};
struct unix_address {
	int len;
};
struct unix_sock {
	struct unix_address *addr;
};

#pragma clang attribute pop

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, 1 << 16);
} events SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64);
} pipe_events SEC(".maps");

/* One unread event suffices. */
static __always_inline int wake(void)
{
	if (!bpf_ringbuf_query(&events, BPF_RB_AVAIL_DATA))
		bpf_ringbuf_output(&events, &(char){0}, 1, BPF_RB_FORCE_WAKEUP);
	return 0;
}

static __always_inline int note_socket(struct socket *socket)
{
	struct sock *sk = BPF_CORE_READ(socket, sk);
	const int size = BPF_CORE_READ((struct unix_sock *)sk, addr, len);
	const bool serves =
		BPF_CORE_READ((struct sock___unix *)sk, __sk_common.skc_state) == TCP_LISTEN ||
		(BPF_CORE_READ((struct sock___unix *)sk, sk_type) == SOCK_DGRAM && size != AUTOBOUND);

	return size && serves && is_socket_of_node(sk) ? wake() : 0;
}

static __always_inline int note_link(void)
{
	return place_of_caller().network == place_of_node().network ? wake() : 0;
}

static __always_inline int note_pipe(void)
{
	__u64 *count = bpf_map_lookup_elem(&pipe_events, &(__u32){0});

	if (!count || place_of_caller().network != place_of_node().network)
		return 0;
	__sync_fetch_and_add(count, 1);
	return wake();
}

static __always_inline int note_file(struct dentry *name)
{
	const unsigned int type = BPF_CORE_READ(name, d_inode, i_mode) & S_IFMT;

	if (type == S_IFIFO)
		return note_pipe();
	return type == S_IFSOCK || type == S_IFLNK ? note_link() : 0;
}

SEC("fexit/unix_bind")
int BPF_PROG(on_bind, struct socket *socket)
{
	return note_socket(socket);
}

SEC("fexit/unix_listen")
int BPF_PROG(on_listen, struct socket *socket)
{
	return note_socket(socket);
}

SEC("fentry/unix_release")
int BPF_PROG(on_close, struct socket *socket)
{
	return note_socket(socket);
}

SEC("fentry/security_inode_mknod")
int BPF_PROG(on_mknod, struct inode *dir, struct dentry *name, unsigned short mode)
{
	return (mode & S_IFMT) == S_IFIFO ? note_pipe() : 0;
}

SEC("fentry/security_inode_link")
int BPF_PROG(on_link, struct dentry *old)
{
	return note_file(old);
}

SEC("fentry/security_inode_symlink")
int BPF_PROG(on_symlink)
{
	return note_link();
}

SEC("fentry/security_inode_unlink")
int BPF_PROG(on_unlink, struct inode *dir, struct dentry *name)
{
	return note_file(name);
}

SEC("fentry/security_inode_rename")
int BPF_PROG(on_rename, struct inode *dir, struct dentry *old)
{
	return note_file(old);
}

SEC("fexit/notify_change")
int BPF_PROG(on_attributes, void *idmap, struct dentry *name)
{
	return note_file(name);
}

char _license[] SEC("license") = "GPL";
