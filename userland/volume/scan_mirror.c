// SPDX-License-Identifier: GPL-2.0
/* Finds the blocks that differ, saves both versions, and only then lets DRBD mark them for a repair. See scan.h. */
#include <sys/param.h>

#include "scan.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/vector.h"

#define RECHECKS 5 /* a block can alternate between two contents */
#define PAUSE_US 100000

struct suspect {
	uint64_t block, digest[VOLUME_SIDES];
	bool is_expendable; /* the mirror's version is saved, or was unreadable */
};

static VECTOR(struct suspect) suspects; /* in ascending order */
static VECTOR(uint64_t) pending;	/* the blocks of the saved entries from `settled` on */
static uint64_t digests[VOLUME_SIDES][SCAN_BATCH];

static void request(enum scan_op op, uint64_t block, size_t count)
{
	scan_send(&(struct scan_request){op, (uint32_t)count, block}, sizeof(struct scan_request));
}

static bool is_readable(const struct suspect *s)
{
	return s->digest[SIDE_OWNER] != UNREADABLE && s->digest[SIDE_MIRROR] != UNREADABLE;
}

static bool differs(const struct suspect *s)
{
	return is_readable(s) && s->digest[SIDE_OWNER] != s->digest[SIDE_MIRROR];
}

/* ---- comparing ---- */

static void read_both(uint64_t first, uint32_t count)
{
	request(SCAN_DIGESTS, first, count);
	scan_read(first, count, digests[SIDE_MIRROR]);
	scan_receive(digests[SIDE_OWNER], count * sizeof(**digests));
}

static void find_suspects(const struct volume_order *o)
{
	const uint64_t end = MIN(o->position + VOLUME_VERIFY_CHUNK_BYTES, o->bytes) / FS_BLOCK;
	const int64_t batch_ns = 1000000000LL * (SCAN_BATCH * FS_BLOCK >> 10) / RATE_LIMITED_KIB;

	for (uint64_t first = o->position / FS_BLOCK; first < end; first += SCAN_BATCH) {
		const uint32_t count = (uint32_t)MIN(end - first, SCAN_BATCH);
		int64_t rest_ns = batch_ns + monotonic_ns();

		read_both(first, count);
		for (uint32_t i = 0; i < count; i++) {
			const struct suspect s = {first + i,
						  {digests[SIDE_OWNER][i], digests[SIDE_MIRROR][i]}};

			if (differs(&s) || !is_readable(&s))
				vector_push(suspects, s);
		}
		rest_ns -= monotonic_ns();
		if (o->limits_rate && rest_ns > 0)
			usleep((useconds_t)(rest_ns / 1000));
	}
}

/* Returns the length of the batch that begins at `s`. An unreadable block is not read again, because that takes long. */
static uint32_t batch_from(const struct suspect *s)
{
	const struct suspect *last = s;

	while (last + 1 < vector_end(suspects) && is_readable(last + 1) &&
	       last[1].block - s->block < SCAN_BATCH)
		last++;
	return (uint32_t)(last->block - s->block + 1);
}

/* A write reaches the two copies at different times, so only a block that stays unchanged really differs. */
static void drop_written(void)
{
	uint64_t first = 0, end = 0;
	size_t kept = 0;

	request(SCAN_SETTLE, 0, 0);
	scan_receive(&(char){0}, 1);
	vector_each(s, suspects) {
		if (is_readable(s) && s->block >= end) {
			first = s->block;
			end = first + batch_from(s);
			read_both(first, (uint32_t)(end - first));
		}
		if (!is_readable(s) || (s->digest[SIDE_OWNER] == digests[SIDE_OWNER][s->block - first] &&
					s->digest[SIDE_MIRROR] == digests[SIDE_MIRROR][s->block - first]))
			suspects.at[kept++] = *s;
	}
	suspects.n = kept;
}

static uint32_t count_differing(void)
{
	uint32_t n = 0;

	vector_each(s, suspects)
		n += differs(s);
	return n;
}

/* ---- saving ---- */

/* Returns the digest. */
static uint64_t read_owner(uint64_t block, uint8_t content[FS_BLOCK])
{
	uint64_t digest;

	request(SCAN_CONTENT, block, 1);
	scan_receive(&digest, sizeof(digest));
	scan_receive(content, FS_BLOCK);
	return digest;
}

/* Returns false if the block has been written since the comparison. */
static bool fetch(const struct volume_order *o, const struct suspect *s, struct versions *out)
{
	uint64_t now[VOLUME_SIDES];

	out->block = s->block;
	memcpy(out->node, o->nodes, sizeof(out->node));
	now[SIDE_OWNER] = read_owner(s->block, out->content[SIDE_OWNER]);
	scan_read(s->block, 1, &now[SIDE_MIRROR]);
	memcpy(out->content[SIDE_MIRROR], scan_buffer, FS_BLOCK);
	return !memcmp(now, s->digest, sizeof(now));
}

static bool share_versions(const struct volume_order *o)
{
	struct versions entry;
	bool is_stored;

	request(SCAN_VERSIONS, 0, 0);
	is_stored = versions_exchange(o);
	while (versions_read(o, o->settled + (uint32_t)pending.n, &entry))
		vector_push(pending, entry.block);
	return is_stored;
}

/* An interrupted scan may have saved the block already. */
static bool is_saved(const struct volume_order *o, const struct versions *entry)
{
	struct versions stored;

	for (uint32_t i = 0; i < pending.n; i++)
		if (pending.at[i] == entry->block && versions_read(o, o->settled + i, &stored) &&
		    !memcmp(&stored, entry, sizeof(stored)))
			return true;
	return false;
}

static bool save_differing(const struct volume_order *o)
{
	struct versions entry;

	if (count_differing() > VERSIONS_MAX)
		return false;
	vector_each(s, suspects) {
		s->is_expendable = differs(s) && fetch(o, s, &entry);
		if (s->is_expendable && !is_saved(o, &entry) && !versions_append(o, &entry))
			return false;
	}
	return share_versions(o);
}

/* ---- repairing ---- */

/*
 * A disk replaces a bad sector when the sector is written. The application may write that block at the same time, so the
 * write is repeated if the owner's content has changed. DRBD then compares the block too.
 */
static void rewrite_unreadable(const struct volume_order *o, struct suspect *s)
{
	_close_ int disk =
		open(volume_run_file(o->number, "data").path, O_WRONLY | O_DIRECT | O_DSYNC | O_CLOEXEC);
	uint64_t written = UNREADABLE;

	scan_read(s->block, 1, &s->digest[SIDE_MIRROR]);
	if (is_readable(s))
		return;
	fprintf(stderr, "volume %s: rewriting the unreadable block %llu\n", o->name,
		(unsigned long long)s->block);
	for (int i = 0; i < RECHECKS; i++, written = s->digest[SIDE_OWNER]) {
		s->digest[SIDE_OWNER] = read_owner(s->block, *scan_buffer);
		scan_require_link(o);
		if (s->digest[SIDE_OWNER] == written || s->digest[SIDE_OWNER] == UNREADABLE ||
		    pwrite(disk, scan_buffer, FS_BLOCK, (off_t)(s->block * FS_BLOCK)) != FS_BLOCK)
			break;
	}
	scan_read(s->block, 1, &s->digest[SIDE_MIRROR]);
	s->is_expendable = is_readable(s);
}

static int mark_suspects(const struct volume_order *o)
{
	vector_each(s, suspects) {
		const uint64_t first = s->block;

		if (!s->is_expendable)
			continue;
		while (s + 1 < vector_end(suspects) && s[1].is_expendable && s[1].block == s->block + 1)
			s++;
		if (drbd_compare(o, first * FS_BLOCK, (s->block + 1) * FS_BLOCK))
			return -1;
		do
			usleep(PAUSE_US);
		while (scan_require_link(o).compares);
	}
	return 0;
}

static int repair(const struct volume_order *o)
{
	vector_each(s, suspects)
		if (s->digest[SIDE_MIRROR] == UNREADABLE && s->digest[SIDE_OWNER] != UNREADABLE)
			rewrite_unreadable(o, s);
	return mark_suspects(o);
}

/* ---- the result ---- */

static int print_result(const struct volume_order *o, uint32_t unsaved)
{
	uint32_t unreadable[VOLUME_SIDES] = {0};
	char files[VOLUME_FILES_SIZE] = "";

	vector_each(s, suspects) {
		for (int side = 0; side < VOLUME_SIDES; side++)
			unreadable[side] += s->digest[side] == UNREADABLE;
		if (pending.n < VERSIONS_MAX && (unsaved || !is_readable(s)))
			vector_push(pending, s->block);
	}
	if (pending.n && (suspects.n || versions_count(o) != o->saved)) {
		request(SCAN_NAMES, 0, pending.n);
		scan_send(pending.at, pending.n * sizeof(*pending.at));
		scan_receive(files, sizeof(files));
	}
	printf("%u %u %u %u %.*s\n", versions_count(o), unsaved, unreadable[SIDE_OWNER],
	       unreadable[SIDE_MIRROR], VOLUME_FILES_SIZE - 1, files);
	return 0;
}

int scan_compare(const struct volume_order *o)
{
	bool can_save;

	scan_begin(o);
	can_save = share_versions(o) && versions_count(o) >= o->saved;
	find_suspects(o);
	for (int i = 0; i < RECHECKS && suspects.n; i++, usleep(PAUSE_US))
		drop_written();
	if (o->only_compares || (count_differing() && !(can_save && save_differing(o))))
		return print_result(o, count_differing());
	return repair(o) ?: print_result(o, 0);
}
