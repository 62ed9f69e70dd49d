/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The tracker's end of the memory stream (stream.h). For each area it knows which pages may have changed, and
 * the hash of every page that the target has, so a page that turns out to be unchanged is not sent.
 *
 * The first failure is kept, and later calls do nothing. Callers therefore check only sender_error(). Page
 * numbers are relative to the area, and `end` is exclusive.
 */
#ifndef SSI_CKPT_MEMORY_SENDER_H
#define SSI_CKPT_MEMORY_SENDER_H

#include <stdbool.h>
#include <sys/types.h>

#include "ckpt/memory/page_hash.h"

struct area {
	uint32_t id, pages;
	bool is_shared;
	bool keeps_zeros;	   /* pages of zeros are sent too, so that they take space on the target */
	uint64_t base, floor;	   /* private: the address of page 0, and the lowest one that may be used */
	unsigned int ranges, lost; /* private: the references of private_ranges.c */
	int file;		   /* borrowed: the segment, or /proc/PID/mem */
	/* Bitmaps: the pages to read again, the pages that the target has, and its huge pages. */
	uint64_t *dirty, *sent, *huge;
	page_hash_t *hash;
};

struct sender_hooks {
	void (*progress)(uint64_t bytes, uint64_t of); /* is called often */
	bool (*interrupted)(int wait_ms);	       /* returns true if the current round must end */
};

void sender_start(int stream, const struct sender_hooks *hooks);
/* The target's abilities are known after its first reply. */
bool sender_target_has_ability(enum memory_ability ability);
/* Begins a round, in which `expected` bytes are read. */
void sender_begin(uint64_t expected);
/* Sends MEMORY_URGENT, MEMORY_SYNC or MEMORY_END, and waits for the reply to the last two. */
void sender_signal_target(enum memory_frame_type type);
/* Returns the bytes of the pages that were sent since the last call. */
uint64_t sender_take_bytes(void);
/* Returns the bytes that the current round has read. */
uint64_t sender_read_bytes(void);

__attribute__((format(printf, 2, 3))) void sender_fail(int err, const char *format, ...);
/* Returns 0 or -errno. If `text` is not NULL, it receives the message. */
int sender_error(const char **text);

/* Both return NULL if there are too many areas, or if the mapping is too large. */
struct area *area_new_private(int memory, uint64_t start, uint64_t end);
struct area *area_new_shared(int file, const struct memory_segment *segment);
/* Returns a new private area for `start` to `end`, whose first `count` pages are taken from `from`, or NULL. */
struct area *area_move(struct area *from, uint32_t first, uint32_t count, uint64_t start, uint64_t end);
/* Extends a private area if necessary. Returns false if it cannot hold these addresses. */
bool area_cover_range(struct area *a, uint64_t start, uint64_t end);
unsigned int area_count_all(void);
void area_drop(struct area *a);
void area_send_link(const struct area *a, const struct memory_link *link);

static inline uint32_t area_page(const struct area *a, uint64_t address)
{
	return (uint32_t)((address - a->base) / MEMORY_PAGE);
}

/* The pages may have changed. */
void area_mark_changed(struct area *a, uint32_t first, uint32_t end);
/* Marks the pages that the target has. */
void area_mark_sent(struct area *a);
/* The pages contain zeros, or no longer matter. */
void area_discard(struct area *a, uint32_t first, uint32_t end);
uint64_t area_marked_bytes(const struct area *a, uint32_t first, uint32_t end);

/* Returns how many of a few samples of these pages the process now has from `address` on. */
unsigned int area_count_matching_samples(const struct area *a, uint32_t first, uint32_t count,
					 uint64_t address);

/*
 * Reads the marked pages and sends those that differ. With `keep`, they stay marked. Returns false if a page
 * could not be read; it stays marked too.
 */
bool area_send_pages(struct area *a, uint32_t first, uint32_t end, bool keep);

/* Reads the addresses from /proc/PID/mem, and sends the pages that differ. Returns false if one was unreadable. */
struct area_page {
	uint64_t address;
	uint32_t number;
};
bool area_store_pages(struct area *a, int memory, const struct area_page *pages, size_t n);

/* Make the target compare its pages with the present contents, or with zeros. */
void area_verify(struct area *a, uint32_t first, uint32_t end);
void area_verify_zero(struct area *a, uint32_t first, uint32_t end);

#endif
