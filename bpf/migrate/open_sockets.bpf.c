// SPDX-License-Identifier: GPL-2.0
/*
 * Iterator that describes the open sockets of a process, hundreds per read(). See
 * userland/lib/bpf/inspect/open_sockets.h.
 *
 * It reads the fd table itself, because a task-file iterator takes a reference to each file. If the running
 * process closed a socket meanwhile, that reference would keep the socket in its epoll sets.
 */
#include "vmlinux.h"

#include <stdbool.h>
#include <linux/bpf.h>
#include <linux/magic.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "open_socket.h"

#define AF_UNIX		     1 /* <sys/socket.h> cannot be included in BPF code */
#define AF_INET		     2
#define AF_INET6	     10
#define SOCK_STREAM	     1
#define SOCK_DGRAM	     2
#define PROTOCOL_TCP	     6
#define PROTOCOL_UDP	     17
#define TCP_LISTEN_	     10
#define TCP_ESTABLISHED_     1
#define TCP_SYN_SENT_	     2
#define TCP_CLOSE_	     7
#define S_IFMT		     0170000
#define S_IFIFO		     0010000
#define PIPE_BUF_FLAG_PACKET 0x08
#define FREEBIND_BIT	     11	   /* INET_FLAGS_FREEBIND */
#define KEEPALIVE_BIT	     3	   /* SOCK_KEEPOPEN */
#define PROBE_INTERVAL_MS    75000 /* the default of TCP_KEEPINTVL */
#define PROBES		     9	   /* the default of TCP_KEEPCNT */
#define COOKIE_MS	     3000 /* the kernel's stamp can be a second old, and the client may have to repeat its ACK */

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct fdtable {
	unsigned int max_fds;
	struct file **fd;
};

struct files_struct {
	struct fdtable *fdt;
};

struct task_struct___open {
	struct files_struct *files;
};

struct super_block {
	__u32 s_dev;
	unsigned long s_magic;
};

struct inode {
	unsigned short i_mode;
	struct super_block *i_sb;
	unsigned long i_ino;
	struct pipe_inode_info *i_pipe;
};

struct dentry {
	struct {
		const unsigned char *name;
	} d_name;
};

struct fsnotify_group {
	struct {
		struct {
			unsigned int idr_next;
		} idr;
	} inotify_data;
};

struct pipe_buffer {
	const void *ops; /* NULL in a free slot */
	unsigned int flags;
};

struct pipe_inode_info {
	unsigned int ring_size, readers, writers;
	struct pipe_buffer *bufs;
};

struct file {
	struct inode *f_inode;
	struct {
		struct dentry *dentry;
	} f_path;
	void *private_data;
};

struct bpf_prog___open {
	enum bpf_prog_type type;
	void *orig_prog; /* NULL unless the program is classic BPF */
};

struct sk_filter {
	struct bpf_prog___open *prog;
};

struct sock_reuseport {
	unsigned int synq_overflow_ts;
	struct bpf_prog___open *prog;
};

struct sk_buff {
	struct sk_buff *next;
	struct sock *sk;
	unsigned int len;
};

struct sk_buff_head {
	struct sk_buff *next;
	__u32 qlen;
};

struct sock___open {
	struct {
		unsigned short skc_family;
		volatile unsigned char skc_state;
		unsigned long skc_flags;
		__be16 skc_dport;
		__be32 skc_rcv_saddr;
		struct {
			__u8 in6_u[16];
		} skc_v6_rcv_saddr;
	} __sk_common;
	__u16 sk_type, sk_protocol;
	int sk_err;
	struct {
		int counter;
	} sk_zckey;
	struct sk_buff_head sk_receive_queue, sk_error_queue;
	struct sk_filter *sk_filter;
	struct sock_reuseport *sk_reuseport_cb;
	struct socket *sk_socket;
	void *sk_policy[2];
};

struct ipv6_pinfo {
	__be32 flow_label;
	int mcast_oif, ucast_oif;
	__u32 frag_size;
	void *opt, *ipv6_ac_list;
	struct {
		struct {
			union {
				__be32 u6_addr32[4];
			} in6_u;
		} ipi6_addr;
		int ipi6_ifindex;
	} sticky_pktinfo;
};

struct ip_options_rcu {
	struct {
		unsigned char optlen;
	} opt;
};

struct inet_sock {
	__be16 inet_sport;
	unsigned long inet_flags;
	int uc_index, mc_index;
	struct ip_options_rcu *inet_opt;
	struct ipv6_pinfo *pinet6;
};

struct inet_connection_sock {
	void *icsk_ulp_ops;
	__u32 icsk_user_timeout;
};

struct tcp_sock {
	__u32 snd_una, snd_up;
	__u16 urg_data;
	__u32 keepalive_intvl;
	__u8 keepalive_probes;
	struct {
		int ts_recent_stamp; /* of a listener: the time of its last SYN cookie */
	} rx_opt;
	void *md5sig_info, *ao_info;
};

struct udp_sock {
	int pending;
};

struct unix_sock {
	struct {
		void *dentry;
	} path;
	struct sock___open *peer;
	void *addr, *oob_skb;
};

struct bpf_iter__task {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
};

#pragma clang attribute pop

static __always_inline void read_addresses(struct open_socket *out, const struct sock___open *sk)
{
	out->local[2] = bpf_htonl(0xffff);
	out->local[3] = BPF_CORE_READ(sk, __sk_common.skc_rcv_saddr);
	if (bpf_core_field_exists(sk->__sk_common.skc_v6_rcv_saddr) && out->family == AF_INET6)
		bpf_core_read(out->local, sizeof(out->local), &sk->__sk_common.skc_v6_rcv_saddr);
	out->port = BPF_CORE_READ((struct inet_sock *)sk, inet_sport);
	if (out->state != TCP_SYN_SENT_ && out->state != TCP_CLOSE_)
		out->peer = BPF_CORE_READ(sk, __sk_common.skc_dport);
}

static __always_inline __u32 common_flags(const struct sock___open *sk)
{
	const struct sk_filter *filter = BPF_CORE_READ(sk, sk_filter);
	__u32 flags = 0;

	if (BPF_CORE_READ(sk, sk_receive_queue.qlen))
		flags |= OPEN_SOCKET_UNREAD;
	if (BPF_CORE_READ(sk, sk_error_queue.qlen))
		flags |= OPEN_SOCKET_ERROR_QUEUE;
	if (BPF_CORE_READ(sk, sk_zckey.counter))
		flags |= OPEN_SOCKET_ZEROCOPY;
	if (filter && !BPF_CORE_READ(filter, prog, orig_prog))
		flags |= OPEN_SOCKET_EBPF_FILTER;
	return flags;
}

/* netssi attaches an eBPF selector to UDP groups itself, and refuses to migrate a program's own. */
static __always_inline bool has_selector(const struct open_socket *s, const struct sock___open *sk)
{
	const struct sock_reuseport *group = BPF_CORE_READ(sk, sk_reuseport_cb);
	const struct bpf_prog___open *prog = group ? BPF_CORE_READ(group, prog) : NULL;

	return prog && (s->type == SOCK_STREAM || BPF_CORE_READ(prog, type) != BPF_PROG_TYPE_SK_REUSEPORT);
}

static __always_inline bool has_ipv6_options(const struct ipv6_pinfo *six, bool stream)
{
	return BPF_CORE_READ(six, opt) || BPF_CORE_READ(six, ipv6_ac_list) ||
	       BPF_CORE_READ(six, sticky_pktinfo.ipi6_ifindex) ||
	       BPF_CORE_READ(six, sticky_pktinfo.ipi6_addr.in6_u.u6_addr32[0]) ||
	       (!stream && BPF_CORE_READ(six, flow_label));
}

/* A TCP connection stores the interface of its first packet in the multicast fields, and ignores IPV6_MTU. */
static __always_inline __u32 ip_flags(struct open_socket *s, const struct sock___open *sk)
{
	const struct inet_sock *inet = (void *)sk;
	const struct ipv6_pinfo *six = NULL;
	bool stream = s->type == SOCK_STREAM;
	__u32 flags = has_selector(s, sk) ? OPEN_SOCKET_SELECTOR : 0;

	if (bpf_core_field_exists(inet->pinet6) && s->family == AF_INET6)
		six = BPF_CORE_READ(inet, pinet6);
	if (bpf_core_field_exists(inet->inet_flags) && BPF_CORE_READ(inet, inet_flags) >> FREEBIND_BIT & 1)
		flags |= OPEN_SOCKET_FREEBIND;
	if (bpf_core_field_exists(sk->sk_policy) &&
	    (BPF_CORE_READ(sk, sk_policy[0]) || BPF_CORE_READ(sk, sk_policy[1])))
		flags |= OPEN_SOCKET_IPSEC;
	if (BPF_CORE_READ(inet, inet_opt, opt.optlen) || (six && has_ipv6_options(six, stream)))
		flags |= OPEN_SOCKET_IP_OPTIONS;
	if (stream)
		return flags;
	s->multicast_index = BPF_CORE_READ(inet, mc_index);
	s->ipv6_mtu = six ? BPF_CORE_READ(six, frag_size) : 0;
	if (BPF_CORE_READ(inet, uc_index) || s->multicast_index ||
	    (six && (BPF_CORE_READ(six, ucast_oif) || BPF_CORE_READ(six, mcast_oif))))
		flags |= OPEN_SOCKET_INTERFACE;
	return flags;
}

static __always_inline __u32 transport_flags(const struct open_socket *s, const struct sock___open *sk)
{
	const struct tcp_sock *tcp = (void *)sk;
	const struct udp_sock *udp = (void *)sk;
	__u32 flags = 0;

	if (s->type == SOCK_DGRAM && s->protocol == PROTOCOL_UDP)
		return BPF_CORE_READ(udp, pending) ? OPEN_SOCKET_CORKED : 0;
	if (s->type != SOCK_STREAM || s->protocol != PROTOCOL_TCP)
		return 0;
	if (s->peer && (__s32)(BPF_CORE_READ(tcp, snd_up) - BPF_CORE_READ(tcp, snd_una)) > 0)
		flags |= OPEN_SOCKET_URGENT;
	if (BPF_CORE_READ((struct inet_connection_sock *)sk, icsk_ulp_ops))
		flags |= OPEN_SOCKET_ULP;
	if (BPF_CORE_READ(tcp, urg_data))
		flags |= OPEN_SOCKET_URGENT_UNREAD;
	if ((bpf_core_field_exists(tcp->md5sig_info) && BPF_CORE_READ(tcp, md5sig_info)) ||
	    (bpf_core_field_exists(tcp->ao_info) && BPF_CORE_READ(tcp, ao_info)))
		flags |= OPEN_SOCKET_SIGNED;
	return flags;
}

static __always_inline bool has_sent_cookie(const struct sock___open *sk, __u64 tick_us)
{
	const struct sock_reuseport *group = BPF_CORE_READ(sk, sk_reuseport_cb);
	const __u32 stamp = group ? BPF_CORE_READ(group, synq_overflow_ts)
				  : (__u32)BPF_CORE_READ((struct tcp_sock *)sk, rx_opt.ts_recent_stamp);

	return stamp && ((__u32)bpf_jiffies64() - stamp) * tick_us < COOKIE_MS * 1000ULL;
}

/* With TCP_USER_TIMEOUT, a single unanswered probe ends a connection that has been idle for that time. */
static __always_inline __u32 timeout_ms(const struct sock___open *sk, __u64 tick_us)
{
	const struct tcp_sock *tcp = (void *)sk;
	const __u32 user = BPF_CORE_READ((struct inet_connection_sock *)sk, icsk_user_timeout);
	const __u32 interval = BPF_CORE_READ(tcp, keepalive_intvl) * tick_us / 1000 ?: PROBE_INTERVAL_MS;

	if (!(BPF_CORE_READ(sk, __sk_common.skc_flags) >> KEEPALIVE_BIT & 1))
		return user;
	if (user)
		return user < interval ? user : interval;
	return interval * (BPF_CORE_READ(tcp, keepalive_probes) ?: PROBES);
}

struct messages {
	const struct sk_buff *skb;
	const struct cgroup *own;
	__u32 flags;
};

static long examine_message(__u32 i, struct messages *m)
{
	const struct sk_buff *skb = m->skb;
	const struct sock *from = BPF_CORE_READ(skb, sk);

	if (!BPF_CORE_READ(skb, len))
		m->flags |= OPEN_SOCKET_EMPTY;
	if (m->own && BPF_CORE_READ((struct unix_sock *)from, addr) &&
	    (!BPF_CORE_READ((struct sock___open *)from, sk_socket) ||
	     BPF_CORE_READ(from, sk_cgrp_data.cgroup) != m->own))
		m->flags |= OPEN_SOCKET_FOREIGN_SENDER;
	m->skb = BPF_CORE_READ(skb, next);
	return 0;
}

/* Only a datagram socket has several senders. */
static __always_inline __u32 message_flags(const struct open_socket *s, const struct sock___open *sk)
{
	struct messages m = {.skb = BPF_CORE_READ(sk, sk_receive_queue.next)};

	if (s->type == SOCK_DGRAM)
		m.own = BPF_CORE_READ((struct sock *)sk, sk_cgrp_data.cgroup);
	bpf_loop(BPF_CORE_READ(sk, sk_receive_queue.qlen), examine_message, &m, 0);
	return m.flags;
}

/* A peer without a file is either closed or waiting for accept(). */
static __always_inline __u32 unix_flags(const struct open_socket *s, const struct unix_sock *u)
{
	const struct sock___open *peer = BPF_CORE_READ(u, peer);
	__u32 flags = BPF_CORE_READ(u, path.dentry) ? OPEN_SOCKET_PATH : 0;

	if (bpf_core_field_exists(u->oob_skb) && BPF_CORE_READ(u, oob_skb))
		flags |= OPEN_SOCKET_URGENT;
	if (s->type != SOCK_DGRAM && peer && !BPF_CORE_READ(peer, sk_socket) &&
	    BPF_CORE_READ(peer, __sk_common.skc_state) == TCP_ESTABLISHED_)
		flags |= OPEN_SOCKET_UNACCEPTED;
	if (s->type != SOCK_STREAM && s->state != TCP_LISTEN_)
		flags |= message_flags(s, (void *)u);
	return flags;
}

static __always_inline __u32 next_watch(const struct file *file)
{
	const struct fsnotify_group *group = BPF_CORE_READ(file, private_data);
	char name[16] = {0};

	bpf_probe_read_kernel_str(name, sizeof(name), BPF_CORE_READ(file, f_path.dentry, d_name.name));
	if (!bpf_core_field_exists(group->inotify_data) ||
	    __builtin_memcmp(name, "inotify", sizeof("inotify")))
		return 0;
	return BPF_CORE_READ(group, inotify_data.idr.idr_next);
}

struct pipe_scan {
	const void *slots;
	__u32 flags;
};

static long find_packet(__u32 i, struct pipe_scan *s)
{
	const struct pipe_buffer *slot = s->slots + (__u64)i * bpf_core_type_size(struct pipe_buffer);

	if (!BPF_CORE_READ(slot, ops) || !(BPF_CORE_READ(slot, flags) & PIPE_BUF_FLAG_PACKET))
		return 0;
	s->flags |= OPEN_PIPE_PACKETS;
	return 1;
}

/* The file may have been opened with O_PATH. A named pipe that nobody has open has no i_pipe, so all reads yield 0. */
static __always_inline __u32 pipe_flags(const struct inode *inode)
{
	const struct pipe_inode_info *pipe = BPF_CORE_READ(inode, i_pipe);
	struct pipe_scan s = {BPF_CORE_READ(pipe, bufs), BPF_CORE_READ(pipe, writers) ? OPEN_PIPE_WRITER : 0};

	s.flags |= BPF_CORE_READ(pipe, readers) ? OPEN_PIPE_READER : 0;
	bpf_loop(BPF_CORE_READ(pipe, ring_size), find_packet, &s, 0);
	return s.flags;
}

/*
 * The verifier checks a global function once. If this one were static, it would be checked for each state of
 * the loop that calls it, which delays every supervisor's start by more than a second on Linux 6.18.
 */
__noinline int describe(struct open_socket *out, __u64 address, __u32 tick_us)
{
	const struct file *file = (void *)address;
	const struct inode *inode = BPF_CORE_READ(file, f_inode);
	const struct socket *sock = BPF_CORE_READ(file, private_data);
	const unsigned long magic = BPF_CORE_READ(inode, i_sb, s_magic);
	const struct sock___open *sk;

	if (out && magic == ANON_INODE_FS_MAGIC)
		out->next_watch = next_watch(file);
	else if (out && (BPF_CORE_READ(inode, i_mode) & S_IFMT) == S_IFIFO)
		out->pipe_flags = pipe_flags(inode);
	if (!out || !sock || magic != SOCKFS_MAGIC)
		return 0;
	sk = (void *)BPF_CORE_READ(sock, sk);
	out->inode = BPF_CORE_READ(inode, i_ino);
	out->mode = BPF_CORE_READ(inode, i_mode);
	out->dev = BPF_CORE_READ(inode, i_sb, s_dev);
	out->family = BPF_CORE_READ(sk, __sk_common.skc_family);
	out->state = BPF_CORE_READ(sk, __sk_common.skc_state);
	out->type = (__u8)BPF_CORE_READ(sk, sk_type);
	out->protocol = BPF_CORE_READ(sk, sk_protocol);
	out->error = (__u16)BPF_CORE_READ(sk, sk_err);
	out->flags = common_flags(sk);
	out->queued = BPF_CORE_READ(sk, sk_receive_queue.qlen);
	if (out->family == AF_INET || out->family == AF_INET6) {
		read_addresses(out, sk);
		out->flags |= ip_flags(out, sk) | transport_flags(out, sk);
		if (out->type == SOCK_STREAM && out->protocol == PROTOCOL_TCP && out->peer)
			out->timeout_ms = timeout_ms(sk, tick_us);
		if (out->protocol == PROTOCOL_TCP && out->state == TCP_LISTEN_ &&
		    has_sent_cookie(sk, tick_us))
			out->flags |= OPEN_SOCKET_COOKIES;
	} else if (out->family == AF_UNIX) {
		out->flags |= unix_flags(out, (void *)sk);
	}
	return 0;
}

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct open_socket_cursor);
} cursor SEC(".maps");

struct walk {
	struct seq_file *seq;
	struct open_socket_cursor *cursor;
	const struct fdtable *table;
	__u32 size;
};

static __always_inline const struct file *file_at(const struct fdtable *table, __u32 fd)
{
	const struct file *file = NULL;

	bpf_probe_read_kernel(&file, sizeof(void *), BPF_CORE_READ(table, fd) + fd);
	return file;
}

static long visit_fd(__u32 i, struct walk *w)
{
	struct open_socket_cursor *at = w->cursor;
	__u32 fd = at->next_fd;
	struct open_socket out = {.fd = (__s32)fd};
	const struct file *file;

	at->complete = fd >= w->size;
	if (at->complete || at->records >= OPEN_SOCKET_BATCH)
		return 1;
	at->next_fd++;
	if (at->skipped[fd / 8 % sizeof(at->skipped)] >> fd % 8 & 1)
		return 0;
	file = file_at(w->table, fd);
	if (!file)
		return 0;
	describe(&out, (__u64)file, at->tick_us);
	/* If the fd was closed meanwhile, the record may have been read from freed memory. */
	if (file_at(w->table, fd) != file)
		return 0;
	bpf_seq_write(w->seq, &out, sizeof(out));
	at->records++;
	return 0;
}

/* The program runs in an RCU read-side section, so a table that the process replaces stays readable. */
SEC("iter/task")
int open_sockets_of(struct bpf_iter__task *ctx)
{
	struct task_struct___open *task = (void *)ctx->task;
	struct walk w = {.seq = ctx->meta->seq, .cursor = bpf_map_lookup_elem(&cursor, &(__u32){0})};
	const struct fdtable *table;

	if (!task || !w.cursor)
		return 0;
	w.table = table = BPF_CORE_READ(task, files, fdt);
	w.size = BPF_CORE_READ(table, max_fds);
	bpf_loop(OPEN_SOCKET_FILTER_BITS, visit_fd, &w, 0);
	return 0;
}

char _license[] SEC("license") = "GPL";
