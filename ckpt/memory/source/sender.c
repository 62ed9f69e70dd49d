// SPDX-License-Identifier: GPL-2.0
/* Reads the application's pages and writes the memory stream. See sender.h. */
#include "ckpt/memory/source/sender.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "ckpt/error.h"
#include "ckpt/images/compress.h"
#include "ckpt/images/images.h"
#include "userland/lib/util/cleanup.h"

#define IO_TIMEOUT_MS  60000
#define BUFFER_BYTES   (32 << 10)
#define DENSE_PAGES    448 /* from this many pages on, the target uses a huge page */
#define HEADROOM_SHARE 4   /* an area that grows gets a quarter more than it needs */
#define SAMPLES	       8

static struct {
	int stream, err;
	bool is_one_way;
	bool is_broken; /* the hashes or the marks may be wrong, so no further dump is possible */
	FILE *end_file;
	char error[CKPT_ERROR_MAX];
	const struct memory_sender_hooks *hooks;
	struct page_hash_key key;
	struct pack pack;
	unsigned int abilities;
	uint32_t areas, next_id, free_id[MEMORY_AREAS]; /* free_id has next_id - areas entries */
	uint64_t bytes;
	size_t buffered;
	char buffer[BUFFER_BYTES];
	uint64_t expected, read; /* bytes in the current round */
} out;

static struct {
	uint32_t n, number[MEMORY_BATCH];
	_Alignas(MEMORY_PAGE) char page[MEMORY_BATCH][MEMORY_PAGE];
} batch;

void memory_sender_set_error(int err, const char *format, ...)
{
	va_list args;

	out.is_broken |= !out.is_one_way ||
			 (err != -EAGAIN && err != -ECANCELED && err != -ENOSPC && err != -ENOENT);
	if (out.err)
		return;
	out.err = err;
	va_start(args, format);
	vsnprintf(out.error, sizeof(out.error), format, args);
	va_end(args);
}

int memory_sender_get_error(const char **text)
{
	if (text)
		*text = out.error;
	return out.err;
}

bool memory_sender_recover(void)
{
	if (!out.is_broken)
		out.err = 0;
	return !out.err;
}

/* ---- the stream ---- */

/* Returns the events, or 0 after a failure. */
static short await(short events)
{
	struct pollfd p = {.fd = out.stream, .events = events};

	if (out.is_broken) /* nothing more is sent, so no reply would come */
		return 0;
	while (out.is_one_way && poll(&p, 1, MEMORY_IDLE_MS) <= 0)
		out.hooks->waits();
	if (!p.revents && TEMP_FAILURE_RETRY(poll(&p, 1, IO_TIMEOUT_MS)) <= 0)
		memory_sender_set_error(-ETIMEDOUT, "the target node stopped accepting the memory");
	return out.is_broken ? 0 : p.revents;
}

static void lost_target(void)
{
	memory_sender_set_error(
		-EPIPE, "the target node closed the memory stream; its CRIU may have run out of memory");
}

static void read_reply(void)
{
	struct memory_stream_reply reply = {0};

	for (size_t done = 0; done < sizeof(reply) && await(POLLIN);) {
		ssize_t n = recv(out.stream, (char *)&reply + done, sizeof(reply) - done, MSG_DONTWAIT);

		if (n > 0)
			done += (size_t)n;
		else if (n == 0 || errno != EAGAIN)
			lost_target();
	}
	out.abilities = reply.abilities;
	if (*reply.error)
		memory_sender_set_error(reply.abilities & MEMORY_NO_READER ? -ELIBACC : -EREMOTEIO,
					"on the target node, %.*s", (int)sizeof(reply.error), reply.error);
}

static void write_now(const char *data, size_t len)
{
	short events;

	while (len && (events = await(POLLOUT | POLLIN))) {
		ssize_t n;

		if (events & POLLIN) /* only an error arrives unasked */
			read_reply();
		n = send(out.stream, data, len, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno != EAGAIN)
			lost_target();
		data += n > 0 ? n : 0;
		len -= n > 0 ? (size_t)n : 0;
	}
}

static void flush(void)
{
	write_now(out.buffer, out.buffered);
	out.buffered = 0;
}

static void put(const void *data, size_t len)
{
	if (len > sizeof(out.buffer) - out.buffered)
		flush();
	if (len > sizeof(out.buffer)) {
		write_now(data, len);
		return;
	}
	memcpy(out.buffer + out.buffered, data, len);
	out.buffered += len;
}

static void put_frame(enum memory_frame_type type, const struct memory_sender_area *a, uint32_t first,
		      uint32_t count, size_t len)
{
	const struct memory_stream_frame_header frame = {type, a ? a->id : 0, first, count, (uint32_t)len};

	put(&frame, sizeof(frame));
}

void memory_sender_begin_stream(int stream, const struct memory_sender_hooks *hooks)
{
	out.stream = stream;
	out.hooks = hooks;
	if (pack_new(&out.pack) < 0 ||
	    getrandom(out.key.word, sizeof(out.key.word), 0) != (ssize_t)sizeof(out.key.word))
		memory_sender_set_error(-ENOMEM, "cannot start the memory tracker: %s", strerror(errno));
	page_hash_key_precompute_zero_page_hash(&out.key);
	put_frame(MEMORY_KEY, NULL, 0, 0, sizeof(out.key));
	put(&out.key, sizeof(out.key));
}

void memory_sender_set_one_way(unsigned int abilities)
{
	out.is_one_way = true;
	out.abilities = abilities;
}

bool memory_sender_is_one_way(void)
{
	return out.is_one_way;
}

static void cannot_write_end(void)
{
	memory_sender_set_error(-ENOSPC, "cannot write to the image directory: %s", strerror(errno));
}

void memory_sender_open_end_file(const char *images)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CKPT_MEMORY_END, images);
	out.end_file = fopen(path, "wxe");
	if (!out.end_file)
		cannot_write_end();
}

static void put_at_end(const void *data, size_t len)
{
	if (!out.is_one_way)
		put(data, len);
	else if (out.end_file && fwrite(data, len, 1, out.end_file) != 1)
		cannot_write_end();
}

bool memory_sender_target_has_feature(enum memory_ability ability)
{
	return out.abilities & ability;
}

void memory_sender_begin_round(uint64_t expected)
{
	out.expected = expected;
	out.read = 0;
}

void memory_sender_send_control_frame(enum memory_frame_type type)
{
	const struct memory_stream_frame_header frame = {type};

	put_at_end(&frame, sizeof(frame));
	flush();
	if (out.end_file && fclose(take_ptr(out.end_file)) != 0)
		cannot_write_end();
	if (type != MEMORY_URGENT && !out.is_one_way)
		read_reply();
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
	return mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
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
		return NULL;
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
	struct memory_sender_area *a = memory_sender_target_has_feature(MEMORY_RESHAPES)
					       ? area_new_at(from->file, start, end)
					       : NULL;
	uint32_t to;

	if (!a)
		return NULL;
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
	if (!memory_sender_target_has_feature(MEMORY_RESHAPES) ||
	    !extend_state(a, memory_round_up_to_huge_page(size + headroom) / MEMORY_PAGE))
		return false;
	put_frame(MEMORY_GROW, a, 0, a->pages, 0);
	return true;
}

struct memory_sender_area *memory_area_new_shared(int file,
						  const struct memory_stream_shm_description *segment)
{
	struct memory_sender_area *a = area_new(file, (segment->size + MEMORY_PAGE - 1) / MEMORY_PAGE);

	if (!a)
		return NULL;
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

	put_at_end(&frame, sizeof(frame));
	put_at_end(link, sizeof(*link));
}

void memory_area_mark_dirty(struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end && i < a->pages; i++)
		set_bit(a->dirty, i, true);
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

/*
 * Reads consecutive pages into the batch, from position `at`. Returns how many it could read. process_vm_readv()
 * would be faster, but it pins the pages, which duplicates those that a fork() has shared.
 */
static uint32_t read_run(const struct memory_sender_area *a, uint32_t at, uint32_t count)
{
	const uint64_t offset = a->base + batch.number[at] * MEMORY_PAGE, len = count * MEMORY_PAGE;
	char *to = (char *)batch.page + at * MEMORY_PAGE;
	const ssize_t n = pread(a->file, to, len, (off_t)offset);

	if (n < 0 || !a->is_shared)
		return n < 0 ? 0 : (uint32_t)((size_t)n / MEMORY_PAGE);
	memset(to + n, 0, len - (size_t)n); /* after the end of the file */
	return count;
}

static void count_batch(void)
{
	out.read += batch.n * MEMORY_PAGE;
	out.hooks->progress(out.read, out.read > out.expected ? out.read : out.expected);
}

/* Returns a mask of the pages in the batch that could not be read. */
static uint64_t read_batch(const struct memory_sender_area *a)
{
	uint64_t failed = 0;

	for (uint32_t i = 0, run, got; i < batch.n; i += got) {
		for (run = 1; i + run < batch.n && batch.number[i + run] == batch.number[i] + run; run++)
			;
		got = read_run(a, i, run);
		if (got < run)
			failed |= 1ULL << (i + got++);
	}
	count_batch();
	return failed;
}

unsigned int memory_area_count_sample_pages_matching_at(const struct memory_sender_area *a, uint32_t first,
							uint32_t count, uint64_t address)
{
	unsigned int found = 0;

	for (uint64_t part = 0; part < SAMPLES; part++) {
		const uint32_t end = first + (uint32_t)(count * (part + 1) / SAMPLES);
		const uint32_t i = next_bit(a->sent, first + (uint32_t)(count * part / SAMPLES), end);

		found += i < end && a->hash[i] &&
			 pread(a->file, batch.page[0], MEMORY_PAGE,
			       (off_t)(address + (i - first) * MEMORY_PAGE)) == MEMORY_PAGE &&
			 page_hash(&out.key, batch.page[0]) == a->hash[i];
	}
	return found;
}

/* ---- sending pages ---- */

static void put_pages(const struct memory_sender_area *a, uint32_t count)
{
	const size_t head = count * sizeof(*batch.number), size = count * MEMORY_PAGE;
	const size_t packed = pack_block(&out.pack, (char *)batch.page, size);

	put_frame(MEMORY_PAGES, a, 0, count, head + (packed ?: size));
	put(batch.number, head);
	put(packed ? out.pack.buf : (char *)batch.page, packed ?: size);
	pack_sent(&out.pack, size);
	out.bytes += size;
}

/* The hashes are computed from the copy that is sent, so they are right even if the application writes. */
static bool send_batch(struct memory_sender_area *a, uint64_t failed, bool keep)
{
	uint32_t changed = 0;

	for (uint32_t i = 0; i < batch.n; i++) {
		const uint32_t number = batch.number[i];
		page_hash_t hash;

		if (failed >> i & 1)
			continue;
		set_bit(a->dirty, number, keep);
		hash = page_hash(&out.key, batch.page[i]);
		if (hash == a->hash[number] && (!a->keeps_zeros || bit(a->sent, number)))
			continue;
		a->hash[number] = hash;
		set_bit(a->sent, number, true);
		if (changed != i)
			memcpy(batch.page[changed], batch.page[i], MEMORY_PAGE);
		batch.number[changed++] = number;
	}
	if (changed)
		put_pages(a, changed);
	return !failed;
}

static void collapse_if_dense(struct memory_sender_area *a, uint32_t block)
{
	const uint32_t words = MEMORY_HUGE_PAGES / 64;
	int pages = 0;

	if (a->is_shared || bit(a->huge, block))
		return;
	for (uint32_t i = block * words; i < (block + 1) * words; i++)
		pages += __builtin_popcountll(a->dirty[i] | a->sent[i]);
	if (pages < DENSE_PAGES)
		return;
	set_bit(a->huge, block, true);
	put_frame(MEMORY_COLLAPSE, a, block * MEMORY_HUGE_PAGES, MEMORY_HUGE_PAGES, 0);
}

bool memory_area_send_dirty_pages(struct memory_sender_area *a, uint32_t first, uint32_t end, bool keep)
{
	uint32_t i = next_bit(a->dirty, first, end), block = UINT32_MAX;
	bool readable = true;

	while (i < end && !out.err && !out.hooks->interrupted(0)) {
		for (batch.n = 0; i < end && batch.n < MEMORY_BATCH; i = next_bit(a->dirty, i + 1, end)) {
			if (block != i / MEMORY_HUGE_PAGES)
				collapse_if_dense(a, block = i / MEMORY_HUGE_PAGES);
			batch.number[batch.n++] = i;
		}
		readable &= send_batch(a, read_batch(a), keep);
	}
	return readable;
}

static uint32_t run_length(const struct memory_area_page_ref *pages, uint32_t i)
{
	uint32_t n = 1;

	while (i + n < batch.n && pages[i + n].address == pages[i].address + n * MEMORY_PAGE &&
	       pages[i + n].is_exclusive == pages[i].is_exclusive)
		n++;
	return n;
}

/* This needs one call and one copy. It pins the pages, which costs nothing if no other process maps them. */
static bool read_exclusive(pid_t pid, const struct memory_area_page_ref *pages)
{
	struct iovec here[MEMORY_BATCH], there[MEMORY_BATCH];
	size_t n = 0, bytes = 0;

	for (uint32_t i = 0, run; i < batch.n; i += run) {
		run = run_length(pages, i);
		if (!pages[i].is_exclusive)
			continue;
		here[n] = (struct iovec){batch.page[i], run * MEMORY_PAGE};
		there[n++] = (struct iovec){(void *)pages[i].address, run * MEMORY_PAGE};
		bytes += run * MEMORY_PAGE;
	}
	return n && process_vm_readv(pid, here, n, there, n, 0) == (ssize_t)bytes;
}

/* Returns a mask as read_batch() does. */
static uint64_t read_scattered(pid_t pid, int memory, const struct memory_area_page_ref *pages)
{
	const bool has_exclusive = read_exclusive(pid, pages);
	uint64_t failed = 0;

	for (uint32_t i = 0, run; i < batch.n; i += run) {
		run = run_length(pages, i);
		if (has_exclusive && pages[i].is_exclusive)
			continue;
		if (pread(memory, (char *)batch.page + i * MEMORY_PAGE, run * MEMORY_PAGE,
			  (off_t)pages[i].address) != (ssize_t)(run * MEMORY_PAGE))
			failed |= ~0ULL >> (64 - run) << i;
	}
	count_batch();
	return failed;
}

bool memory_area_send_listed_pages(struct memory_sender_area *a, pid_t pid, int memory,
				   const struct memory_area_page_ref *pages, size_t n)
{
	bool readable = true;

	for (size_t done = 0; done < n && !out.err; done += batch.n) {
		for (batch.n = 0; batch.n < MEMORY_BATCH && done + batch.n < n; batch.n++)
			batch.number[batch.n] = pages[done + batch.n].number;
		readable &= send_batch(a, read_scattered(pid, memory, pages + done), false);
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
	page_hash_t hash[MEMORY_BATCH];

	for (; first < end && !out.err; first += batch.n) {
		for (batch.n = 0; batch.n < MEMORY_BATCH && first + batch.n < end; batch.n++)
			batch.number[batch.n] = first + batch.n;
		if (read_batch(a))
			memory_sender_set_error(-EIO, "cannot read the application's memory to verify it");
		for (uint32_t i = 0; i < batch.n; i++)
			hash[i] = page_hash(&out.key, batch.page[i]);
		put_frame(MEMORY_VERIFY, a, first, batch.n, batch.n * sizeof(*hash));
		put(hash, batch.n * sizeof(*hash));
	}
}

void memory_area_verify_zero_on_target(struct memory_sender_area *a, uint32_t first, uint32_t end)
{
	for (; first < end; first += MEMORY_RUN)
		put_frame(MEMORY_VERIFY_ZERO, a, first, end - first < MEMORY_RUN ? end - first : MEMORY_RUN,
			  0);
}
