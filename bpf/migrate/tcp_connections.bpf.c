// SPDX-License-Identifier: GPL-2.0
/*
 * Iterators that list the state of established TCP connections, for the fds of a frozen process or for the whole
 * node. They change nothing. See ckpt/fastpath/fastpath.h.
 */
#include <linux/bpf.h>
#include <stdbool.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "epoll_export.h"
#include "tcp_export.h"
#include "tcp_export_types.h"

#define AF_UNIX		1 /* the C library's headers cannot be included in BPF code */
#define AF_INET		2
#define AF_INET6	10
#define SOCK_STREAM	1
#define IPPROTO_TCP	6
#define O_RDWR		02
#define O_NONBLOCK	04000
#define BUFFER_LOCKS	3 /* SOCK_SNDBUF_LOCK | SOCK_RCVBUF_LOCK */
#define NAGLE_OPTIONS	3 /* TCP_NAGLE_OFF | TCP_NAGLE_CORK */
#define NSEC_PER_MSEC	1000000
#define HASH_MULTIPLIER 0x9e3779b97f4a7c15ULL

#define BITS(p, field) BPF_CORE_READ_BITFIELD(p, field)
/* Reads an integer or bit field of any size. The value is 0 if this kernel lacks the field. */
#define OPTIONAL(p, field) (bpf_core_field_exists((p)->field) ? BITS(p, field) : 0)
#define IS_SET(p, pointer) (bpf_core_field_exists((p)->pointer) && BPF_CORE_READ(p, pointer))

static __always_inline void mix(__u64 *hash, __u64 value)
{
	*hash = (*hash ^ value) * HASH_MULTIPLIER;
	*hash ^= *hash >> 32;
}

static __always_inline void hash_socket_options(__u64 *h, const struct sock *sk)
{
	mix(h, sk->__sk_common.skc_family);
	mix(h, sk->__sk_common.skc_flags);
	mix(h, BITS(sk, __sk_common.skc_reuseport));
	mix(h, BITS(sk, __sk_common.skc_ipv6only));
	mix(h, sk->sk_priority);
	mix(h, sk->sk_mark);
	mix(h, sk->sk_rcvlowat);
	mix(h, sk->sk_rcvtimeo);
	mix(h, sk->sk_sndtimeo);
	mix(h, sk->sk_lingertime);
	mix(h, sk->sk_tsflags);
	mix(h, sk->sk_peek_off);
	mix(h, sk->sk_max_pacing_rate);
	mix(h, sk->sk_reserved_mem);
	mix(h, sk->sk_txrehash);
	mix(h, BITS(sk, sk_no_check_tx));
	mix(h, OPTIONAL(sk, sk_ll_usec));
	mix(h, OPTIONAL(sk, sk_prefer_busy_poll));
}

static __always_inline void hash_tcp_options(__u64 *h, const struct tcp_sock *tp)
{
	const struct inet_connection_sock *icsk = &tp->inet_conn;

	mix(h, (__u64)BPF_CORE_READ(icsk, icsk_ca_ops));
	mix(h, icsk->icsk_user_timeout);
	mix(h, icsk->icsk_syn_retries);
	mix(h, icsk->icsk_rto_min);
	mix(h, icsk->icsk_delack_max);
	mix(h, OPTIONAL(icsk, icsk_rto_max));
	mix(h, BITS(tp, nonagle) & NAGLE_OPTIONS);
	mix(h, BITS(tp, thin_lto));
	mix(h, BITS(tp, recvmsg_inq));
	mix(h, BITS(tp, fastopen_connect));
	mix(h, tp->keepalive_time);
	mix(h, tp->keepalive_intvl);
	mix(h, tp->keepalive_probes);
	mix(h, tp->linger2);
	mix(h, tp->notsent_lowat);
	mix(h, tp->tcp_tx_delay);
}

/* Linux 6.6 and 6.7 moved these bit fields into inet_flags. */
static __always_inline void hash_ip_flags(__u64 *h, const struct inet_sock *inet)
{
	mix(h, OPTIONAL(inet, inet_flags));
	mix(h, OPTIONAL(inet, cmsg_flags));
	mix(h, OPTIONAL(inet, recverr));
	mix(h, OPTIONAL(inet, recverr_rfc4884));
	mix(h, OPTIONAL(inet, freebind));
	mix(h, OPTIONAL(inet, transparent));
	mix(h, OPTIONAL(inet, mc_loop));
	mix(h, OPTIONAL(inet, mc_all));
	mix(h, OPTIONAL(inet, bind_address_no_port));
}

static __always_inline void hash_ipv6_flags(__u64 *h, const struct ipv6_pinfo *np)
{
	mix(h, OPTIONAL(np, dontfrag));
	mix(h, OPTIONAL(np, recverr));
	mix(h, OPTIONAL(np, recverr_rfc4884));
	mix(h, OPTIONAL(np, sndflow));
	mix(h, OPTIONAL(np, repflow));
	mix(h, OPTIONAL(np, autoflowlabel));
	mix(h, OPTIONAL(np, autoflowlabel_set));
	mix(h, OPTIONAL(np, mc_loop));
	mix(h, OPTIONAL(np, mc_all));
}

static __always_inline void hash_ip_options(__u64 *h, const struct inet_sock *inet)
{
	const struct ipv6_pinfo *np = inet->pinet6;

	hash_ip_flags(h, inet);
	mix(h, inet->tos);
	mix(h, inet->uc_ttl);
	mix(h, inet->min_ttl);
	mix(h, inet->pmtudisc);
	mix(h, OPTIONAL(inet, local_port_range));
	if (!np)
		return;
	mix(h, BITS(np, hop_limit));
	mix(h, BITS(np, rxopt.all));
	mix(h, BITS(np, pmtudisc));
	mix(h, BITS(np, srcprefs));
	mix(h, BITS(np, min_hopcount));
	mix(h, BITS(np, tclass));
	mix(h, BITS(np, frag_size));
	hash_ipv6_flags(h, np);
}

/* Returns true after F_SETOWN or F_SETSIG. Linux 6.12 moved both settings into a separate allocation. */
static __always_inline bool has_owner(const struct file *file)
{
	const struct file___embedded_owner *old = (const void *)file;

	if (bpf_core_field_exists(old->f_owner.pid))
		return IS_SET(old, f_owner.pid) || BPF_CORE_READ(old, f_owner.signum);
	return file->f_owner && (BPF_CORE_READ(file, f_owner, pid) || BPF_CORE_READ(file, f_owner, signum));
}

/* Returns true if other kernel objects are attached to the socket, such as a filter or keys. */
static __always_inline bool has_attachments(const struct file *file, const struct tcp_sock *tp)
{
	const struct inet_sock *inet = &tp->inet_conn.icsk_inet;
	const struct ipv6_pinfo *np = inet->pinet6;
	const struct inode *inode = file->f_inode;
	const struct sock *sk = &inet->sk;

	return sk->__sk_common.skc_bound_dev_if || IS_SET(sk, sk_filter) || IS_SET(sk, sk_user_data) ||
	       (inet->inet_opt && BPF_CORE_READ(inet, inet_opt, opt.optlen)) || (np && IS_SET(np, opt)) ||
	       IS_SET(tp, inet_conn.icsk_ulp_ops) || IS_SET(tp, md5sig_info) || IS_SET(tp, ao_info) ||
	       IS_SET(tp, saved_syn) || IS_SET(inode, i_flctx);
}

/* Returns true if the connection has state that struct tcp_export_state cannot express. */
static __always_inline bool has_unusual_state(const struct tcp_sock *tp)
{
	const struct sock *sk = &tp->inet_conn.icsk_inet.sk;

	return sk->__sk_common.skc_state != BPF_TCP_ESTABLISHED || BITS(sk, sk_shutdown) || sk->sk_err ||
	       sk->sk_err_soft || sk->sk_error_queue.qlen || tp->urg_data || tp->snd_up != tp->snd_una ||
	       tp->snd_nxt != tp->write_seq || BITS(tp, repair) || OPTIONAL(tp, tcp_usec_ts);
}

static __always_inline enum tcp_export_kind kind_of(const struct file *file, const struct tcp_sock *tp)
{
	if (!tp->inet_conn.icsk_inet.sk.__sk_common.skc_dport || (file->f_flags & ~O_NONBLOCK) != O_RDWR ||
	    has_owner(file))
		return TCP_EXPORT_OTHER_TCP;
	return has_unusual_state(tp) || has_attachments(file, tp) ? TCP_EXPORT_UNUSUAL
								  : TCP_EXPORT_CONNECTION;
}

static __always_inline void read_addresses(struct tcp_export_state *s, const struct sock_common *c)
{
	s->local_port = bpf_htons(c->skc_num);
	s->remote_port = c->skc_dport;
	if (c->skc_family == AF_INET6) {
		s->flags |= TCP_EXPORT_IPV6;
		bpf_core_read(s->local, sizeof(s->local), &c->skc_v6_rcv_saddr);
		bpf_core_read(s->remote, sizeof(s->remote), &c->skc_v6_daddr);
		return;
	}
	s->local[2] = s->remote[2] = bpf_htonl(0xffff);
	s->local[3] = c->skc_rcv_saddr;
	s->remote[3] = c->skc_daddr;
}

static __always_inline void read_tcp(struct tcp_export_state *s, const struct tcp_sock *tp)
{
	s->snd_una = tp->snd_una;
	s->unacked = tp->write_seq - s->snd_una;
	s->copied_seq = tp->copied_seq;
	s->unread = tp->rcv_nxt - s->copied_seq;
	s->snd_wl1 = tp->snd_wl1;
	s->snd_wnd = tp->snd_wnd;
	s->max_window = tp->max_window;
	s->rcv_wnd = tp->rcv_wnd;
	s->rcv_wup = tp->rcv_wup;
	s->window_clamp = tp->window_clamp;
	s->timestamp = bpf_ktime_get_ns() / NSEC_PER_MSEC + tp->tsoffset;
	s->mss = tp->rx_opt.mss_clamp;
	if (BITS(tp, rx_opt.wscale_ok)) {
		s->snd_wscale = BITS(tp, rx_opt.snd_wscale);
		s->rcv_wscale = BITS(tp, rx_opt.rcv_wscale);
	}
	s->flags |= BITS(tp, rx_opt.sack_ok) ? TCP_EXPORT_SACK : 0;
	s->flags |= BITS(tp, rx_opt.tstamp_ok) ? TCP_EXPORT_TIMESTAMPS : 0;
}

static __always_inline void read_socket(struct tcp_export_state *s, const struct file *file,
					const struct sock *sk)
{
	s->sndbuf = sk->sk_sndbuf;
	s->rcvbuf = sk->sk_rcvbuf;
	s->buffer_locks = BITS(sk, sk_userlocks) & BUFFER_LOCKS;
	s->uid = file->f_inode->i_uid.val;
	s->gid = file->f_inode->i_gid.val;
	s->flags |= file->f_flags & O_NONBLOCK ? TCP_EXPORT_NONBLOCK : 0;
	s->flags |= BITS(sk, __sk_common.skc_reuse) ? TCP_EXPORT_REUSEADDR : 0;
}

/* Excludes the iterator's own reference. Since Linux 6.13, the counter is one less than their number. */
static __always_inline __u32 count_references(const struct file *file)
{
	if (bpf_core_field_exists(file->f_ref))
		return file->f_ref.refcnt.counter;
	return file->f_count.counter - 1;
}

static __always_inline bool is_cloexec(const struct task_struct *task, __u32 fd)
{
	unsigned long word = 0;

	bpf_probe_read_kernel(&word, sizeof(word), BPF_CORE_READ(task, files, fdt, close_on_exec) + fd / 64);
	return word >> fd % 64 & 1;
}

enum special_kfunc_type { KF_bpf_rdonly_cast };

static __always_inline const struct tcp_sock *tcp_of(struct file *file)
{
	struct socket *sock = bpf_sock_from_file(file);
	struct sock *sk = sock ? sock->sk : NULL;

	if (!sk || sk->sk_type != SOCK_STREAM || sk->sk_protocol != IPPROTO_TCP ||
	    (sk->__sk_common.skc_family != AF_INET && sk->__sk_common.skc_family != AF_INET6))
		return NULL;
	/* Linux 6.1 lacks the cast, and later kernels do not pass this pointer to the helper. */
	if (bpf_core_enum_value_exists(enum special_kfunc_type, KF_bpf_rdonly_cast))
		return bpf_core_cast(sk, struct tcp_sock);
	return bpf_skc_to_tcp_sock(sk);
}

static __always_inline bool has_unix_messages(struct file *file)
{
	struct socket *sock = bpf_sock_from_file(file);
	struct sock *sk = sock ? sock->sk : NULL;

	return sk && sk->__sk_common.skc_family == AF_UNIX && sk->sk_receive_queue.qlen;
}

static __always_inline void describe(struct tcp_export *out, const struct file *file,
				     const struct tcp_sock *tp)
{
	const struct inet_sock *inet = &tp->inet_conn.icsk_inet;

	out->kind = kind_of(file, tp);
	out->has_unsent = tp->snd_nxt != tp->write_seq;
	out->inode = file->f_inode->i_ino;
	hash_socket_options(&out->options, &inet->sk);
	hash_tcp_options(&out->options, tp);
	hash_ip_options(&out->options, inet);
	read_addresses(&out->state, &inet->sk.__sk_common);
	read_tcp(&out->state, tp);
	read_socket(&out->state, file, &inet->sk);
}

SEC("iter/task_file")
int tcp_export_fds(struct bpf_iter__task_file *ctx)
{
	struct tcp_export out = {.fd = (__s32)ctx->fd};
	struct task_struct *task = ctx->task;
	struct file *file = ctx->file;
	const struct tcp_sock *tp;

	if (!task || !file)
		return 0;
	tp = tcp_of(file);
	if (tp) {
		describe(&out, file, tp);
		out.cloexec = is_cloexec(task, out.fd);
		out.references = count_references(file);
	} else if (has_unix_messages(file)) {
		out.kind = TCP_EXPORT_MESSAGES;
	} else if (is_epoll_set(file)) {
		out.kind = TCP_EXPORT_EPOLL;
		if (file->f_flags == O_RDWR)
			describe_epoll_set(&out.epoll, file);
	}
	if (out.kind != TCP_EXPORT_EPOLL)
		describe_epoll_entry(&out, file);
	bpf_seq_write(ctx->meta->seq, &out, sizeof(out));
	return 0;
}

/* Lists the node's open TCP sockets. It takes no reference to a file, which would delay a running process's close(). */
SEC("iter/tcp")
int tcp_export_node(struct bpf_iter__tcp *ctx)
{
	struct sock_common *common = ctx->sk_common;
	const struct tcp_sock *tp = common ? bpf_skc_to_tcp_sock(common) : NULL;
	const struct socket *sock = tp ? tp->inet_conn.icsk_inet.sk.sk_socket : NULL;
	const struct file *file = sock ? sock->file : NULL;
	struct tcp_export out = {};

	if (!file)
		return 0;
	describe(&out, file, tp);
	bpf_seq_write(ctx->meta->seq, &out, sizeof(out));
	return 0;
}

char _license[] SEC("license") = "GPL";
