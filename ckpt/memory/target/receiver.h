/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Receives the memory stream (stream.h) into memory that the restored processes will use. It runs inside CRIU,
 * because anonymous memory can reach a process only through fork(); see preload/memory/memory_place.c.
 */
#ifndef SSI_CKPT_MEMORY_RECEIVER_H
#define SSI_CKPT_MEMORY_RECEIVER_H

#include "ckpt/memory/format/stream.h"
#include "ckpt/memory/lanes/cipher.h"

struct received_memory_area {
	uint32_t pages; /* 0 if the area does not exist */
	uint32_t first; /* private: the pages from this one on form a single mapping */
	char *base;	/* a private mapping that children do not inherit, one of hugetlbfs, or NULL */
	int file;	/* shared: its file; a memfd allows seals */
	struct memory_stream_shm_description *segment; /* NULL if the area is private */
};

/*
 * Fills `areas`, which must be zeroed, until the end of the stream. Returns 0, or -errno after it has sent the
 * reason to the source. `posix_dir` is the application's /dev/shm. System V segments are created in the
 * caller's IPC namespace. If `stream` is packed with lanes (lane_set.h), they are used unless `load_cipher` returns NULL.
 * Their threads have ended when this function returns.
 */
int memory_receive_stream(int stream, int posix_dir, struct received_memory_area areas[MEMORY_AREAS],
			  lane_cipher_fn *(*load_cipher)(void));
/* Sends the reason to the source instead. */
void memory_refuse_stream(int stream, const char *reason);
void received_area_free(struct received_memory_area *area);

/* received_segment.c. The first two return 0 or -errno, which is -EPROTO for an invalid request. */
int received_shm_create(struct received_memory_area *area, const struct memory_stream_shm_description *s,
			int posix_dir);
int received_shm_link_into_dev_shm(const struct received_memory_area *area,
				   const struct memory_stream_shm_file_attrs *link, int posix_dir);
/* Releases the file and the mapping. A segment that has a name or an ID continues to exist. */
void received_shm_close(struct received_memory_area *area);
void received_shm_remove(struct received_memory_area *area);
/* Sets the ID of the next System V segment; -1 lets the kernel choose. Returns the previous value. */
int sysv_shm_exchange_next_id(int replacement);

#endif
