/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * The generic netlink interface of the ssi_core kernel module.
 *
 * The hold queue
 * ==============
 *
 * A network device of kind "ssi_hold" (RTM_NEWLINK with IFLA_INFO_KIND and no data) is one queue, and
 * belongs to its network namespace. The tc programs redirect packets for held ports to it. Released packets
 * appear as received on the device, whose ingress program redirects them to the VIP's interface. The device
 * is removed with its namespace or by RTM_DELLINK, which drops the queued packets.
 *
 * A port is identified by family, address, protocol and port number:
 *
 *   (unknown) --HOLD--> HELD --RELEASE--> RELEASING --(empty)--> PASSING
 *                        ^ \--DISCARD--> (unknown)                  |
 *                        \------------------HOLD--------------------/
 *
 * HELD       Arriving packets are queued.
 * RELEASING  Each RELEASE reinjects up to BUDGET packets, oldest first. Arriving packets are
 *            appended to the queue.
 * PASSING    Packets that were in flight when the port's table entry was opened are reinjected
 *            at once. Ports in this state are evicted, oldest first, at SSI_HOLD_PORTS_MAX.
 * unknown    Arriving packets are dropped.
 *
 * The limits apply to the whole queue and count truesize: SSI_HOLD_BYTES_MAX for established connections,
 * and SSI_HOLD_STRANGERS_MAX for handshakes and datagrams, which therefore cannot crowd out connections.
 * (Forged segments can, because the queue does not know which connections exist.) All queues in network
 * namespaces of unprivileged users share one SSI_HOLD_BYTES_MAX. A duplicate of a queued TCP segment is
 * dropped. Packets are never reordered.
 *
 * A dropped segment is retransmitted only after the sender's next timeout, which grows during the hold and
 * could double the connection's freeze. TCP segments are therefore kept for SSI_HOLD_SEGMENT_MS, which is
 * longer than a migration takes, whereas datagrams expire after SSI_HOLD_DATAGRAM_MS. In addition, packets
 * that were in flight when the hold began may use only seven eighths of a limit. The rest is reserved for
 * packets that arrive more than SSI_HOLD_FLIGHT_MS after HOLD: new requests, and the first retransmission
 * of each connection that lost segments, which lets that connection resume immediately.
 *
 * Synchronous port claims
 * =======================
 *
 * A BPF LSM program on socket_listen and socket_bind calls bpf_ssi_claim_listen() or bpf_ssi_claim_bind(),
 * which blocks the calling task until netd answers:
 *
 *   caller                      server (netd)
 *     |                           SERVE (LIMIT_MS)
 *     | ------ CLAIM: ID, port -->  claims the port
 *     | <----- ANSWER: ID, ERROR    0 or EADDRINUSE
 *     | ------ ENDED: ID, REASON --> (instead, if the caller has stopped waiting)
 *
 * Each network namespace has one server: the socket that sent SERVE, until it is closed. All pending claims
 * are sent again to the next server. After LIMIT_MS without an answer the caller gets EAGAIN, whether or
 * not there is a server. A signal interrupts the wait, and a task in a frozen cgroup repeats its claim when
 * it is thawed. Loopback addresses and ports that the kernel chooses are never claimed.
 *
 * TCP connection migration
 * ========================
 *
 * The processes must be stopped and their packets held. A "silent" connection sends nothing, even when it
 * is closed.
 *
 *   running --EXPORT--> silent, and saved in a file
 *      ^------RUN---------/
 *   fresh sockets --IMPORT--> silent --RUN--> running
 *
 * EXPORT   Writes the connections behind all fds of the processes to a file (ssi/conn.h) and
 *          silences all of them, or none. Listeners and unconnected sockets are ignored. With
 *          TRY the processes may be running, and EXPORT only checks whether it would succeed.
 * IMPORT   Restores the connections from the file into the unconnected TCP sockets at the same
 *          fds of the processes with the same ssi_conn_task.name. After an error some sockets
 *          are left as silent connections, so the caller must kill the processes.
 *          If FORMAT replies with PREPARED, a socket may also have been bound and connected in repair
 *          mode, with empty queues. If its sequence numbers are those in the file, IMPORT only
 *          installs the remaining state, which is several times faster.
 * RUN      Resumes silent connections and sends their pending data. ADVANCE first advances their
 *          timestamps, to cover the time during which another copy may have been sending.
 *
 * The file must be a regular file, and is read and written from offset 0. These commands need CAP_NET_ADMIN
 * in the initial user namespace and CAP_SYS_PTRACE over the processes. Without CAP_SYS_ADMIN the file must be
 * on tmpfs. The sockets must be in the caller's network namespace.
 *
 * All requests need CAP_NET_ADMIN over the network namespace. Unknown attributes are rejected. Every error
 * carries a message (NLMSGERR_ATTR_MSG).
 */
#ifndef _UAPI_SSI_CORE_H
#define _UAPI_SSI_CORE_H

#include <linux/types.h>

#define SSI_CORE_FAMILY	 "ssi_core"
#define SSI_CORE_VERSION 1 /* raised for incompatible changes, not for additions */

#define SSI_HOLD_KIND	       "ssi_hold"
#define SSI_HOLD_BYTES_MAX     (64u << 20)
#define SSI_HOLD_STRANGERS_MAX (4u << 20)
#define SSI_HOLD_DATAGRAM_MS   15000
#define SSI_HOLD_SEGMENT_MS    600000
#define SSI_HOLD_FLIGHT_MS     200 /* TCP does not retransmit sooner, except for probes */
#define SSI_HOLD_PORTS_MAX     8192
#define SSI_HOLD_BUDGET	       512 /* default BUDGET of a RELEASE */

#define SSI_CLAIM_LIMIT_MS     10000 /* claim timeout before the first SERVE */
#define SSI_CLAIM_LIMIT_MS_MIN 100
#define SSI_CLAIM_LIMIT_MS_MAX 60000 /* a waiting caller delays the removal of BPF programs */

enum ssi_core_cmd {
	SSI_CORE_CMD_UNSPEC,
	SSI_CORE_CMD_HOLD,    /* IFINDEX, key */
	SSI_CORE_CMD_RELEASE, /* IFINDEX, key [, BUDGET]; replies like GET */
	SSI_CORE_CMD_DISCARD, /* IFINDEX, key; also succeeds for an unknown port */
	SSI_CORE_CMD_GET,     /* IFINDEX, key: get one port; IFINDEX: dump all ports */
	SSI_CORE_CMD_SERVE,   /* LIMIT_MS; makes this socket the server, or changes the limit */
	SSI_CORE_CMD_ANSWER,  /* ID, ERROR */
	SSI_CORE_CMD_CLAIMS,  /* replies with LIMIT_MS, SERVER, WAITING, REASONS */
	/* notifications to the server */
	SSI_CORE_CMD_CLAIM, /* ID, key, COOKIE, CGROUP, PID, COMM [, ONLY6] */
	SSI_CORE_CMD_ENDED, /* ID, REASON; the caller stopped waiting before the answer */
	/* connection migration */
	SSI_CORE_CMD_FORMAT, /* replies with FORMAT [, PREPARED]; unknown to modules without EXPORT */
	SSI_CORE_CMD_EXPORT, /* TASKS, and FD or TRY; replies with COUNT */
	SSI_CORE_CMD_IMPORT, /* TASKS, FD; replies with COUNT */
	SSI_CORE_CMD_RUN,    /* TASKS [, ADVANCE]; replies with COUNT */
	__SSI_CORE_CMD_MAX,
};
#define SSI_CORE_CMD_MAX (__SSI_CORE_CMD_MAX - 1)

enum ssi_core_attr {
	SSI_CORE_A_UNSPEC,
	SSI_CORE_A_PAD,
	SSI_CORE_A_IFINDEX, /* u32 */
	/* key of a port: ADDR4 or ADDR6, plus PROTO and PORT */
	SSI_CORE_A_ADDR4, /* be32 */
	SSI_CORE_A_ADDR6, /* 16 bytes */
	SSI_CORE_A_PROTO, /* u8: IPPROTO_TCP, IPPROTO_UDP */
	SSI_CORE_A_PORT,  /* u16, host order, not 0 */
	/* hold queue requests */
	SSI_CORE_A_BUDGET, /* u32, packets, not 0 */
	/* hold queue replies */
	SSI_CORE_A_STATE,   /* u8: enum ssi_hold_state */
	SSI_CORE_A_WAITING, /* u32, packets */
	SSI_CORE_A_HELD_MS, /* u32: longest time that a packet was queued */
	SSI_CORE_A_REASONS, /* nested u64, type = reason + 1: packets since the port was last put on hold */
	/* port claims */
	SSI_CORE_A_LIMIT_MS, /* u32 */
	SSI_CORE_A_ID,	     /* u32, not 0 */
	SSI_CORE_A_ERROR,    /* u32: 0 or EADDRINUSE */
	SSI_CORE_A_SERVER,   /* u32: netlink port ID of the server, or 0 */
	SSI_CORE_A_REASON,   /* u8: enum ssi_claim_reason */
	SSI_CORE_A_COOKIE,   /* u64: socket cookie */
	SSI_CORE_A_CGROUP,   /* u64: ID of the cgroup that created the socket */
	SSI_CORE_A_PID,	     /* u32: waiting process, in the initial PID namespace */
	SSI_CORE_A_COMM,     /* string */
	SSI_CORE_A_ONLY6,    /* flag: the ADDR6 socket is IPV6_V6ONLY */
	/* connection migration */
	SSI_CORE_A_FORMAT,   /* u32: SSI_CONN_FORMAT */
	SSI_CORE_A_TASKS,    /* array of struct ssi_conn_task */
	SSI_CORE_A_FD,	     /* u32: the caller's descriptor for the file */
	SSI_CORE_A_COUNT,    /* u32: number of connections */
	SSI_CORE_A_TRY,	     /* flag */
	SSI_CORE_A_ADVANCE,  /* u32: ms */
	SSI_CORE_A_PREPARED, /* flag */
	__SSI_CORE_A_MAX,
};
#define SSI_CORE_A_MAX (__SSI_CORE_A_MAX - 1)

enum ssi_hold_state { SSI_HOLD_HELD, SSI_HOLD_RELEASING, SSI_HOLD_PASSING };

/* What the hold queue did with a packet. This list generates the enum, the counters and the trace texts. */
#define SSI_HOLD_REASONS(R)                                                            \
	R(QUEUED, "waits")                                                             \
	R(RELEASED, "reinjected in order")                                             \
	R(PASSED, "arrived after the port was opened; reinjected at once")             \
	R(DUPLICATE, "dropped: duplicate of a queued segment")                         \
	R(FULL, "dropped: queue limit for connections reached")                        \
	R(STRANGERS_FULL, "dropped: queue limit for handshakes and datagrams reached") \
	R(AGED, "dropped: queued for too long")                                        \
	R(DISCARDED, "dropped: another node serves the port")

enum ssi_hold_reason {
#define R(name, text) SSI_HOLD_R_##name,
	SSI_HOLD_REASONS(R)
#undef R
		SSI_HOLD_REASON_COUNT
};

/* Events and outcomes of a port claim. This list generates the enum, the counters and the trace texts. */
#define SSI_CLAIM_REASONS(R)                                     \
	R(ASKED, "a program is waiting")                         \
	R(GRANTED, "this node owns the port")                    \
	R(IN_USE, "another node owns the port (EADDRINUSE)")     \
	R(TIME_OUT, "no answer within the time limit (EAGAIN)")  \
	R(INTERRUPTED, "interrupted by a signal or the freezer") \
	R(ASKED_AGAIN, "sent again to a new server")

enum ssi_claim_reason {
#define R(name, text) SSI_CLAIM_R_##name,
	SSI_CLAIM_REASONS(R)
#undef R
		SSI_CLAIM_REASON_COUNT
};

#endif
