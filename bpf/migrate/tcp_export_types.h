/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel types that tcp_connections.bpf.c reads. CO-RE relocates the fields, so their order does not
 * matter.
 */
#ifndef SSI_TCP_EXPORT_TYPES_H
#define SSI_TCP_EXPORT_TYPES_H

#include <linux/types.h>

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct fdtable {
	unsigned long *close_on_exec;
};

struct files_struct {
	struct fdtable *fdt;
};

struct task_struct {
	struct files_struct *files;
};

struct super_block {
	unsigned long s_magic;
	__u32 s_dev;
};

struct inode {
	unsigned long i_ino;
	struct {
		__u32 val;
	} i_uid, i_gid;
	struct super_block *i_sb;
	void *i_flctx;
};

struct fown_struct {
	void *pid;
	int signum;
};

struct hlist_node {
	struct hlist_node *next;
};

struct hlist_head {
	struct hlist_node *first;
};

struct rb_node {
	unsigned long __rb_parent_color;
	struct rb_node *rb_right, *rb_left;
};

struct eventpoll {
	struct {
		struct {
			struct rb_node *rb_node;
		} rb_root;
	} rbr;
};

struct epitem {
	struct hlist_node fllink;
	struct eventpoll *ep;
	struct {
		int fd;
	} ffd;
	struct {
		__u32 events;
		__u64 data;
	} event;
};

struct dentry {
	struct {
		const char *name;
	} d_name;
};

struct file {
	unsigned int f_flags;
	long long f_pos;
	void *private_data;
	struct hlist_head *f_ep;
	struct {
		struct dentry *dentry;
	} f_path;
	struct inode *f_inode;
	struct fown_struct *f_owner;
	struct {
		long counter;
	} f_count;
	struct {
		struct {
			long counter;
		} refcnt;
	} f_ref;
};

struct file___embedded_owner {
	struct {
		void *pid;
		int signum;
	} f_owner;
};

struct bpf_iter__task_file {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
	__u32 fd;
	struct file *file;
};

struct in6_addr {
	__u8 bytes[16];
};

struct sock_common {
	__be32 skc_daddr, skc_rcv_saddr;
	__be16 skc_dport;
	__u16 skc_num, skc_family;
	__u8 skc_state, skc_reuse : 4, skc_reuseport : 1, skc_ipv6only : 1;
	int skc_bound_dev_if;
	struct in6_addr skc_v6_daddr, skc_v6_rcv_saddr;
	unsigned long skc_flags;
};

struct sock {
	struct sock_common __sk_common;
	struct {
		__u32 qlen;
	} sk_receive_queue, sk_error_queue;
	struct socket *sk_socket;
	void *sk_filter, *sk_user_data;
	long sk_rcvtimeo, sk_sndtimeo;
	unsigned long sk_lingertime, sk_max_pacing_rate;
	int sk_err, sk_err_soft, sk_sndbuf, sk_rcvbuf, sk_rcvlowat, sk_peek_off;
	__u32 sk_priority, sk_mark, sk_tsflags, sk_reserved_mem, sk_ll_usec;
	__u16 sk_type, sk_protocol;
	__u8 sk_shutdown, sk_userlocks, sk_txrehash, sk_prefer_busy_poll, sk_no_check_tx : 1;
};

struct bpf_iter__tcp {
	struct bpf_iter_meta *meta;
	struct sock_common *sk_common;
};

struct socket {
	struct file *file;
	struct sock *sk;
};

struct ipv6_pinfo {
	void *opt;
	union {
		__u16 all;
	} rxopt;
	__u32 frag_size;
	__s16 hop_limit;
	__u8 pmtudisc, srcprefs, min_hopcount, tclass, dontfrag : 1;
	__u16 recverr : 1, recverr_rfc4884 : 1, sndflow : 1, repflow : 1, autoflowlabel : 1,
		autoflowlabel_set : 1, mc_loop : 1, mc_all : 1;
};

struct ip_options_rcu {
	struct {
		__u8 optlen;
	} opt;
};

struct inet_sock {
	struct sock sk;
	struct ipv6_pinfo *pinet6;
	struct ip_options_rcu *inet_opt;
	unsigned long inet_flags;
	__u32 local_port_range;
	__s16 uc_ttl;
	__u8 tos, min_ttl, pmtudisc;
	__u16 cmsg_flags;
	__u8 recverr : 1, recverr_rfc4884 : 1, freebind : 1, transparent : 1, mc_loop : 1, mc_all : 1,
		bind_address_no_port : 1;
};

struct inet_connection_sock {
	struct inet_sock icsk_inet;
	void *icsk_ca_ops, *icsk_ulp_ops;
	__u32 icsk_user_timeout, icsk_rto_min, icsk_rto_max, icsk_delack_max;
	__u8 icsk_syn_retries;
};

struct tcp_options_received {
	__u16 tstamp_ok : 1, wscale_ok : 1, sack_ok : 3, snd_wscale : 4, rcv_wscale : 4;
	__u16 mss_clamp;
};

struct tcp_sock {
	struct inet_connection_sock inet_conn;
	struct tcp_options_received rx_opt;
	void *md5sig_info, *ao_info, *saved_syn;
	__u32 snd_una, snd_up, snd_nxt, write_seq, copied_seq, rcv_nxt;
	__u32 snd_wl1, snd_wnd, max_window, rcv_wnd, rcv_wup, window_clamp, tsoffset;
	__u32 keepalive_time, keepalive_intvl, notsent_lowat, tcp_tx_delay;
	int linger2;
	__u16 urg_data;
	__u8 keepalive_probes;
	__u8 nonagle : 4, thin_lto : 1, recvmsg_inq : 1, repair : 1, tcp_usec_ts : 1, fastopen_connect : 1;
};

#pragma clang attribute pop

#endif
