// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/protocol/authors.h"

#include <endian.h>
#include <string.h>

/* The user has written the data between the previous entry's end and this one's. The list holds big-endian numbers. */
struct entry {
	uint64_t end;
	struct user user;
};

static struct entry swap_entry(struct entry e)
{
	return (struct entry){htobe64(e.end), {htobe32(e.user.uid), htobe32(e.user.gid)}};
}

static size_t count_entries(const struct bytes *list)
{
	return list->len / sizeof(struct entry);
}

static struct entry entry_at(const struct bytes *list, size_t i)
{
	struct entry e;

	memcpy(&e, list->data + i * sizeof(e), sizeof(e));
	return swap_entry(e);
}

/* Return the number of entries that end before the byte `at`. */
static size_t count_before(const struct bytes *list, uint64_t at)
{
	size_t low = 0, high = count_entries(list);

	while (low < high) {
		const size_t middle = (low + high) / 2;

		if (entry_at(list, middle).end <= at)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

void authors_change(struct bytes *list, struct user *newest, uint64_t at, struct user next)
{
	const struct entry e = swap_entry((struct entry){at, *newest});
	const size_t n = count_entries(list);

	if (memcmp(newest, &next, sizeof(next)) && (!n || entry_at(list, n - 1).end < at))
		bytes_add(list, &e, sizeof(e));
	*newest = next;
}

void authors_drop(struct bytes *list, uint64_t upto)
{
	if (list->len)
		bytes_drop(list, count_before(list, upto) * sizeof(struct entry));
}

struct user authors_find(const struct bytes *list, struct user newest, uint64_t at, size_t *len)
{
	const size_t i = count_before(list, at);
	struct entry e;

	if (i == count_entries(list))
		return newest;
	e = entry_at(list, i);
	if (e.end - at < *len)
		*len = (size_t)(e.end - at);
	return e.user;
}
