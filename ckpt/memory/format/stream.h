/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The memory stream carries large mappings from the tracker on the source (tracker.h) to the receiver in the
 * target's CRIU (receiver.h). Both sides hold numbered areas: one for each run of adjacent private mappings, and
 * one for each shared memory segment. A new area contains zeros.
 *
 * The stream is a sequence of frames in the byte order of the nodes. The receiver answers MEMORY_SYNC and
 * MEMORY_END, and reports its first error without being asked.
 *
 * netd relays the stream. After MEMORY_LANES, the relay carries only the replies, and the frames take direct connections,
 * the lanes. Lane 0 has them all, except between MEMORY_SPLIT and MEMORY_JOIN. In such a section, each huge page uses only
 * one lane and no area changes, so the order among the lanes does not matter.
 */
#ifndef SSI_CKPT_MEMORY_STREAM_H
#define SSI_CKPT_MEMORY_STREAM_H

#include <stdint.h>

#define MEMORY_PAGE	  4096ULL
#define MEMORY_HUGE_PAGES 512U /* pages in a huge page */
#define MEMORY_HUGE	  (MEMORY_HUGE_PAGES * MEMORY_PAGE)
#define MEMORY_AREAS	  4096U
#define MEMORY_AREA_PAGES (1U << 31) /* the maximum size of an area */
#define MEMORY_BATCH	  64U	     /* pages or hashes in a frame; the pages fill one block of compress.h */
#define MEMORY_RUN	  (1U << 16) /* pages in a MEMORY_VERIFY_ZERO frame */

enum memory_frame_type {
	MEMORY_PRIVATE = 1, /* creates an area of `count` pages that begins at a huge page boundary */
	MEMORY_SHARED,	    /* creates an area; the payload is a struct memory_stream_shm_description */
	MEMORY_DROP,	    /* removes an area */
	/* The payload has `count` page numbers of 32 bits, and then the pages, compressed if they are shorter. */
	MEMORY_PAGES,
	MEMORY_ZERO,	    /* frees `count` private pages from `first` */
	MEMORY_COLLAPSE,    /* the huge page at `first` is about to be filled */
	MEMORY_KEY,	    /* the payload is the struct page_hash_key for the following hashes */
	MEMORY_VERIFY,	    /* the payload has the hashes of `count` pages from `first` */
	MEMORY_VERIFY_ZERO, /* `count` pages from `first` must contain zeros */
	MEMORY_URGENT,	    /* the freeze is near, so the receiver raises its priority */
	MEMORY_SYNC,
	MEMORY_END,
	MEMORY_LINK, /* gives a file in /dev/shm its name; the payload is a struct memory_stream_shm_file_attrs */
	MEMORY_GROW, /* extends a private area to `count` pages */
	/*
	 * Creates a private area of `count` pages, which is used only from `first` on. These pages are taken from the
	 * struct memory_stream_move_source in the payload, where zeros replace them.
	 */
	MEMORY_MOVE,
	/* The following frames need MEMORY_HAS_LANES. */
	MEMORY_LANES, /* the handshakes of the `count` lanes follow */
	MEMORY_SPLIT, /* all lanes now carry MEMORY_PAGES and MEMORY_COLLAPSE */
	MEMORY_JOIN,  /* ends that on one lane; lane 0 continues when all lanes have had this frame */
};

enum memory_ability {
	MEMORY_RESHAPES =
		1, /* COMPAT(0.6): its source sends MEMORY_GROW and MEMORY_MOVE only if this is set */
	MEMORY_OVERCOMMITS = 2, /* the unused parts of an area do not count against a limit */
	MEMORY_HAS_LANES = 8,	/* it has got the lanes, and can serve them */
};

struct memory_stream_frame_header {
	uint32_t type, area, first, count;
	uint32_t len; /* of the payload */
};

enum segment_kind {
	SEGMENT_MEMFD = 1, /* includes anonymous memory */
	SEGMENT_POSIX,	   /* a file in /dev/shm */
	SEGMENT_SYSV,
};

struct memory_stream_shm_description {
	uint64_t size;	/* in bytes */
	uint64_t inode; /* on the source; CRIU's images identify a memfd by it, and it is the System V ID */
	uint32_t kind;
	uint32_t huge_shift; /* log2 of the page size of hugetlbfs, or 0 */
	int32_t key;	     /* System V */
	char name[260];	     /* of the memfd or the file */
};

struct memory_stream_shm_file_attrs {
	int64_t mtime_s;
	uint32_t mtime_ns, uid, gid, mode;
};

struct memory_stream_move_source {
	uint32_t area, first;
};

struct memory_stream_reply {
	char error[255]; /* "" after success */
	uint8_t abilities;
};

static inline uint64_t memory_round_down_to_huge_page(uint64_t address)
{
	return address & ~(MEMORY_HUGE - 1);
}

static inline uint64_t memory_round_up_to_huge_page(uint64_t address)
{
	return memory_round_down_to_huge_page(address + MEMORY_HUGE - 1);
}

#endif
