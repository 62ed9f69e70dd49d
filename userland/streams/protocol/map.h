/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An intrusive hash table: struct map_entry is embedded in the stored object. Duplicate keys are allowed.
 * This code does no I/O.
 */
#ifndef SSI_STREAMS_MAP_H
#define SSI_STREAMS_MAP_H

#include <stddef.h>
#include <stdint.h>

struct map_entry {
	struct map_entry *next;
	uint64_t key;
	void *of; /* the containing object */
};

struct map {
	struct map_entry **at;
	size_t size, n; /* size is a power of two, or 0 */
};

/* e->of must already be set. */
void map_add(struct map *m, struct map_entry *e, uint64_t key);
/* e must be in the map. */
void map_remove(struct map *m, struct map_entry *e);
/*
 * Return the first entry with a key, or the next entry with the same key as e. Return NULL if there is
 * none.
 */
struct map_entry *map_find(const struct map *m, uint64_t key);
struct map_entry *map_next(const struct map_entry *e);

#endif
