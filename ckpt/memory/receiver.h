/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Receives the memory stream (stream.h) into memory that the restored processes will use. It runs inside CRIU,
 * because anonymous memory can reach a process only through fork(); see preload/memory_place.c.
 */
#ifndef SSI_CKPT_MEMORY_RECEIVER_H
#define SSI_CKPT_MEMORY_RECEIVER_H

#include "ckpt/memory/stream.h"

struct received_area {
	uint32_t pages;			/* 0 if the area does not exist */
	char *base;			/* private: a mapping that children do not inherit */
	int file;			/* shared: a memfd that allows seals */
	struct memory_segment *segment; /* NULL if the area is private */
};

/*
 * Fills `areas`, which must be zeroed, until the end of the stream. Returns 0, or -errno after it has sent the
 * reason to the source.
 */
int memory_receive(int stream, struct received_area areas[MEMORY_AREAS]);
void received_area_free(struct received_area *area);

#endif
