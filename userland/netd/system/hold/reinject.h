/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the saved socket queues of a migrated application (lib/proto/formats/queued.h) by injecting them as
 * packets from the original peers. They enter through the hold device, ahead of the packets queued during the
 * migration. Connections that were waiting for accept() are recreated in the same way. Event loop thread
 * only.
 */
#ifndef SSI_GIVE_BACK_H
#define SSI_GIVE_BACK_H

#include <stddef.h>
#include <stdint.h>

constexpr int REINJECT_RECORDS_MAX = 65536; /* injecting more would take long enough to lose the lease */

struct dip_bpf;
struct queued;
struct sockdiag;

/* Retransmits the SYN-ACK of a handshake in progress. */
void resend_synack(const struct queued *q);

struct reinject_loss_counts {
	unsigned int datagrams, connections;
	int error; /* the cause of the first loss, as -errno */
};

/* Injects the records of a file in order. A connection that cannot be restored is reset. */
struct reinject_loss_counts reinject_saved_packets(struct dip_bpf *bpf, struct sockdiag *diag,
						   int hold_ifindex, const uint8_t *file, size_t size);
/*
 * If any NAT chain exists, the kernel takes the request socket of bpf/datapath/pending_conn.h from an ACK, because the
 * socket has no peer port yet, and the listener resets the connection. It examines only the original direction. The
 * tracking entry of a pending connection is therefore reversed until the connection exists.
 */
void reinject_reverse_tracking(const struct queued *q, bool reversed);

#endif
