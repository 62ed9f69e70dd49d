/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The tracker's end of the memory stream (stream.h). For each area it knows which pages may have changed, and
 * the hash of every page that the target has, so a page that turns out to be unchanged is not sent.
 *
 * The first failure is kept, and later calls do nothing. Callers therefore check only memory_sender_get_error(). Page
 * numbers are relative to the area, and `end` is exclusive.
 */
#ifndef SSI_CKPT_MEMORY_SENDER_H
#define SSI_CKPT_MEMORY_SENDER_H

#include <sys/types.h>

#include "ckpt/memory/format/page_hash.h"

struct memory_sender_area {
	uint32_t id, pages;
	bool is_shared;
	bool keeps_zeros;	   /* pages of zeros are sent too, so that they take space on the target */
	uint64_t base, floor;	   /* private: the address of page 0, and the lowest one that may be used */
	unsigned int ranges, lost; /* private: the references of private_ranges.c */
	uint64_t sparse_bytes;	   /* private: its part of the budget in private_ranges.c */
	int file;		   /* borrowed: the segment, or /proc/PID/mem */
	pid_t pid; /* private: if it is not 0, this process and its borrowed pagemap allow faster reads */
	int pagemap;
	/* Bitmaps: the pages to read again, the pages that the target has, and its huge pages. */
	uint64_t *dirty, *sent, *huge;
	page_hash_t *hash;
};

#define MEMORY_IDLE_MS 500

struct memory_sender_hooks {
	void (*progress)(uint64_t bytes, uint64_t of); /* is called often, by one lane at a time */
	bool (*interrupted)(int wait_ms); /* returns true if the round must end; all lanes call it */
	void (*waits)(void);		  /* is called every MEMORY_IDLE_MS while a one-way stream is full */
};

/* `stream` may be packed with lanes (lane_set.h). They are used from the first reply on. */
void memory_sender_begin_stream(int stream, const struct memory_sender_hooks *hooks);
/* Returns 0 while netd relays the frames. */
unsigned int memory_sender_count_lanes(void);
/* For a shadow: the stream has no replies and no timeout, and control frames only flush it. */
void memory_sender_set_one_way(unsigned int abilities);
bool memory_sender_is_one_way(void);
/* One-way: MEMORY_LINK and MEMORY_END go to this file, which MEMORY_END closes. */
void memory_sender_open_end_file(const char *images);
/* One-way: forgets a failure that has spoiled only the current dump. Returns false after any other failure. */
bool memory_sender_recover(void);
/* The target's abilities are known after its first reply. */
bool memory_sender_target_has_feature(enum memory_ability ability);
/* Begins a round, in which `expected` bytes are read. */
void memory_sender_begin_round(uint64_t expected);
/* Sends MEMORY_URGENT, MEMORY_SYNC or MEMORY_END, and waits for the reply to the last two. */
void memory_sender_send_control_frame(enum memory_frame_type type);
/* Returns the bytes of the pages that were sent since the last call. */
uint64_t memory_sender_take_sent_byte_count(void);
/* Returns the bytes that the current round has read. */
uint64_t memory_sender_bytes_read_in_round(void);

__attribute__((format(printf, 2, 3))) void memory_sender_set_error(int err, const char *format, ...);
/* Returns 0 or -errno. If `text` is not NULL, it receives the message. */
int memory_sender_get_error(const char **text);

/* Both return NULL if there are too many areas, or if the mapping is too large. */
struct memory_sender_area *memory_area_new_private(int memory, uint64_t start, uint64_t end);
struct memory_sender_area *memory_area_new_shared(int file,
						  const struct memory_stream_shm_description *segment);
/* Returns a new private area for `start` to `end`, whose first `count` pages are taken from `from`, or NULL. */
struct memory_sender_area *memory_area_move_pages_to_new_area(struct memory_sender_area *from, uint32_t first,
							      uint32_t count, uint64_t start, uint64_t end);
/* Extends a private area if necessary. Returns false if it cannot hold these addresses. */
bool memory_area_grow_to_cover(struct memory_sender_area *a, uint64_t start, uint64_t end);
unsigned int memory_sender_count_areas(void);
void memory_area_destroy(struct memory_sender_area *a);
void memory_area_send_shm_file_attrs(const struct memory_sender_area *a,
				     const struct memory_stream_shm_file_attrs *link);

static inline uint32_t memory_area_address_to_page_index(const struct memory_sender_area *a, uint64_t address)
{
	return (uint32_t)((address - a->base) / MEMORY_PAGE);
}

/* The pages may have changed. Several threads may call this function at once. */
void memory_area_mark_dirty(struct memory_sender_area *a, uint32_t first, uint32_t end);
/* Marks the pages that the target has. */
void memory_area_mark_sent_pages_dirty(struct memory_sender_area *a);
/* The pages contain zeros, or no longer matter. */
void memory_area_discard_pages(struct memory_sender_area *a, uint32_t first, uint32_t end);
uint64_t memory_area_dirty_bytes(const struct memory_sender_area *a, uint32_t first, uint32_t end);

/* Returns how many of a few samples of these pages the process now has from `address` on. */
unsigned int memory_area_count_sample_pages_matching_at(const struct memory_sender_area *a, uint32_t first,
							uint32_t count, uint64_t address);

/*
 * Reads the marked pages and sends those that differ. With `keep`, they stay marked. Returns false if a page
 * could not be read; it stays marked too.
 */
bool memory_area_send_dirty_pages(struct memory_sender_area *a, uint32_t first, uint32_t end, bool keep);

/* Reads the addresses from /proc/PID/mem, and sends the pages that differ. Returns false if one was unreadable. */
struct memory_area_page_ref {
	uint64_t address;
	uint32_t number;
	bool is_exclusive; /* no other process maps the page */
};
bool memory_area_send_listed_pages(struct memory_sender_area *a, pid_t pid, int memory,
				   const struct memory_area_page_ref *pages, size_t n);
/* For a private area. Several threads may call this while no other function of the sender runs. */
bool memory_area_target_has_page(const struct memory_sender_area *a, uint32_t number, const void *contents);

/* Make the target compare its pages with the present contents, or with zeros. */
void memory_area_verify_on_target(struct memory_sender_area *a, uint32_t first, uint32_t end);
void memory_area_verify_zero_on_target(struct memory_sender_area *a, uint32_t first, uint32_t end);

#endif
