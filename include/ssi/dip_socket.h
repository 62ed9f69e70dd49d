/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether a TCP segment belongs to the local socket that has its addresses and ports. Clients, proxies and NAT
 * gateways reuse an address pair, and the backends of a port do not see each other's sockets. The socket that a lookup
 * finds may thus be left from an earlier connection, while another backend has the current one. Each backend chose its
 * own initial sequence number, so the acknowledgment number distinguishes the two.
 *
 * A segment that no backend matches is answered with a reset, whose sequence number is the segment's acknowledgment
 * number. A socket matches every acknowledgment that its peer can send now, so such a reset never ends its connection.
 */
#ifndef SSI_DIP_SOCKET_H
#define SSI_DIP_SOCKET_H

#include <ssi/dip_steer.h>

#define DIP_TCP_SYN 0x02
#define DIP_TCP_RST 0x04
#define DIP_TCP_ACK 0x10

enum dip_socket_kind {
	DIP_SOCKET_REQUEST,   /* the handshake is incomplete */
	DIP_SOCKET_FULL,      /* ESTABLISHED, and the closing states that keep the full socket */
	DIP_SOCKET_TIME_WAIT, /* TIME_WAIT, and FIN_WAIT2 after close() */
};

/* The numbers that a socket expects from its peer. Both ranges include their ends. */
struct dip_socket {
	enum dip_socket_kind kind;
	__u32 ack_first, ack_last;
	__u32 seq_first, seq_last; /* of a reset */
};

/*
 * A request or time-wait socket has no data in flight. A peer that has just migrated receives the FIN a second time,
 * and acknowledges only the data until then.
 */
DIP_INLINE struct dip_socket dip_socket_minimal(enum dip_socket_kind kind, __u32 snd_nxt, __u32 rcv_nxt)
{
	struct dip_socket s = {kind, snd_nxt - (kind == DIP_SOCKET_TIME_WAIT), snd_nxt, rcv_nxt, rcv_nxt};

	return s;
}

/*
 * The arguments are fields of struct tcp_sock. The oldest acknowledgment is that of RFC 5961, 5.2. The newest is not
 * snd_nxt, because the source of a migration may have sent more of the queue than the restored socket has.
 */
DIP_INLINE struct dip_socket dip_socket_full(__u32 snd_una, __u32 max_window, __u32 write_seq, __u32 rcv_wup,
					     __u32 rcv_nxt, __u32 rcv_wnd)
{
	struct dip_socket s = {DIP_SOCKET_FULL, snd_una - max_window, write_seq, rcv_wup - 1,
			       rcv_nxt + rcv_wnd};

	return s;
}

DIP_INLINE int dip_seq_within(__u32 n, __u32 first, __u32 last)
{
	return n - first <= last - first;
}

/*
 * `flags` is byte 13 of the TCP header. A full socket gets every SYN, as on a single host: the client answers the
 * socket's challenge ACK with a reset, which tells the server that the old connection has ended, and repeats the SYN.
 */
DIP_INLINE int dip_socket_matches(struct dip_socket s, __u8 flags, __u32 seq, __u32 ack)
{
	if (flags & DIP_TCP_RST)
		return dip_seq_within(seq, s.seq_first, s.seq_last);
	if (flags & DIP_TCP_ACK)
		return dip_seq_within(ack, s.ack_first, s.ack_last);
	return s.kind == DIP_SOCKET_FULL || (s.kind == DIP_SOCKET_REQUEST && seq + 1 == s.seq_first);
}

#endif
