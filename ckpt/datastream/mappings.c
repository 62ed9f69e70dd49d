// SPDX-License-Identifier: GPL-2.0
/*
 * Handles the files that any process on the node can write through a shared mapping, which needs no system call.
 *
 * On a disk, the tracer reports each page of such a file that becomes dirty. Further writes to a dirty page go
 * unseen, so the file is written back before the reported pages are read. Elsewhere, each pass compares the file.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <string.h>

#include "ckpt/datastream/sender.h"
#include "ckpt/memory/source/protect.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/bpf/inspect/file_writes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"

#define PRUNE_SLACK 1024

/* A file_key() that has had a shared mapping at some time during the migration. */
struct mapping {
	struct hash_multimap_link link;
	enum mapping_access access;
};

/* ---- finding the mappings ---- */

void mapped_files_record_access_mode(struct data_stream_sender *s, uint64_t inode, enum mapping_access access)
{
	struct hash_multimap_link *l = hash_multimap_find_next(&s->mappings, inode, nullptr);
	struct mapping *m = l ? link_owner(l, struct mapping, link) : must(calloc(1, sizeof(*m)));

	if (!l)
		hash_multimap_add(&s->mappings, &m->link, inode);
	m->access = access > m->access ? access : m->access;
}

void mapped_files_assume_all_writable(struct data_stream_sender *s)
{
	index_for_all(m, &s->mappings)
		mapped_files_record_access_mode(s, m->key, MAPPING_WRITES);
}

static bool may_become_writable(pid_t pid, const struct procfs_map *map)
{
	char path[96];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/map_files/%" PRIx64 "-%" PRIx64, pid, map->start, map->end);
	return lstat(path, &st) < 0 || st.st_mode & S_IWUSR;
}

/*
 * The inode of a mapping is not that of the tree in an image's writable layer, and before Linux 6.8 in any overlay.
 * Other paths are not looked up, because an unreachable file server would block that.
 */
static void note_by_path(struct data_sender_dir_state *d, const char *mapped, enum mapping_access access)
{
	char stored[PATH_MAX];
	const char *path = image_node_path(mapped, stored);
	struct stat st;

	if ((path == stored || (d->fs_type == OVERLAYFS_SUPER_MAGIC && data_dirs_overlap(path, d->name))) &&
	    lstat(path, &st) == 0)
		mapped_files_record_access_mode(d->sender, file_key(d->device, st.st_ino), access);
}

/* The tracer does not see the mprotect() calls of other programs. */
static void note_mapping(struct data_stream_sender *s, pid_t pid, const struct procfs_map *map, bool is_own)
{
	const bool writes = procfs_map_writes_file(map);
	const enum mapping_access access = writes || !is_own ? MAPPING_WRITES : MAPPING_READS;

	if (map->perms[3] != 's' || (!writes && !may_become_writable(pid, map)))
		return;
	mapped_files_record_access_mode(s, file_key(map->device, map->inode), access);
	for_each_dir(d, s)
		note_by_path(d, map->path, access);
}

/* Linux 6.11 can list the shared mappings alone, which are few. */
static void find_mappings_of(struct data_stream_sender *s, pid_t pid, bool is_own)
{
	_close_ int fd = proc_maps_open(pid);
	struct shared_mappings_iterator shared = {fd};
	_procfs_ struct procfs maps = {0};
	struct procfs_map map;

	while (shared_mappings_next(&shared))
		note_mapping(s, pid, &shared.map, is_own);
	if (errno != ENOENT)
		maps = procfs_open(pid, "maps");
	while (procfs_next_map(&maps, &map))
		note_mapping(s, pid, &map, is_own);
}

/* A process that starts during the search is in the application if its parent is. */
static bool is_own_process(const pid_t *own, pid_t pid)
{
	const pid_t parent = procfs_stat(pid).parent;

	while (own && *own && *own != pid && *own != parent)
		own++;
	return own && *own;
}

void mapped_files_find_unreported_mappings(struct data_stream_sender *s, bool of_others)
{
	_free_ pid_t *own = s->source.pids();

	for (const pid_t *p = own; p && *p; p++)
		find_mappings_of(s, *p, true);
	if (!of_others || !own)
		return;
	proc_each_process(e)
		if (!is_own_process(own, e.number))
			find_mappings_of(s, e.number, false);
}

static bool is_in_a_tree(const struct data_stream_sender *s, uint64_t inode)
{
	for_each_dir(d, s)
		if (hash_multimap_find_next(&d->tree.by_inode, inode, nullptr))
			return true;
	return false;
}

/* A file can enter a tree later, so the search adds those again that are still mapped. */
void mapped_files_prune(struct data_stream_sender *s)
{
	if (!s->source.one_way || s->mappings.n < 2 * s->mappings_kept + PRUNE_SLACK)
		return;
	for (size_t i = 0; i < s->mappings.size; i++)
		for (struct hash_multimap_link *l = s->mappings.slots[i], *next; l; l = next) {
			struct mapping *m = link_owner(l, struct mapping, link);

			next = l->next;
			if (m->access == MAPPING_UNTRACKED || is_in_a_tree(s, l->key))
				continue;
			if (s->tracer)
				file_writes_ignore_dirty_pages(s->tracer, l->key);
			hash_multimap_remove(&s->mappings, l);
			free(m);
		}
	mapped_files_find_unreported_mappings(s, true);
	s->mappings_kept = s->mappings.n;
}

void mapped_files_free_index(struct data_stream_sender *s)
{
	for (size_t i = 0; i < s->mappings.size; i++)
		for (struct hash_multimap_link *l = s->mappings.slots[i], *next; l; l = next) {
			next = l->next;
			free(link_owner(l, struct mapping, link));
		}
	free(s->mappings.slots);
	free(s->still_dirty.write);
}

/* ---- comparing or tracking their files ---- */

static bool changes_unseen(const struct hash_multimap_link *mapping, const struct file_tree_inode *n)
{
	const enum mapping_access access = link_owner(mapping, struct mapping, link)->access;

	return n->type == S_IFREG &&
	       (access == MAPPING_UNTRACKED || (access == MAPPING_WRITES && !n->reports_dirty_pages));
}

void mapped_files_queue_untracked_for_compare(struct data_sender_dir_state *d)
{
	index_for_all(m, &d->sender->mappings)
		index_for_each(l, &d->tree.by_inode, m->key)
			if (changes_unseen(m, link_owner(l, struct file_tree_inode, by_inode)))
				file_tree_mark_whole_inode_changed(
					&d->tree, link_owner(l, struct file_tree_inode, by_inode));
}

uint64_t mapped_files_count_untracked_bytes(struct data_sender_dir_state *d)
{
	uint64_t bytes = 0;

	index_for_all(m, &d->sender->mappings)
		index_for_each(l, &d->tree.by_inode, m->key)
			if (changes_unseen(m, link_owner(l, struct file_tree_inode, by_inode)))
				bytes += link_owner(l, struct file_tree_inode, by_inode)->stored;
	return bytes;
}

void mapped_files_reset_dirty_tracking(struct data_stream_sender *s)
{
	for_each_dir(d, s)
		index_for_all(l, &d->tree.by_handle)
			link_owner(l, struct file_tree_inode, by_handle)->reports_dirty_pages = false;
}

/* Persistent memory is mapped without the page cache. */
static bool has_page_cache(int fd)
{
	struct statx sx;

	return statx(fd, "", AT_EMPTY_PATH, 0, &sx) == 0 && !(sx.stx_attributes & STATX_ATTR_DAX);
}

void mapped_files_start_dirty_tracking(struct data_sender_dir_state *d, struct file_tree_inode *n, int fd)
{
	struct data_stream_sender *s = d->sender;
	struct hash_multimap_link *m = hash_multimap_find_next(&s->mappings, n->by_inode.key, nullptr);

	if (!m || link_owner(m, struct mapping, link)->access != MAPPING_WRITES || n->reports_dirty_pages ||
	    d->untracked || s->pass != DATA_PASS_ROUND ||
	    data_dir_get_change_tracking_method(d->name, d->fs_type) != DATA_TRACKS_MAPPINGS)
		return;
	n->reports_dirty_pages = has_page_cache(fd) && file_writes_report_dirty_pages(s->tracer, m->key);
	n->pending.all |= n->reports_dirty_pages; /* for the writes so far */
}

void mapped_files_note_still_dirty(struct data_stream_sender *s, const struct file_tree_inode *n,
				   const struct byte_range *r)
{
	if (s->source.one_way && s->pass >= DATA_PASS_FROZEN && n->reports_dirty_pages)
		file_write_list_add(&s->still_dirty,
				    &(struct file_write){n->by_inode.key, r->from, r->to, FILE_WRITE_RANGE});
}

void mapped_files_queue_still_dirty(struct data_stream_sender *s)
{
	for (size_t i = 0; i < s->still_dirty.n; i++)
		file_changes_record_write(s, &s->still_dirty.write[i]);
	s->still_dirty.n = 0;
}

/* An error stays pending for the application's own descriptors. */
void mapped_files_write_back_dirty_pages(struct data_sender_dir_state *d, struct file_tree_inode *n, int fd,
					 bool may_be_much)
{
	const unsigned int flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
				   SYNC_FILE_RANGE_WAIT_AFTER;
	const uint64_t size = n->size, step = may_be_much ? WRITE_BACK_BYTES : size;

	if (d->sender->pass >= DATA_PASS_FROZEN)
		return;
	for (uint64_t at = 0; n->reports_dirty_pages && at < size; at += step) {
		if (sync_file_range(fd, (off_t)at, (off_t)step, flags) < 0)
			n->reports_dirty_pages = false;
		data_sender_poll_changes_and_report_progress(d->sender);
	}
}
