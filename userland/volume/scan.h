/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A scan compares one chunk of the two copies. The mirror's ssi-volume sends requests to the owner's, and each reads its
 * disk past DRBD. DRBD's own verification would detach a copy at an unreadable block, would delay writes, and would
 * let the next handshake overwrite every difference.
 */
#ifndef SSI_VOLUME_SCAN_H
#define SSI_VOLUME_SCAN_H

#include "volume.h"

#define SCAN_STREAM 3	/* the descriptor that leads to the other node */
#define SCAN_BATCH  256 /* blocks */
#define UNREADABLE  0	/* instead of a digest */

enum scan_op {
	SCAN_DIGESTS,  /* The reply has the digests of `count` blocks. */
	SCAN_CONTENT,  /* The reply has the digest of one block, and its content. */
	SCAN_SETTLE,   /* A byte is the reply when all earlier writes have reached both copies. */
	SCAN_VERSIONS, /* Both sides call versions_exchange(). */
	SCAN_NAMES,    /* `count` block numbers follow. The reply has VOLUME_FILES_SIZE bytes of text. */
};

struct scan_request {
	uint32_t op, count;
	uint64_t block;
};

/* ---- scan_io.c; these functions exit on failure ---- */

/* The content that scan_read() has last read. */
extern uint8_t scan_buffer[SCAN_BATCH][FS_BLOCK];

void scan_begin(const struct volume_order *o);
/* Returns false if a block is unreadable. */
bool scan_read_blocks(int fd, void *to, uint64_t first, size_t count);
void scan_read(uint64_t first, uint32_t count, uint64_t *digests);
void scan_send(const void *data, size_t size);
void scan_receive(void *data, size_t size);
/* Exits unless the copies are connected and up to date, in the roles of the order. */
struct drbd_state scan_require_link(const struct volume_order *o);

/* ---- versions.c ---- */

#define VERSIONS_MAX 4096

/* An entry of the file differences.EPOCH. */
struct versions {
	uint64_t block;
	uint32_t node[VOLUME_SIDES];
	uint8_t content[VOLUME_SIDES][FS_BLOCK];
};

uint32_t versions_count(const struct volume_order *o);
bool versions_read(const struct volume_order *o, uint32_t index, struct versions *out);
bool versions_append(const struct volume_order *o, const struct versions *entry);
/* Extends the shorter of the two nodes' files. Returns true if both nodes have stored all entries durably. */
bool versions_exchange(const struct volume_order *o);

/* ---- block_names.c ---- */

/* Lists the files that have these blocks. The log gets all names, and `text` those that fit. */
void block_names(const struct volume_order *o, const uint64_t *blocks, size_t n,
		 char text[VOLUME_FILES_SIZE]);

#endif
