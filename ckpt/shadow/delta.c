// SPDX-License-Identifier: GPL-2.0
#include "ckpt/shadow/delta.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/images/images.h"
#include "ckpt/memory/format/page_hash.h"
#include "userland/lib/util/cleanup.h"

/* ---- encoding ---- */

struct known_page {
	page_hash_t hash;
	uint64_t at;
};

struct known_pages {
	struct known_page *list;
	size_t n, room;
};

struct delta_encoder {
	struct page_hash_key key;
	struct known_pages previous, current; /* `previous` is sorted */
	uint64_t at;			      /* in the current stream */
	struct link_queue *frames;
	/* Either repeated or new bytes wait for their frame. */
	uint64_t repeated_from;
	uint32_t repeated, fresh;
	char fresh_bytes[LINK_PAYLOAD_MAX];
};

struct delta_encoder *delta_encoder_new(void)
{
	struct delta_encoder *e = must(calloc(1, sizeof(*e)));

	arc4random_buf(e->key.word, sizeof(e->key.word));
	return e;
}

void delta_encoder_free(struct delta_encoder *e)
{
	free(e->previous.list);
	free(e);
}

static int by_hash(const void *a, const void *b)
{
	const struct known_page *x = a, *y = b;

	return (x->hash > y->hash) - (x->hash < y->hash);
}

static int by_hash_and_position(const void *a, const void *b)
{
	const struct known_page *x = a, *y = b;

	return by_hash(a, b) ?: (x->at > y->at) - (x->at < y->at);
}

/* Of several equal pages, the one that continues the last repetition needs no frame of its own. */
static const struct known_page *find_page(const struct delta_encoder *e, page_hash_t hash)
{
	const struct known_page next = {hash, e->repeated_from + e->repeated};

	if (!e->previous.n)
		return nullptr;
	return bsearch(&next, e->previous.list, e->previous.n, sizeof(next), by_hash_and_position)
		       ?: bsearch(&next, e->previous.list, e->previous.n, sizeof(next), by_hash);
}

static void note_page(struct known_pages *pages, struct known_page page)
{
	if (pages->n == pages->room) {
		pages->room = 2 * pages->room + 1;
		pages->list = must(reallocarray(pages->list, pages->room, sizeof(page)));
	}
	pages->list[pages->n++] = page;
}

static void flush(struct delta_encoder *e)
{
	const struct link_header repeat = {LINK_REPEAT, CHANNEL_IMAGES, sizeof(e->repeated),
					   e->repeated_from};
	const struct link_header ending = {LINK_ENDING, CHANNEL_IMAGES, e->fresh};

	if (e->repeated)
		link_queue_push(e->frames, link_frame_new(repeat, &e->repeated));
	if (e->fresh)
		link_queue_push(e->frames, link_frame_new(ending, e->fresh_bytes));
	e->repeated_from += e->repeated;
	e->repeated = e->fresh = 0;
}

static void add_fresh(struct delta_encoder *e, const char *data, uint32_t len)
{
	if (e->repeated || e->fresh + len > LINK_PAYLOAD_MAX)
		flush(e);
	memcpy(e->fresh_bytes + e->fresh, data, len);
	e->fresh += len;
	e->repeated_from += len; /* changed bytes usually replace as many old ones */
	e->at += len;
}

static void add_page(struct delta_encoder *e, const char *page)
{
	const page_hash_t hash = page_hash(&e->key, page);
	const struct known_page *known = find_page(e, hash);

	note_page(&e->current, (struct known_page){hash, e->at});
	if (!known) {
		add_fresh(e, page, MEMORY_PAGE);
		return;
	}
	if (e->fresh || e->repeated == LINK_PAYLOAD_MAX || known->at != e->repeated_from + e->repeated) {
		flush(e);
		e->repeated_from = known->at;
	}
	e->repeated += MEMORY_PAGE;
	e->at += MEMORY_PAGE;
}

static void add_piece(void *encoder, const char *data, size_t len)
{
	for (; len >= MEMORY_PAGE; data += MEMORY_PAGE, len -= MEMORY_PAGE)
		add_page(encoder, data);
	if (len)
		add_fresh(encoder, data, (uint32_t)len);
}

int delta_encode(struct delta_encoder *e, const char *dir, struct link_queue *frames,
		 char error[CKPT_ERROR_MAX])
{
	int err;

	e->frames = frames;
	e->at = e->repeated_from = 0;
	err = ckpt_encode_images(dir, add_piece, e, error);
	flush(e);
	free(e->previous.list);
	e->previous = e->current;
	e->current = (struct known_pages){0};
	if (e->previous.n)
		qsort(e->previous.list, e->previous.n, sizeof(*e->previous.list), by_hash_and_position);
	return err;
}

/* ---- decoding ---- */

static void append(struct delta_stream *s, const char *data, uint32_t len)
{
	for (uint32_t part; len; data += part, len -= part, s->bytes += part) {
		const size_t last = s->bytes / LINK_PAYLOAD_MAX;
		const uint32_t used = s->bytes % LINK_PAYLOAD_MAX;

		if (!used) {
			s->block = must(reallocarray(s->block, last + 1, sizeof(struct link_frame *)));
			s->block[last] =
				link_frame_new((struct link_header){.len = LINK_PAYLOAD_MAX}, nullptr);
		}
		part = MIN(len, LINK_PAYLOAD_MAX - used);
		memcpy(s->block[last]->payload + used, data, part);
		s->block[last]->head.len = used + part;
	}
}

int delta_decode(struct delta_stream *s, const struct delta_stream *previous, const struct link_frame *f)
{
	uint64_t at = f->head.value;
	uint32_t len;

	if (f->head.type == LINK_ENDING) {
		append(s, f->payload, f->head.len);
		return (int)f->head.len;
	}
	if (f->head.type != LINK_REPEAT || f->head.len != sizeof(len))
		return -EPROTO;
	memcpy(&len, f->payload, sizeof(len));
	if (len > LINK_PAYLOAD_MAX || at > previous->bytes || len > previous->bytes - at)
		return -EPROTO;
	for (uint32_t left = len, part; left; at += part, left -= part) {
		const uint32_t skipped = at % LINK_PAYLOAD_MAX;

		part = MIN(left, LINK_PAYLOAD_MAX - skipped);
		append(s, previous->block[at / LINK_PAYLOAD_MAX]->payload + skipped, part);
	}
	return (int)len;
}

void delta_stream_move(struct link_queue *to, struct delta_stream *s)
{
	for (size_t i = 0; i < howmany(s->bytes, LINK_PAYLOAD_MAX); i++)
		link_queue_push(to, s->block[i]);
	free(s->block);
	*s = (struct delta_stream){0};
}

void delta_stream_clear(struct delta_stream *s)
{
	struct link_queue blocks = {0};

	delta_stream_move(&blocks, s);
	link_queue_clear(&blocks);
}
