/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Adaptive LZ4 compression. Memory usually compresses well, but on a fast network it may be quicker to send
 * it uncompressed. Both modes are timed and the one with the lower cost per byte is used. The other is
 * retried periodically. Data that hardly shrinks is compressed only in those trials.
 */
#ifndef SSI_CKPT_PACK_H
#define SSI_CKPT_PACK_H

#include <stddef.h>
#include <stdint.h>

#define PACK_BLOCK (256 << 10) /* maximum block size in bytes */

struct pack {
	char *buf;	/* allocated by pack_new() */
	double cost[2]; /* recent ns per byte, uncompressed and compressed; 0 if unknown */
	unsigned int blocks;
	unsigned int misses; /* the last compressed blocks that have hardly shrunk */
	bool packed;	     /* mode used for the last block */
	int64_t since_ns;
};

int pack_new(struct pack *p); /* returns 0 or -ENOMEM */
void pack_free(struct pack *p);

/*
 * Returns the compressed length in p->buf, or 0 if the block should be sent uncompressed. Call pack_sent()
 * after sending it.
 */
size_t pack_block(struct pack *p, const char *data, size_t len);
void pack_sent(struct pack *p, size_t len);

/*
 * pack_bound() returns the maximum size of a compressed block. pack_decompress() decompresses a block and
 * returns true if it yields exactly `len` bytes.
 */
size_t pack_bound(void);
bool pack_decompress(const char *packed, size_t n, char *data, size_t len);

#endif
