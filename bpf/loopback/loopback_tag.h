/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tags of TCP segments that ssi-streams and the BPF programs exchange. A tag is stored in the first four
 * bytes of the source MAC field, which is otherwise zero on lo. A SYN without a tag has the client's home there
 * (loopback_call.h), whose number is too small to look like one.
 */
#ifndef SSI_LOOPBACK_TAG_H
#define SSI_LOOPBACK_TAG_H

#include <linux/types.h>
#include <ssi/dip.h>

#include "loopback_pair.h"

/* From loopback.bpf.c: a SYN for the port of a migrating listener, which has not been routed. */
#define LOOPBACK_TAG_DEFERRED 0x66656464
/* From loopback.bpf.c: a SYN with the ports of a split connection whose server is here. It would reset that connection. */
#define LOOPBACK_TAG_TAKEN 0x656b6174
/* To loopback_pending.bpf.c: the final ACK of a handshake, with a struct loopback_handshake after the packet. */
#define LOOPBACK_TAG_HANDSHAKE 0x6b616868

struct loopback_handshake {
	struct loopback_pair pair; /* from the client to the server */
	struct dip_pending_conn agreed;
	__u32 clock; /* the server's TCP timestamp clock */
};

#endif
