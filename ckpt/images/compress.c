// SPDX-License-Identifier: GPL-2.0
/* Adaptive LZ4 compression of image blocks. */
#include "ckpt/images/compress.h"

#include <errno.h>
#include <lz4.h>
#include <stdlib.h>
#include <time.h>

#include "userland/lib/util/clock.h"

#define MIN_BYTES      4096 /* smaller blocks are not compressed */
#define PROBE_INTERVAL 16   /* blocks between trials of the slower mode */
#define RETRY_INTERVAL 64   /* the same while the blocks do not shrink */
#define MISSES_MAX     4
#define GAIN_SHARE     8 /* a block must shrink by this part */
#define FAST	       4 /* LZ4 acceleration: slightly larger output in half the time */

int pack_new(struct pack *p)
{
	*p = (struct pack){.buf = malloc(pack_bound())};
	return p->buf ? 0 : -ENOMEM;
}

void pack_free(struct pack *p)
{
	free(p->buf);
	p->buf = nullptr;
}

size_t pack_bound(void)
{
	return (size_t)LZ4_compressBound(PACK_BLOCK);
}

static bool should_compress(const struct pack *p)
{
	const bool better = !p->cost[1] || (p->cost[0] && p->cost[1] < p->cost[0]);

	if (p->misses >= MISSES_MAX)
		return p->blocks % RETRY_INTERVAL == 0;
	return p->blocks % PROBE_INTERVAL == PROBE_INTERVAL - 1 ? !better : better;
}

size_t pack_block(struct pack *p, const char *data, size_t len)
{
	int n;

	p->since_ns = monotonic_ns();
	p->packed = len >= MIN_BYTES && should_compress(p);
	if (!p->packed)
		return 0;
	n = LZ4_compress_fast(data, p->buf, (int)len, (int)pack_bound(), FAST);
	p->misses = (size_t)n > len - len / GAIN_SHARE ? p->misses + 1 : 0;
	return n > 0 && (size_t)n < len ? (size_t)n : 0;
}

void pack_sent(struct pack *p, size_t len)
{
	double cost = (double)(monotonic_ns() - p->since_ns) / (double)len, *mean = &p->cost[p->packed];

	if (len < MIN_BYTES)
		return;
	p->blocks++;
	*mean = *mean ? (*mean * 3 + cost) / 4 : cost;
}

bool pack_decompress(const char *packed, size_t n, char *data, size_t len)
{
	return LZ4_decompress_safe(packed, data, (int)n, (int)len) == (int)len;
}
