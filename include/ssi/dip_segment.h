/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Identify TCP segments for the hold queues, which tell handshakes from established traffic and drop
 * retransmissions of queued segments.
 */
#ifndef SSI_DIP_SEGMENT_H
#define SSI_DIP_SEGMENT_H

#include <ssi/dip_parse.h>

#define DIP_SEG_FIN 1
#define DIP_SEG_SYN 2

/*
 * Two segments for the same port are duplicates if all fields match. The struct has no padding, so it can
 * be compared and hashed as raw memory.
 */
struct dip_segment {
	__u32 source; /* source address, or a keyed hash of it */
	__be32 seq;
	__be16 sport;
	__u16 len;   /* payload length */
	__u32 flags; /* DIP_SEG_* */
};

/* `c` must point to a TCP header, as left by dip_parse_at(). */
DIP_INLINE struct dip_segment dip_segment_at(const struct dip_cursor *c, __u32 source)
{
	__u32 head = (c->p[12] >> 4) * 4;

	return (struct dip_segment){
		.source = source,
		.seq = load_be32(c->p + 4),
		.sport = load_be16(c->p),
		.len = (__u16)(c->left > head ? c->left - head : 0),
		.flags = c->p[13] & (DIP_SEG_FIN | DIP_SEG_SYN),
	};
}

/*
 * Return true if duplicates of this segment may be dropped. Distinct pure ACKs can look identical, so all
 * of them are kept.
 */
DIP_INLINE int dip_segment_counts_once(const struct dip_segment *s)
{
	return s->len || s->flags;
}

#endif /* SSI_DIP_SEGMENT_H */
