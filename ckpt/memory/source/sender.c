// SPDX-License-Identifier: GPL-2.0
/* Reads the application's pages and makes the frames of the memory stream. See sender.h. */
#include "ckpt/memory/source/sender.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/uio.h>

#include "ckpt/images/compress.h"
#include "ckpt/memory/source/output.h"
#include "userland/lib/proto/relay/lane_set.h"
#include "userland/lib/util/cleanup.h"

#define DENSE_PAGES	448 /* from this many pages on, the target uses a huge page */
#define HEADROOM_SHARE	4   /* an area that grows gets a quarter more than it needs */
#define SAMPLES		8
#define PARALLEL_PAGES	768 /* fewer are not worth waking the other lanes */
#define DIRECT_PAGES	8   /* fewer are not worth reading the pagemap */
#define ENTRY_EXCLUSIVE (1ULL << 56)

static struct {
	const struct memory_sender_hooks *hooks;
	struct page_hash_key key;
	uint32_t areas, next_id, free_id[MEMORY_AREAS]; /* free_id has next_id - areas entries */
	_Atomic uint64_t bytes;
	uint64_t expected, read; /* bytes in the current round */
} out;

static struct batch {
	unsigned int lane;
	struct pack pack;
	uint32_t n, number[MEMORY_BATCH];
	alignas(MEMORY_PAGE) char page[MEMORY_BATCH][MEMORY_PAGE];
} batches[LANES_MAX];

/* The lanes share out.read, the bitmap of the huge pages and the cursor. All other words belong to one huge page. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void put(const void *data, size_t len)
{
	memory_output_put(0, data, len);
}

static void put_frame(enum memory_frame_type type, const struct memory_sender_area *a, uint32_t first,
		      uint32_t count, size_t len)
{
	memory_output_put_header(0, (struct memory_stream_frame_header){type, a ? a->id : 0, first, count,
									(uint32_t)len});
}

void memory_sender_begin_stream(int stream, const struct memory_sender_hooks *hooks)
{
	bool is_ready = getrandom(out.key.word, sizeof(out.key.word), 0) == (ssize_t)sizeof(out.key.word);

	out.hooks = hooks;
	for (unsigned int i = 0; is_ready && i < LANES_MAX; i++) {
		batches[i].lane = i;
		is_ready = pack_new(&batches[i].pack) == 0;
	}
	if (!is_ready)
		memory_sender_set_error(-ENOMEM, "cannot start the memory tracker: %s", strerror(errno));
	memory_output_begin(stream, hooks);
	page_hash_key_precompute_zero_page_hash(&out.key);
	put_frame(MEMORY_KEY, nullptr, 0, 0, sizeof(out.key));
	put(&out.key, sizeof(out.key));
}

void memory_sender_begin_round(uint64_t expected)
{
	out.expected = expected;
	out.read = 0;
}

uint64_t memory_sender_take_sent_byte_count(void)
{
	const uint64_t bytes = out.bytes;

	out.bytes = 0;
	return bytes;
}

uint64_t memory_sender_bytes_read_in_round(void)
{
	return out.read;
}

/* ---- bitmaps ---- */

/* Only the parts that are written take memory. */
static void *sparse(uint64_t size)
{
	return mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1,
		    0);
}

static uint64_t bitmap_words(uint32_t bits)
{
	return (bits / MEMORY_HUGE_PAGES + 1ULL) * (MEMORY_HUGE_PAGES / 64);
}

static bool bit(const uint64_t *map, uint32_t i)
{
	return map[i / 64] >> i % 64 & 1;
}

static void set_bit(uint64_t *map, uint32_t i, bool on)
{
	map[i / 64] = (map[i / 64] & ~(1ULL << i % 64)) | (uint64_t)on << i % 64;
}

/* Returns the first set bit from `i` on, or `end`. */
static uint32_t next_bit(const uint64_t *map, uint32_t i, uint32_t end)
{
	for (; i < end; i = (i | 63) + 1) {
		const uint64_t rest = map[i / 64] >> i % 64;

		if (rest) {
			i += (uint32_t)__builtin_ctzll(rest);
			break;
		}
	}
	return i < end ? i : end;
}

#define each_bit(i, map, first, end) \
	for (uint32_t i = next_bit(map, first, end); i < (end); i = next_bit(map, i + 1, end))

/* ---- areas ---- */

static uint64_t *extend_bitmap(uint64_t *old, uint32_t old_bits, uint32_t bits)
{
	uint64_t *map = must(calloc(bitmap_words(bits), sizeof(*map)));

	if (old)
		memcpy(map, old, bitmap_words(old_bits) * sizeof(*map));
	free(old);
	return map;
}

static bool extend_state(struct memory_sender_area *a, uint64_t pages)
{
	const uint64_t size = pages * sizeof(*a->hash);
	void *hash;

	if (pages > MEMORY_AREA_PAGES)
		return false;
	hash = a->hash ? mremap(a->hash, a->pages * sizeof(*a->hash), size, MREMAP_MAYMOVE) : sparse(size);
	if (hash == MAP_FAILED)
		return false;
	a->hash = hash;
	a->dirty = extend_bitmap(a->dirty, a->pages, (uint32_t)pages);
	a->sent = extend_bitmap(a->sent, a->pages, (uint32_t)pages);
	a->huge = extend_bitmap(a->huge, a->pages, (uint32_t)pages);
	a->pages = (uint32_t)pages;
	return true;
}

static struct memory_sender_area *area_new(int file, uint64_t pages)
{
	struct memory_sender_area a = {.file = file};

	if (out.areas == MEMORY_AREAS || !extend_state(&a, pages))
		return nullptr;
	a.id = out.areas < out.next_id ? out.free_id[out.next_id - out.areas - 1] : out.next_id++;
	out.areas++;
	return memcpy(must(malloc(sizeof(a))), &a, sizeof(a));
}

static struct memory_sender_area *area_new_at(int memory, uint64_t start, uint64_t end)
{
	struct memory_sender_area *a =
		area_new(memory, (memory_round_up_to_huge_page(end) - memory_round_down_to_huge_page(start)) /
					 MEMORY_PAGE);

	if (a)
		a->base = a->floor = memory_round_down_to_huge_page(start);
	return a;
}

struct memory_sender_area *memory_area_new_private(int memory, uint64_t start, uint64_t end)
{
	struct memory_sender_area *a = area_new_at(memory, start, end);

	if (a)
		put_frame(MEMORY_PRIVATE, a, 0, a->pages, 0);
	return a;
}

static void forget_page(struct memory_sender_area *a, uint32_t i)
{
	set_bit(a->sent, i, false);
	set_bit(a->huge, i / MEMORY_HUGE_PAGES, false);
	a->hash[i] = 0;
}

struct memory_sender_area *memory_area_move_pages_to_new_area(struct memory_sender_area *from, uint32_t first,
							      uint32_t count, uint64_t start, uint64_t end)
{
	struct memory_sender_area *a = area_new_at(from->file, start, end);
	uint32_t to;

	if (!a)
		return nullptr;
	a->floor = start;
	to = memory_area_address_to_page_index(a, start);
	each_bit(i, from->sent, first, first + count) {
		set_bit(a->sent, to + i - first, true);
		a->hash[to + i - first] = from->hash[i];
		forget_page(from, i);
	}
	put_frame(MEMORY_MOVE, a, to, to + count, sizeof(struct memory_stream_move_source));
	put(&(struct memory_stream_move_source){from->id, first}, sizeof(struct memory_stream_move_source));
	if (to + count < a->pages)
		put_frame(MEMORY_GROW, a, 0, a->pages, 0);
	return a;
}

bool memory_area_grow_to_cover(struct memory_sender_area *a, uint64_t start, uint64_t end)
{
	const uint64_t size = end - a->base;
	const uint64_t headroom = memory_sender_target_has_feature(MEMORY_OVERCOMMITS) ? size / HEADROOM_SHARE
										       : 0;

	if (start < a->floor)
		return false;
	if (size <= a->pages * MEMORY_PAGE)
		return true;
	if (!extend_state(a, memory_round_up_to_huge_page(size + headroom) / MEMORY_PAGE))
		return false;
	put_frame(MEMORY_GROW, a, 0, a->pages, 0);
	return true;
}

struct memory_sender_area *memory_area_new_shared(int file,
						  const struct memory_stream_shm_description *segment)
{
	struct memory_sender_area *a = area_new(file, (segment->size + MEMORY_PAGE - 1) / MEMORY_PAGE);

	if (!a)
		return nullptr;
	a->is_shared = true;
	put_frame(MEMORY_SHARED, a, 0, 0, sizeof(*segment));
	put(segment, sizeof(*segment));
	return a;
}

unsigned int memory_sender_count_areas(void)
{
	return out.areas;
}

void memory_area_destroy(struct memory_sender_area *a)
{
	put_frame(MEMORY_DROP, a, 0, 0, 0);
	out.free_id[out.next_id - out.areas--] = a->id;
	munmap(a->hash, a->pages * sizeof(*a->hash));
	free(a->dirty);
	free(a->sent);
	free(a->huge);
	free(a);
}

void memory_area_send_shm_file_attrs(const struct memory_sender_area *a,
				     const struct memory_stream_shm_file_attrs *link)
{
	const struct memory_stream_frame_header frame = {MEMORY_LINK, a->id, .len = sizeof(*link)};

	memory_output_put_at_end(&frame, sizeof(frame));
	memory_output_put_at_end(link, sizeof(*link));
}

void memory_area_mark_dirty(struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	end = MIN(end, a->pages);
	for (uint32_t i = first, n; i < end; i += n) {
		n = MIN(end - i, 64 - i % 64);
		__atomic_fetch_or(&a->dirty[i / 64], ~0ULL >> (64 - n) << i % 64, __ATOMIC_RELAXED);
	}
}

void memory_area_mark_sent_pages_dirty(struct memory_sender_area *a)
{
	for (uint64_t i = 0; i < bitmap_words(a->pages); i++)
		if (a->sent[i])
			a->dirty[i] |= a->sent[i];
}

void memory_area_discard_pages(struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	each_bit(i, a->dirty, first, end)
		set_bit(a->dirty, i, false);
	for (uint32_t i = first, from; (from = i = next_bit(a->sent, i, end)) < end;) {
		for (; i < end && bit(a->sent, i); i++)
			forget_page(a, i);
		put_frame(MEMORY_ZERO, a, from, i - from, 0);
	}
}

uint64_t memory_area_dirty_bytes(const struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	uint64_t pages = 0;

	each_bit(i, a->dirty, first, end)
		pages++;
	return pages * MEMORY_PAGE;
}

/* ---- reading pages ---- */

/* Reads consecutive pages into the batch, from position `at`. Returns how many it could read. */
static uint32_t read_run(struct batch *b, const struct memory_sender_area *a, uint32_t at, uint32_t count)
{
	const uint64_t offset = a->base + b->number[at] * MEMORY_PAGE, len = count * MEMORY_PAGE;
	char *to = (char *)b->page + at * MEMORY_PAGE;
	const ssize_t n = pread(a->file, to, len, (off_t)offset);

	if (n < 0 || !a->is_shared)
		return n < 0 ? 0 : (uint32_t)((size_t)n / MEMORY_PAGE);
	memset(to + n, 0, len - (size_t)n); /* after the end of the file */
	return count;
}

static void count_batch(const struct batch *b)
{
	pthread_mutex_lock(&lock);
	out.read += b->n * MEMORY_PAGE;
	out.hooks->progress(out.read, out.read > out.expected ? out.read : out.expected);
	pthread_mutex_unlock(&lock);
}

static uint32_t run_length(const struct batch *b, const struct memory_area_page_ref *pages, uint32_t i)
{
	uint32_t n = 1;

	while (i + n < b->n && pages[i + n].address == pages[i].address + n * MEMORY_PAGE &&
	       pages[i + n].is_exclusive == pages[i].is_exclusive)
		n++;
	return n;
}

/* This needs one call and one copy. It pins the pages, which would duplicate those that a fork() has shared. */
static bool read_exclusive(struct batch *b, pid_t pid, const struct memory_area_page_ref *pages)
{
	struct iovec here[MEMORY_BATCH], there[MEMORY_BATCH];
	size_t n = 0, bytes = 0;

	for (uint32_t i = 0, run; i < b->n; i += run) {
		run = run_length(b, pages, i);
		if (!pages[i].is_exclusive)
			continue;
		here[n] = (struct iovec){b->page[i], run * MEMORY_PAGE};
		there[n++] = (struct iovec){(void *)pages[i].address, run * MEMORY_PAGE};
		bytes += run * MEMORY_PAGE;
	}
	return n && process_vm_readv(pid, here, n, there, n, 0) == (ssize_t)bytes;
}

/* Returns false unless it has read the whole batch. */
static bool read_if_exclusive(struct batch *b, const struct memory_sender_area *a)
{
	uint64_t entry[2 * MEMORY_HUGE_PAGES];
	struct memory_area_page_ref pages[MEMORY_BATCH];
	const size_t len = (b->number[b->n - 1] - b->number[0] + 1) * sizeof(*entry);
	const uint64_t offset = (a->base / MEMORY_PAGE + b->number[0]) * sizeof(*entry);

	if (!a->pid || b->n < DIRECT_PAGES || len > sizeof(entry) ||
	    pread(a->pagemap, entry, len, (off_t)offset) != (ssize_t)len)
		return false;
	for (uint32_t i = 0; i < b->n; i++) {
		if (!(entry[b->number[i] - b->number[0]] & ENTRY_EXCLUSIVE))
			return false;
		pages[i] = (struct memory_area_page_ref){a->base + b->number[i] * MEMORY_PAGE,
							 .is_exclusive = true};
	}
	return read_exclusive(b, a->pid, pages);
}

/* Returns a mask of the pages in the batch that could not be read. */
static uint64_t read_batch(struct batch *b, const struct memory_sender_area *a)
{
	const bool is_read = read_if_exclusive(b, a);
	uint64_t failed = 0;

	for (uint32_t i = 0, run, got; !is_read && i < b->n; i += got) {
		for (run = 1; i + run < b->n && b->number[i + run] == b->number[i] + run; run++)
			;
		got = read_run(b, a, i, run);
		if (got < run)
			failed |= 1ULL << (i + got++);
	}
	count_batch(b);
	return failed;
}

unsigned int memory_area_count_sample_pages_matching_at(const struct memory_sender_area *a, uint32_t first,
							uint32_t count, uint64_t address)
{
	struct batch *b = batches;
	unsigned int found = 0;

	for (uint64_t part = 0; part < SAMPLES; part++) {
		const uint32_t end = first + (uint32_t)(count * (part + 1) / SAMPLES);
		const uint32_t i = next_bit(a->sent, first + (uint32_t)(count * part / SAMPLES), end);

		found += i < end && a->hash[i] &&
			 pread(a->file, b->page[0], MEMORY_PAGE,
			       (off_t)(address + (i - first) * MEMORY_PAGE)) == MEMORY_PAGE &&
			 page_hash(&out.key, b->page[0]) == a->hash[i];
	}
	return found;
}

/* ---- sending pages ---- */

static void put_pages(struct batch *b, const struct memory_sender_area *a, uint32_t count)
{
	const size_t head = count * sizeof(*b->number), size = count * MEMORY_PAGE;
	const size_t packed = pack_block(&b->pack, (char *)b->page, size);

	memory_output_put_header(b->lane,
				 (struct memory_stream_frame_header){MEMORY_PAGES, a->id, 0, count,
								     (uint32_t)(head + (packed ?: size))});
	memory_output_put(b->lane, b->number, head);
	memory_output_put(b->lane, packed ? b->pack.buf : (char *)b->page, packed ?: size);
	pack_sent(&b->pack, size);
	out.bytes += size;
}

/* The hashes are computed from the copy that is sent, so they are right even if the application writes. */
static bool send_batch(struct batch *b, struct memory_sender_area *a, uint64_t failed, bool keep)
{
	uint32_t changed = 0;

	for (uint32_t i = 0; i < b->n; i++) {
		const uint32_t number = b->number[i];
		page_hash_t hash;

		if (failed >> i & 1)
			continue;
		set_bit(a->dirty, number, keep);
		hash = page_hash(&out.key, b->page[i]);
		if (hash == a->hash[number] && (!a->keeps_zeros || bit(a->sent, number)))
			continue;
		a->hash[number] = hash;
		set_bit(a->sent, number, true);
		if (changed != i)
			memcpy(b->page[changed], b->page[i], MEMORY_PAGE);
		b->number[changed++] = number;
	}
	if (changed)
		put_pages(b, a, changed);
	return !failed;
}

static void collapse_if_dense(const struct batch *b, struct memory_sender_area *a, uint32_t block)
{
	const uint32_t words = MEMORY_HUGE_PAGES / 64;
	bool was_huge;
	int pages = 0;

	if (a->is_shared)
		return;
	for (uint32_t i = block * words; i < (block + 1) * words; i++)
		pages += __builtin_popcountll(a->dirty[i] | a->sent[i]);
	if (pages < DENSE_PAGES)
		return;
	pthread_mutex_lock(&lock);
	was_huge = bit(a->huge, block);
	set_bit(a->huge, block, true);
	pthread_mutex_unlock(&lock);
	if (!was_huge)
		memory_output_put_header(b->lane, (struct memory_stream_frame_header){
							  MEMORY_COLLAPSE, a->id, block * MEMORY_HUGE_PAGES,
							  MEMORY_HUGE_PAGES});
}

static bool may_continue(void)
{
	return !memory_sender_get_error(nullptr) && !out.hooks->interrupted(0);
}

static bool send_range(struct batch *b, struct memory_sender_area *a, uint32_t first, uint32_t end, bool keep)
{
	uint32_t i = next_bit(a->dirty, first, end), block = UINT32_MAX;
	bool readable = true;

	while (i < end && may_continue()) {
		for (b->n = 0; i < end && b->n < MEMORY_BATCH; i = next_bit(a->dirty, i + 1, end)) {
			if (block != i / MEMORY_HUGE_PAGES)
				collapse_if_dense(b, a, block = i / MEMORY_HUGE_PAGES);
			b->number[b->n++] = i;
		}
		readable &= send_batch(b, a, read_batch(b, a), keep);
	}
	return readable;
}

/* Returns the page after the next `count` marked ones, or `end`. */
static uint32_t skip_dirty(const struct memory_sender_area *a, uint32_t i, uint32_t end, uint32_t count)
{
	while (count-- && i < end)
		i = next_bit(a->dirty, i, end) + 1;
	return MIN(i, end);
}

struct parallel_range {
	struct memory_sender_area *area;
	uint32_t cursor, end;
	bool keep;
	_Atomic bool readable;
};

/* A lane takes the next huge pages whenever it is free, so a slow connection or a busy CPU gets fewer of them. */
static void send_share(unsigned int lane, void *range)
{
	struct parallel_range *r = range;
	uint32_t first, end;

	do {
		pthread_mutex_lock(&lock);
		first = r->cursor;
		end = skip_dirty(r->area, first, r->end, MEMORY_BATCH);
		r->cursor = end = MIN(roundup(end, MEMORY_HUGE_PAGES), r->end);
		pthread_mutex_unlock(&lock);
		if (!send_range(&batches[lane], r->area, first, end, r->keep))
			r->readable = false;
	} while (end < r->end && may_continue());
}

bool memory_area_send_dirty_pages(struct memory_sender_area *a, uint32_t first, uint32_t end, bool keep)
{
	struct parallel_range range = {a, first, end, keep, true};

	if (memory_sender_count_lanes() < 2 || skip_dirty(a, first, end, PARALLEL_PAGES) == end ||
	    !may_continue())
		return send_range(batches, a, first, end, keep);
	memory_output_in_parallel(send_share, &range);
	return range.readable;
}

/* Returns a mask as read_batch() does. */
static uint64_t read_scattered(struct batch *b, pid_t pid, int memory,
			       const struct memory_area_page_ref *pages)
{
	const bool has_exclusive = read_exclusive(b, pid, pages);
	uint64_t failed = 0;

	for (uint32_t i = 0, run; i < b->n; i += run) {
		run = run_length(b, pages, i);
		if (has_exclusive && pages[i].is_exclusive)
			continue;
		if (pread(memory, (char *)b->page + i * MEMORY_PAGE, run * MEMORY_PAGE,
			  (off_t)pages[i].address) != (ssize_t)(run * MEMORY_PAGE))
			failed |= ~0ULL >> (64 - run) << i;
	}
	count_batch(b);
	return failed;
}

bool memory_area_send_listed_pages(struct memory_sender_area *a, pid_t pid, int memory,
				   const struct memory_area_page_ref *pages, size_t n)
{
	struct batch *b = batches;
	bool readable = true;

	for (size_t done = 0; done < n && !memory_sender_get_error(nullptr); done += b->n) {
		for (b->n = 0; b->n < MEMORY_BATCH && done + b->n < n; b->n++)
			b->number[b->n] = pages[done + b->n].number;
		readable &= send_batch(b, a, read_scattered(b, pid, memory, pages + done), false);
	}
	return readable;
}

bool memory_area_target_has_page(const struct memory_sender_area *a, uint32_t number, const void *contents)
{
	return number < a->pages && page_hash(&out.key, contents) == a->hash[number];
}

/* ---- verification ---- */

void memory_area_verify_on_target(struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	struct batch *b = batches;
	page_hash_t hash[MEMORY_BATCH];

	for (; first < end && !memory_sender_get_error(nullptr); first += b->n) {
		for (b->n = 0; b->n < MEMORY_BATCH && first + b->n < end; b->n++)
			b->number[b->n] = first + b->n;
		if (read_batch(b, a))
			memory_sender_set_error(-EIO, "cannot read the application's memory to verify it");
		for (uint32_t i = 0; i < b->n; i++)
			hash[i] = page_hash(&out.key, b->page[i]);
		put_frame(MEMORY_VERIFY, a, first, b->n, b->n * sizeof(*hash));
		put(hash, b->n * sizeof(*hash));
	}
}

void memory_area_verify_zero_on_target(struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	for (; first < end; first += MEMORY_RUN)
		put_frame(MEMORY_VERIFY_ZERO, a, first, end - first < MEMORY_RUN ? end - first : MEMORY_RUN,
			  0);
}
