// SPDX-License-Identifier: GPL-2.0
#include "connstate_record.h"

#include <errno.h>

#define WORD  sizeof(uint32_t)
#define WORDS (sizeof(struct connstate_record) / WORD)

static_assert(sizeof(struct connstate_record) == 168,
	      "the record is part of the peer protocol and of checkpoints");

uint8_t *connstate_encode(const struct connstate_record *records, size_t n, size_t *len)
{
	static const struct connstate_record zeros;
	uint8_t *data = nullptr;
	size_t size = 0;

	*len = 0;
	for (size_t i = 0; i < n; i++) {
		const uint8_t *now = (const void *)&records[i];
		const uint8_t *before = (const void *)(i ? &records[i - 1] : &zeros);
		const size_t start = *len;
		uint64_t mask = 0;

		data = grow(data, &size, *len, sizeof(mask) + sizeof(*records));
		*len += sizeof(mask);
		for (size_t w = 0; w < WORDS; w++) {
			if (!memcmp(now + w * WORD, before + w * WORD, WORD))
				continue;
			mask |= 1ULL << w;
			memcpy(data + *len, now + w * WORD, WORD);
			*len += WORD;
		}
		memcpy(data + start, &mask, sizeof(mask));
	}
	return data;
}

static bool is_valid(const struct connstate_record *r)
{
	return r->kind < CONNSTATE_KINDS && r->sends < CONNTRACK_DIRECTIONS &&
	       (r->entry.family == DIP_INET || r->entry.family == DIP_INET6) &&
	       (r->entry.proto == IPPROTO_TCP || r->entry.proto == IPPROTO_UDP);
}

int connstate_decode(struct connstate_records *records, const uint8_t *data, size_t len)
{
	struct connstate_record r = {0};

	for (size_t at = 0; at < len;) {
		uint64_t mask;

		if (len - at < sizeof(mask))
			return -EBADMSG;
		memcpy(&mask, data + at, sizeof(mask));
		at += sizeof(mask);
		if (mask >> WORDS || len - at < (size_t)__builtin_popcountll(mask) * WORD)
			return -EBADMSG;
		for (; mask; mask &= mask - 1, at += WORD)
			memcpy((uint8_t *)&r + (size_t)__builtin_ctzll(mask) * WORD, data + at, WORD);
		if (!is_valid(&r))
			return -EBADMSG;
		vector_push(*records, r);
	}
	return 0;
}
