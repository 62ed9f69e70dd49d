// SPDX-License-Identifier: GPL-2.0
/* Replaces the name of a UNIX socket with that of its proxy socket, and the reverse; see userland/streams/names/aliases.h. */
#include "unix_node.h"

#include "loopback_away.h"
#include "unix_aliases.h"

#define ALLOW	     1
#define DENY	     0
#define ECONNREFUSED 111
#define FAMILY_BYTES 2
#define PREFIX_BYTES (sizeof(UNIX_ALIAS_PREFIX) - 1)

struct bpf_sock_addr_kern {
	struct sock *sk;
	struct sockaddr *uaddr;
	__u32 uaddrlen;
} __attribute__((preserve_access_index));

extern void *bpf_cast_to_kern_ctx(void *ctx) __ksym;
extern int bpf_sock_addr_set_sun_path(struct bpf_sock_addr_kern *call, const __u8 *path, __u32 size) __ksym;

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 16384);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct unix_real_name);
	__type(value, struct unix_alias);
} aliases SEC(".maps");

/* A connection outlasts the proxy socket that has accepted it, so no entry is deleted. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, struct unix_alias);
	__type(value, struct unix_real_name);
} real_names SEC(".maps");

/* The keys have the scope 0. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 16384);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct unix_real_name);
	__type(value, struct unix_guard);
} guards SEC(".maps");

/* Maps a scope to the number of its home. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 4096);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __u32);
	__type(value, __u32);
} homes SEC(".maps");

/* Returns false for an unnamed socket, and in another network namespace. */
static __always_inline bool read_name(struct bpf_sock_addr_kern *call, struct unix_real_name *name)
{
	const char *text = (char *)BPF_CORE_READ(call, uaddr) + FAMILY_BYTES;
	__u64 len = (__u64)BPF_CORE_READ(call, uaddrlen) - FAMILY_BYTES;

	if (!len || !is_socket_of_node(BPF_CORE_READ(call, sk)) || bpf_probe_read_kernel(name->text, 1, text))
		return false;
	len += *name->text &&
	       len < UNIX_NAME_BYTES; /* a path may lack its NUL, or anything may follow that */
	barrier_var(len);
	if (len > UNIX_NAME_BYTES)
		return false;
	name->len = (__u32)len;
	if (*name->text)
		name->len = (__u32)bpf_probe_read_kernel_str(name->text, len, text) - 1;
	else
		bpf_probe_read_kernel(name->text, len, text);
	return true;
}

static __always_inline bool is_alias(const struct unix_real_name *name)
{
	bool is_same = name->len == UNIX_ALIAS_BYTES;

#pragma unroll
	for (unsigned int i = 0; i < PREFIX_BYTES; i++)
		is_same &= name->text[i] == UNIX_ALIAS_PREFIX[i];
	return is_same;
}

/* An application with a scope finds other files at the paths, so its mounts decide on those. */
static __always_inline int check_guard(struct unix_real_name *name)
{
	const __u32 scope = name->scope, uid = (__u32)bpf_get_current_uid_gid();
	const struct unix_guard *guard;
	const __u32 *home;

	if (!uid || (scope && *name->text))
		return ALLOW;
	name->scope = 0;
	guard = bpf_map_lookup_elem(&guards, name);
	if (!guard || guard->owner == uid)
		return ALLOW;
	home = bpf_map_lookup_elem(&homes, &scope);
	if (home && *home == guard->home)
		return ALLOW;
	bpf_set_retval(-ECONNREFUSED);
	return DENY;
}

/* An alias has no file that could restrict the access, so only root may use one directly. */
static __always_inline int to_alias(struct bpf_sock_addr *ctx)
{
	struct bpf_sock_addr_kern *call = bpf_cast_to_kern_ctx(ctx);
	struct unix_real_name name = {.type = ctx->type};
	const struct unix_alias *alias;

	if (!read_name(call, &name))
		return ALLOW;
	if (is_alias(&name))
		return (__u32)bpf_get_current_uid_gid() ? DENY : ALLOW;
	if (*name.text && place_of_caller().root != place_of_node().root)
		return ALLOW;
	name.scope = socket_home(BPF_CORE_READ(call, sk));
	alias = bpf_map_lookup_elem(&aliases, &name);
	if (!alias)
		return check_guard(&name);
	bpf_sock_addr_set_sun_path(call, (const __u8 *)alias->text, sizeof(alias->text));
	return ALLOW;
}

static __always_inline int from_alias(struct bpf_sock_addr *ctx)
{
	struct bpf_sock_addr_kern *call = bpf_cast_to_kern_ctx(ctx);
	struct unix_real_name given = {};
	const struct unix_real_name *name;
	__u64 last;

	if (!read_name(call, &given) || !is_alias(&given) ||
	    !(name = bpf_map_lookup_elem(&real_names, given.text)))
		return ALLOW;
	last = (__u64)name->len - !*name->text; /* the kernel reports the NUL of a path */
	barrier_var(last); /* the verifier of Linux 6.12 loses a range that was checked after a subtraction */
	if (last < UNIX_NAME_BYTES)
		bpf_sock_addr_set_sun_path(call, (const __u8 *)name->text, (__u32)last + 1);
	return ALLOW;
}

SEC("cgroup/connect_unix")
int on_connect(struct bpf_sock_addr *ctx)
{
	return to_alias(ctx);
}

SEC("cgroup/sendmsg_unix")
int on_send(struct bpf_sock_addr *ctx)
{
	return to_alias(ctx);
}

SEC("cgroup/recvmsg_unix")
int on_receive(struct bpf_sock_addr *ctx)
{
	return from_alias(ctx);
}

SEC("cgroup/getpeername_unix")
int on_peer_name(struct bpf_sock_addr *ctx)
{
	return from_alias(ctx);
}

SEC("cgroup/getsockname_unix")
int on_own_name(struct bpf_sock_addr *ctx)
{
	return from_alias(ctx);
}

char _license[] SEC("license") = "GPL";
