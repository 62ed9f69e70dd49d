/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * File format for saved TCP connections. ssi_core writes it for SSI_CORE_CMD_EXPORT and reads it for
 * SSI_CORE_CMD_IMPORT, possibly on a different kernel.
 *
 *   struct ssi_conn_head
 *   part SSI_CONN_CONNECTION, which contains these parts:
 *     SSI_CONN_IDENT  SSI_CONN_STREAM  SSI_CONN_OPTIONS  [SSI_CONN_PATH]  [SSI_CONN_SETTINGS]
 *     [SSI_CONN_RECEIVED]  [SSI_CONN_SENT]  [SSI_CONN_UNSENT]
 *   ... more connections ...
 *   part SSI_CONN_END
 *
 * Each part is aligned to 8 bytes and consists of a struct ssi_conn_part followed by `len` bytes. Structs
 * may only be extended at the end. A reader ignores the excess of a longer struct and zero-fills a shorter
 * one; zero always means the default of a new connection. Parts of unknown type are skipped unless they are
 * marked SSI_CONN_NEEDED. SSI_CONN_FORMAT is raised when an old reader would misinterpret the file.
 *
 * All fields except ports and addresses are in host byte order.
 */
#ifndef _UAPI_SSI_CONN_H
#define _UAPI_SSI_CONN_H

#include <linux/types.h>

#define SSI_CONN_MAGIC	0x6e637373 /* "sscn" */
#define SSI_CONN_FORMAT 1

/* Limits that the reader enforces. */
#define SSI_CONN_QUEUE_MAX   (64u << 20) /* queued bytes per direction */
#define SSI_CONN_RECORD_MAX  (2 * SSI_CONN_QUEUE_MAX + 65536u)
#define SSI_CONN_SOCKETS_MAX (1u << 20)
#define SSI_CONN_TASKS_MAX   4096

struct ssi_conn_head {
	__u32 magic;
	__u32 format;
};

/* Element of SSI_CORE_A_TASKS: a process and the number that identifies it in the file. */
struct ssi_conn_task {
	__u32 pid; /* in the caller's PID namespace */
	__u32 name;
};

enum ssi_conn_type {
	SSI_CONN_CONNECTION = 1,
	SSI_CONN_END,	   /* struct ssi_conn_end */
	SSI_CONN_IDENT,	   /* struct ssi_conn_ident */
	SSI_CONN_STREAM,   /* struct ssi_conn_stream */
	SSI_CONN_OPTIONS,  /* struct ssi_conn_options */
	SSI_CONN_PATH,	   /* struct ssi_conn_path */
	SSI_CONN_SETTINGS, /* struct ssi_conn_settings */
	SSI_CONN_RECEIVED, /* bytes that the program has not read */
	SSI_CONN_SENT,	   /* bytes that the peer has not acknowledged */
	SSI_CONN_UNSENT,   /* bytes that have not been sent yet */
	__SSI_CONN_TYPES,
};

#define SSI_CONN_NEEDED 1 /* reject the file if the part's type is unknown */

struct ssi_conn_part {
	__u16 type; /* enum ssi_conn_type */
	__u16 flags;
	__u32 len; /* excluding this header and the alignment padding */
};

struct ssi_conn_end {
	__u32 connections;
	__u32 pad;
};

/* Identifies a connection. A socket that several fds share is recorded once, under any one of them. */
struct ssi_conn_ident {
	__u32 task;
	__u32 fd;
	__u16 family; /* socket family; IPv4 addresses are stored IPv4-mapped */
	__u16 pad;
	__be16 sport;
	__be16 dport;
	__u8 saddr[16];
	__u8 daddr[16];
};

#define SSI_CONN_FIN_SENT 1 /* the local FIN was sent (and is unacknowledged, except in FIN_WAIT2) */
#define SSI_CONN_EOF_READ 2 /* the program has seen the peer's FIN */
#define SSI_CONN_READ_END 4 /* the program has called shutdown() for reading */
#define SSI_CONN_OFFERED  8 /* rcv_end is valid */

struct ssi_conn_stream {
	__u8 state; /* TCP_ESTABLISHED or a half-closed state, as in linux/tcp_states.h */
	__u8 flags;
	__u16 pad;
	__u32 rcv_seq; /* first unread byte, or the next expected byte if all were read */
	__u32 snd_seq; /* first unacknowledged byte, or the next byte if all were acknowledged */
	__u32 snd_wl1;
	__u32 snd_wnd;
	__u32 max_window;
	__u32 rcv_wnd;
	__u32 rcv_wup;
	/*
	 * Highest right edge of the receive window ever advertised. A full buffer can shrink the window
	 * after the peer has sent into it.
	 */
	__u32 rcv_end;
	__u32 pad2;
};

#define SSI_CONN_TIMESTAMPS 1
#define SSI_CONN_WSCALE	    2
#define SSI_CONN_SACK	    4
#define SSI_CONN_USEC	    8 /* timestamps are in microseconds */
#define SSI_CONN_ECN	    16

struct ssi_conn_options {
	__u16 flags;
	__u8 snd_wscale;
	__u8 rcv_wscale;
	__u16 mss_clamp;
	__u16 user_mss;
	__u32 tsval;	 /* local timestamp at the time of the export */
	__u32 ts_recent; /* last timestamp received from the peer */
	__u32 ts_age;	 /* age of ts_recent in seconds */
};

#define SSI_CONN_CA_MAX 16

struct ssi_conn_path {
	__u32 srtt_us; /* scaled by 8 */
	__u32 mdev_us; /* scaled by 4 */
	__u32 mdev_max_us;
	__u32 rttvar_us;
	__u32 rto_us;
	__u32 rtt_min_us;
	__u32 cwnd;
	__u32 ssthresh;
	__u32 reordering;
	char congestion[SSI_CONN_CA_MAX]; /* algorithm; the node's default is used if it is unavailable */
};

#define SSI_CONN_SNDBUF_LOCK 1
#define SSI_CONN_RCVBUF_LOCK 2
#define SSI_CONN_NODELAY     4
#define SSI_CONN_CORK	     8
#define SSI_CONN_PLAIN	     16 /* no other socket options are set, so the caller need not query each one */

struct ssi_conn_settings {
	__u32 flags;
	__u32 sndbuf;
	__u32 rcvbuf;
	__u32 window_clamp;
	__u32 rcv_ssthresh;
	__u32 rcvq_space;
	__u32 keep_time;  /* seconds */
	__u32 keep_intvl; /* seconds */
	__u32 keep_probes;
	__u32 user_timeout; /* ms */
	__s32 linger2;	    /* seconds; negative disables FIN_WAIT2 */
	__u32 notsent_lowat;
	__u8 tos; /* IPv4 TOS or IPv6 traffic class */
	__u8 ttl; /* IPv4 TTL or IPv6 hop limit */
	__u8 pad[2];
};

#endif
