// SPDX-License-Identifier: GPL-2.0
/* Validates and applies the frames of the memory stream. See receiver.h. */
#include "ckpt/memory/target/receiver.h"

#include <errno.h>
#include <linux/mman.h>
#include <poll.h>
#include <sched.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "ckpt/images/compress.h"
#include "ckpt/memory/format/page_hash.h"
#include "ckpt/memory/lanes/lanes.h"
#include "ckpt/memory/lanes/threads.h"
#include "ckpt/memory/target/huge_blocks.h"
#include "ckpt/processes.h"
#include "ckpt/memory/format/overcommit.h"
#include "userland/lib/util/cleanup.h"

#define BATCH_BYTES  (MEMORY_BATCH * MEMORY_PAGE)
#define DRAIN_MS     2000
#define POPULATE_MIN 16 /* pages; shorter runs mostly replace pages that exist */

enum frame_source {
	FROM_RELAY,
	FROM_FIRST_LANE,
	FROM_ALL_LANES, /* the other receivers run too */
};

/* There is an array with one for each lane. */
struct receiver {
	enum frame_source source;
	unsigned int lane, lanes;
	lane_cipher_fn *cipher;
	int err;	 /* of the last parallel section */
	uintptr_t block; /* the last huge page that this lane has written to in that section */
	int stream, posix_dir;
	struct memory_stream_frame_header frame;
	struct received_memory_area *areas, *area; /* all of them, and the one that the frame names */
	struct memory_stream_reply reply;
	struct page_hash_key key;
	union {
		uint32_t number[MEMORY_BATCH];
		page_hash_t hash[MEMORY_BATCH];
		struct memory_stream_shm_description segment;
		struct memory_stream_shm_file_attrs link;
		struct memory_stream_move_source origin;
		struct page_hash_key key;
		char byte[MEMORY_BATCH * sizeof(uint32_t) + BATCH_BYTES];
	} payload;
	alignas(uint64_t) char pages[BATCH_BYTES];
};

__attribute__((format(printf, 3, 4))) static int fail(struct receiver *r, int err, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(r->reply.error, sizeof(r->reply.error), format, args);
	va_end(args);
	return err;
}

static int malformed(struct receiver *r)
{
	return fail(r, -EPROTO, "the memory stream has a malformed frame of type %u", r->frame.type);
}

static int cannot_store(struct receiver *r)
{
	const int err = errno;

	return fail(r, -err, "cannot store the memory: %s; free some memory on that node", strerror(err));
}

static int transfer(struct receiver *r, void *data, size_t len, short direction)
{
	for (char *at = data; len;) {
		ssize_t n = direction == POLLIN ? recv(r->stream, at, len, MSG_WAITALL)
						: send(r->stream, at, len, MSG_NOSIGNAL);

		if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
			poll(&(struct pollfd){.fd = r->stream, .events = direction}, 1, -1);
			continue;
		}
		if (n <= 0)
			return -EPIPE;
		at += n;
		len -= (size_t)n;
	}
	return 0;
}

static int lane_result(struct receiver *r, int err)
{
	if (!err || err == -ECANCELED)
		return err;
	if (lanes_tls_failure())
		return fail(r, err, LANES_TLS_FAILED, "target", lanes_tls_failure());
	return fail(r, err, "a lane broke: %s; check the network", strerror(-err));
}

static int receive(struct receiver *r, void *data, size_t len)
{
	return r->source == FROM_RELAY ? transfer(r, data, len, POLLIN)
				       : lane_result(r, lane_read(r->lane, data, len));
}

/* ---- areas ---- */

void received_area_free(struct received_memory_area *area)
{
	if (area->segment)
		received_shm_remove(area);
	else if (area->base)
		munmap(area->base, area->pages * MEMORY_PAGE);
	*area = (struct received_memory_area){0};
}

static int create_private(struct receiver *r)
{
	const uint64_t size = r->frame.count * MEMORY_PAGE;
	char *room, *base;

	if (!r->frame.count || r->frame.count > MEMORY_AREA_PAGES)
		return malformed(r);
	room = mmap(nullptr, size + MEMORY_HUGE, PROT_READ | PROT_WRITE,
		    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (room == MAP_FAILED)
		return cannot_store(r);
	/* The upper end is trimmed too, because neighbouring areas must not merge into one mapping. */
	base = (char *)memory_round_up_to_huge_page((uintptr_t)room);
	munmap(room, (size_t)(base - room));
	munmap(base + size, (size_t)(room + MEMORY_HUGE - base));
	*r->area = (struct received_memory_area){.pages = r->frame.count, .base = base};
	return madvise(base, size, MADV_DONTFORK) < 0 ? cannot_store(r) : 0;
}

static bool has_private_pages(const struct received_memory_area *area, uint32_t first, uint32_t count)
{
	return area->pages && !area->segment && first >= area->first &&
	       (uint64_t)first + count <= area->pages;
}

/* mremap() extends the mapping itself. A second mapping beside it could not merge with it after a fork(). */
static int grow_private(struct receiver *r)
{
	const struct received_memory_area old = *r->area;
	const uint64_t unused = old.first * MEMORY_PAGE;
	int err;

	if (!has_private_pages(&old, old.first, 0) || r->frame.count <= old.pages)
		return malformed(r);
	err = create_private(r);
	if (!err &&
	    mremap(old.base + unused, old.pages * MEMORY_PAGE - unused, r->frame.count * MEMORY_PAGE - unused,
		   MREMAP_MAYMOVE | MREMAP_FIXED, r->area->base + unused) == MAP_FAILED)
		return cannot_store(r);
	if (err)
		return err;
	munmap(old.base, unused);
	r->area->first = old.first;
	return 0;
}

/* MREMAP_DONTUNMAP leaves the old area in one piece. */
static int move_private(struct receiver *r)
{
	const struct memory_stream_move_source from = r->payload.origin;
	const uint32_t pages = r->frame.count - r->frame.first;
	int err;

	if (r->frame.len != sizeof(from) || r->frame.first >= r->frame.count || from.area >= MEMORY_AREAS ||
	    !has_private_pages(&r->areas[from.area], from.first, pages))
		return malformed(r);
	err = create_private(r);
	if (err)
		return err;
	r->area->first = r->frame.first;
	if (mremap(r->areas[from.area].base + from.first * MEMORY_PAGE, pages * MEMORY_PAGE,
		   pages * MEMORY_PAGE, MREMAP_MAYMOVE | MREMAP_FIXED | MREMAP_DONTUNMAP,
		   r->area->base + r->frame.first * MEMORY_PAGE) == MAP_FAILED)
		return cannot_store(r);
	return 0;
}

static int segment_result(struct receiver *r, int err)
{
	errno = -err;
	return !err ? 0 : err == -EPROTO ? malformed(r) : cannot_store(r);
}

static int create_shared(struct receiver *r)
{
	if (r->frame.len != sizeof(r->payload.segment))
		return malformed(r);
	return segment_result(r, received_shm_create(r->area, &r->payload.segment, r->posix_dir));
}

static int link_segment(struct receiver *r)
{
	if (r->frame.len != sizeof(r->payload.link))
		return malformed(r);
	return segment_result(r, received_shm_link_into_dev_shm(r->area, &r->payload.link, r->posix_dir));
}

/* ---- contents ---- */

/* Without `data`, the pages are received in place. */
static int store_run(struct receiver *r, uint32_t first, uint32_t count, const char *data)
{
	const uint64_t at = first * MEMORY_PAGE;
	uint64_t len = count * MEMORY_PAGE;

	if (r->area->base) {
		if (count >= POPULATE_MIN) /* one call instead of a fault for each page */
			madvise(r->area->base + at, len, MADV_POPULATE_WRITE);
		if (!data)
			return receive(r, r->area->base + at, len);
		memcpy(r->area->base + at, data, len);
		return 0;
	}
	if (at + len > r->area->segment->size)
		len = r->area->segment->size - at;
	errno = ENOSPC; /* for a short write */
	return pwrite(r->area->file, data, len, (off_t)at) == (ssize_t)len ? 0 : cannot_store(r);
}

static void prepare_block(struct receiver *r, char *page)
{
	const uintptr_t block = memory_round_down_to_huge_page((uintptr_t)page);

	if (block != r->block)
		huge_blocks_touch(page);
	r->block = block;
}

static int receive_numbers(struct receiver *r)
{
	const uint32_t *number = r->payload.number, count = r->frame.count;
	int err;

	if (!count || count > MEMORY_BATCH || r->frame.len <= count * sizeof(*number))
		return malformed(r);
	err = receive(r, r->payload.number, count * sizeof(*number));
	for (uint32_t i = 0; !err && i < count; i++) {
		if (number[i] >= r->area->pages)
			return malformed(r);
		if (r->source == FROM_ALL_LANES && !r->area->segment)
			prepare_block(r, r->area->base + number[i] * MEMORY_PAGE);
	}
	return err;
}

/* Only a lane is buffered, so that many short runs need no more system calls than a long one. */
static int store_pages(struct receiver *r)
{
	const uint32_t *number = r->payload.number, count = r->frame.count;
	const size_t head = count * sizeof(*number), size = count * MEMORY_PAGE, len = r->frame.len - head;
	char *data = nullptr;
	int err = receive_numbers(r);

	if (!err && (len != size || !r->area->base || r->source == FROM_RELAY))
		err = receive(r, data = r->payload.byte + head, len);
	if (!err && len != size) {
		if (!pack_decompress(data, len, r->pages, size))
			return malformed(r);
		data = r->pages;
	}
	for (uint32_t i = 0, run; !err && i < count; i += run) {
		for (run = 1; i + run < count && number[i + run] == number[i] + run; run++)
			;
		err = store_run(r, number[i], run, data ? data + i * MEMORY_PAGE : nullptr);
	}
	return err;
}

static int free_pages(struct receiver *r)
{
	const uint64_t at = r->frame.first * MEMORY_PAGE, len = r->frame.count * MEMORY_PAGE;

	if (r->area->segment)
		return malformed(r);
	return madvise(r->area->base + at, len, MADV_DONTNEED) < 0 ? cannot_store(r) : 0;
}

static int collapse(struct receiver *r)
{
	char *at;

	if (r->area->segment || r->frame.first % MEMORY_HUGE_PAGES || r->frame.count != MEMORY_HUGE_PAGES)
		return malformed(r);
	at = r->area->base + r->frame.first * MEMORY_PAGE;
	huge_blocks_collapse(at);
	r->block = (uintptr_t)at;
	return 0;
}

/* ---- verification ---- */

static int verify_page(struct receiver *r, uint32_t number, page_hash_t expected)
{
	const char *page = r->area->base ? r->area->base + number * MEMORY_PAGE : r->pages;

	if (!r->area->base) {
		memset(r->pages, 0, MEMORY_PAGE);
		if (pread(r->area->file, r->pages, MEMORY_PAGE, (off_t)(number * MEMORY_PAGE)) < 0)
			return cannot_store(r);
	}
	if (page_hash(&r->key, page) == expected)
		return 0;
	return fail(r, -EBADMSG,
		    "page %u of a %s mapping differs from the source; please report this bug, and run "
		    "`netctl set memory criu`",
		    number, r->area->segment ? "shared" : "private");
}

static int verify(struct receiver *r)
{
	int err = 0;

	if (r->frame.count > MEMORY_BATCH || r->frame.len != r->frame.count * sizeof(page_hash_t))
		return malformed(r);
	for (uint32_t i = 0; !err && i < r->frame.count; i++)
		err = verify_page(r, r->frame.first + i, r->payload.hash[i]);
	return err;
}

/* Reading the absent pages would allocate page tables for them. */
static int verify_zero(struct receiver *r)
{
	unsigned char *resident = (unsigned char *)r->pages;
	int err = 0;

	if (r->area->segment || r->frame.count > MEMORY_RUN)
		return malformed(r);
	if (mincore(r->area->base + r->frame.first * MEMORY_PAGE, r->frame.count * MEMORY_PAGE, resident) < 0)
		return cannot_store(r);
	for (uint32_t i = 0; !err && i < r->frame.count; i++)
		err = resident[i] & 1 ? verify_page(r, r->frame.first + i, 0) : 0;
	return err;
}

/* ---- frames ---- */

static int apply_to_area(struct receiver *r)
{
	if (!r->area->pages || (uint64_t)r->frame.first + r->frame.count > r->area->pages)
		return malformed(r);
	switch (r->frame.type) {
	case MEMORY_DROP:
		received_area_free(r->area);
		return 0;
	case MEMORY_PAGES:
		return store_pages(r);
	case MEMORY_ZERO:
		return free_pages(r);
	case MEMORY_LINK:
		return link_segment(r);
	case MEMORY_COLLAPSE:
		return collapse(r);
	case MEMORY_VERIFY:
		return verify(r);
	case MEMORY_VERIFY_ZERO:
		return verify_zero(r);
	default:
		return malformed(r);
	}
}

/* store_pages() receives its payload itself. */
static int receive_frame(struct receiver *r)
{
	const int err = receive(r, &r->frame, sizeof(r->frame));

	if (err)
		return err;
	if (r->frame.area >= MEMORY_AREAS || r->frame.len > sizeof(r->payload))
		return malformed(r);
	r->area = &r->areas[r->frame.area];
	return r->frame.type == MEMORY_PAGES ? 0 : receive(r, &r->payload, r->frame.len);
}

static int switch_to_lanes(struct receiver *r)
{
	int err = 0;

	if (r->source != FROM_RELAY || !r->lanes || r->frame.count != r->lanes)
		return malformed(r);
	for (unsigned int i = 0; !err && i < r->lanes; i++) {
		r[i].lane = i;
		r[i].areas = r->areas;
		err = lane_result(r, lane_handshake(i, r->cipher));
	}
	r->source = FROM_FIRST_LANE;
	return err;
}

static void receive_share(unsigned int lane, void *receivers)
{
	struct receiver *r = (struct receiver *)receivers + lane;

	r->source = FROM_ALL_LANES;
	r->block = 0;
	while (!r->err && !(r->err = receive_frame(r)) && r->frame.type != MEMORY_JOIN)
		r->err = r->frame.type == MEMORY_PAGES || r->frame.type == MEMORY_COLLAPSE ? apply_to_area(r)
											   : malformed(r);
	if (r->err)
		lanes_cancel();
}

static int receive_in_parallel(struct receiver *r)
{
	if (r->source != FROM_FIRST_LANE)
		return malformed(r);
	lane_threads_run(receive_share, r);
	r->source = FROM_FIRST_LANE;
	for (unsigned int i = 1; i < r->lanes && !*r->reply.error; i++) /* a cancelled lane has no message */
		if (r[i].err)
			r->err = fail(r, r[i].err, "%s", r[i].reply.error);
	return r->err;
}

static int apply(struct receiver *r)
{
	switch (r->frame.type) {
	case MEMORY_PRIVATE:
		return r->area->pages ? malformed(r) : create_private(r);
	case MEMORY_SHARED:
		return r->area->pages ? malformed(r) : create_shared(r);
	case MEMORY_MOVE:
		return r->area->pages ? malformed(r) : move_private(r);
	case MEMORY_GROW:
		return grow_private(r);
	case MEMORY_LANES:
		return switch_to_lanes(r);
	case MEMORY_SPLIT:
		return receive_in_parallel(r);
	case MEMORY_KEY:
		r->key = r->payload.key;
		return r->frame.len == sizeof(r->key) ? 0 : malformed(r);
	case MEMORY_URGENT:
		sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
		return 0;
	case MEMORY_SYNC:
	case MEMORY_END:
		return transfer(r, &r->reply, sizeof(r->reply), POLLOUT);
	default:
		return apply_to_area(r);
	}
}

/* Closing a connection with unread data would reset it, and the source might not get the message. */
static void report_error(struct receiver *r)
{
	struct pollfd more = {.fd = r->stream, .events = POLLIN};

	if (transfer(r, &r->reply, sizeof(r->reply), POLLOUT) < 0)
		return;
	while (poll(&more, 1, DRAIN_MS) > 0 && recv(r->stream, r->pages, sizeof(r->pages), 0) > 0)
		;
}

void memory_refuse_stream(int stream, const char *reason)
{
	_free_ struct receiver *r = must(calloc(1, sizeof(*r)));
	struct lane_set set;

	lane_set_unpack(&set, stream);
	lane_set_close(&set);
	r->stream = stream;
	snprintf(r->reply.error, sizeof(r->reply.error), "%s", reason);
	report_error(r);
}

int memory_receive_stream(int stream, int posix_dir, struct received_memory_area areas[MEMORY_AREAS],
			  lane_cipher_fn *(*load_cipher)(void))
{
	_free_ struct receiver *r = nullptr;
	struct lane_set set;
	int err = 0;

	huge_blocks_begin();
	lane_set_unpack(&set, stream);
	r = must(calloc(set.count ?: 1, sizeof(*r)));
	r->cipher = set.count ? load_cipher() : nullptr;
	if (!r->cipher)
		lane_set_close(&set);
	r->lanes = lanes_open(&set, (struct lane_options){stream, .pace = -1, .timeout_ms = -1});
	r->stream = stream;
	r->posix_dir = posix_dir;
	r->areas = areas;
	r->reply.abilities = MEMORY_RESHAPES | (overcommit_is_allowed() ? MEMORY_OVERCOMMITS : 0) |
			     (r->lanes ? MEMORY_HAS_LANES : 0);
	while (!err && r->frame.type != MEMORY_END)
		err = receive_frame(r) ?: apply(r);
	if (*r->reply.error)
		report_error(r);
	lanes_close();
	return err;
}
