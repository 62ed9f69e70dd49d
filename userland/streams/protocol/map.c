// SPDX-License-Identifier: GPL-2.0
/* A chained hash table that doubles in size when it is full. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/map.h"

#include <stdlib.h>

#define FIRST_SIZE 64

/* Mix the key, because keys may be sequential or differ only in their high bits. */
static struct map_entry **bucket_of(const struct map *m, uint64_t key)
{
	key *= 0x9e3779b97f4a7c15ULL;
	return &m->at[(key ^ key >> 32) & (m->size - 1)];
}

static void put(const struct map *m, struct map_entry *e)
{
	struct map_entry **p = bucket_of(m, e->key);

	e->next = *p;
	*p = e;
}

static void grow_table(struct map *m)
{
	struct map old = *m;

	m->size = old.size ? old.size * 2 : FIRST_SIZE;
	m->at = must(calloc(m->size, sizeof(struct map_entry *)));
	for (size_t i = 0; i < old.size; i++)
		for (struct map_entry *e = old.at[i], *next; e; e = next) {
			next = e->next;
			put(m, e);
		}
	free(old.at);
}

void map_add(struct map *m, struct map_entry *e, uint64_t key)
{
	if (m->n++ == m->size)
		grow_table(m);
	e->key = key;
	put(m, e);
}

void map_remove(struct map *m, struct map_entry *e)
{
	struct map_entry **p = bucket_of(m, e->key);

	while (*p != e)
		p = &(*p)->next;
	*p = e->next;
	m->n--;
}

struct map_entry *map_find(const struct map *m, uint64_t key)
{
	struct map_entry *e = m->size ? *bucket_of(m, key) : nullptr;

	while (e && e->key != key)
		e = e->next;
	return e;
}

struct map_entry *map_next(const struct map_entry *e)
{
	uint64_t key = e->key;
	struct map_entry *next = e->next;

	while (next && next->key != key)
		next = next->next;
	return next;
}
