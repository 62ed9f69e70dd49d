// SPDX-License-Identifier: GPL-2.0
#include "ckpt/datastream/tree.h"

#include <errno.h>
#include <string.h>

#include "ckpt/datastream/format.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/grow.h"

#define PENDING_MAX (4 << 20) /* bytes of one node's list */

/* ---- hash table ---- */

static struct hash_multimap_link **slot_of(const struct hash_multimap *x, uint64_t key)
{
	return &x->slots[(key * 0x9e3779b97f4a7c15) >> 32 & (x->size - 1)];
}

static void index_insert(struct hash_multimap *x, struct hash_multimap_link *l)
{
	l->next = *slot_of(x, l->key);
	*slot_of(x, l->key) = l;
}

static void index_grow(struct hash_multimap *x)
{
	const struct hash_multimap old = *x;

	x->size = old.size ? 2 * old.size : 64;
	x->slots = must(calloc(x->size, sizeof(*x->slots)));
	for (size_t i = 0; i < old.size; i++)
		for (struct hash_multimap_link *l = old.slots[i], *next; l; l = next) {
			next = l->next;
			index_insert(x, l);
		}
	free(old.slots);
}

void hash_multimap_add(struct hash_multimap *x, struct hash_multimap_link *l, uint64_t key)
{
	if (x->n++ == x->size)
		index_grow(x);
	l->key = key;
	index_insert(x, l);
}

void hash_multimap_remove(struct hash_multimap *x, struct hash_multimap_link *l)
{
	struct hash_multimap_link **at = slot_of(x, l->key);

	while (*at != l)
		at = &(*at)->next;
	*at = l->next;
	x->n--;
}

struct hash_multimap_link *hash_multimap_find_next(const struct hash_multimap *x, uint64_t key,
						   const struct hash_multimap_link *after)
{
	struct hash_multimap_link *l = after ? after->next : x->size ? *slot_of(x, key) : nullptr;

	while (l && l->key != key)
		l = l->next;
	return l;
}

/* ---- inodes and names ---- */

bool file_tree_inode_has_identity(const struct file_tree_inode *n, const struct file_identity *id)
{
	return n->by_handle.key == id->handle && n->by_inode.key == id->inode && n->stamp == id->stamp;
}

struct file_tree_inode *file_tree_find_inode(const struct file_tree_index *t, const struct file_identity *id)
{
	index_for_each(l, &t->by_handle, id->handle) {
		if (file_tree_inode_has_identity(link_owner(l, struct file_tree_inode, by_handle), id))
			return link_owner(l, struct file_tree_inode, by_handle);
	}
	return nullptr;
}

struct file_tree_inode *file_tree_add_inode(struct file_tree_index *t, const struct file_identity *id,
					    mode_t type)
{
	struct file_tree_inode *n = must(calloc(1, sizeof(*n)));

	n->stamp = id->stamp;
	n->type = type;
	hash_multimap_add(&t->by_handle, &n->by_handle, id->handle);
	hash_multimap_add(&t->by_inode, &n->by_inode, id->inode);
	return n;
}

static void dequeue(struct file_tree_index *t, struct file_tree_inode *n, enum queue q)
{
	if (n->queued[q])
		TAILQ_REMOVE(&t->queue[q], n, queue[q]);
	n->queued[q] = 0;
}

static void node_free(struct file_tree_index *t, struct file_tree_inode *n)
{
	for (enum queue q = 0; q < QUEUES; q++)
		dequeue(t, n, q);
	hash_multimap_remove(&t->by_handle, &n->by_handle);
	hash_multimap_remove(&t->by_inode, &n->by_inode);
	t->expected -= n->expected;
	free(n->pending.list);
	sent_sums_free(&n->sums);
	free(n);
}

static uint64_t name_key(const struct file_tree_inode *dir, const char *text)
{
	return fnv1a(FNV1A_START ^ (uintptr_t)dir, text);
}

struct file_tree_dentry *file_tree_find_dentry(const struct file_tree_index *t,
					       const struct file_tree_inode *dir, const char *text)
{
	const uint64_t key = name_key(dir, text);

	index_for_each(l, &t->names, key) {
		struct file_tree_dentry *name = link_owner(l, struct file_tree_dentry, link);

		if (name->dir == dir && strcmp(name->text, text) == 0)
			return name;
	}
	return nullptr;
}

struct file_tree_dentry *file_tree_add_dentry(struct file_tree_index *t, struct file_tree_inode *dir,
					      const char *text, struct file_tree_inode *n)
{
	struct file_tree_dentry *name = must(calloc(1, sizeof(*name) + strlen(text) + 1));

	name->dir = dir;
	name->node = n;
	strcpy(name->text, text);
	hash_multimap_add(&t->names, &name->link, name_key(dir, text));
	LIST_INSERT_HEAD(&dir->children, name, of_dir);
	LIST_INSERT_HEAD(&n->names, name, of_node);
	return name;
}

void file_tree_remove_dentry(struct file_tree_index *t, struct file_tree_dentry *name)
{
	hash_multimap_remove(&t->names, &name->link);
	LIST_REMOVE(name, of_dir);
	LIST_REMOVE(name, of_node);
	if (LIST_EMPTY(&name->node->names))
		node_free(t, name->node);
	free(name);
}

bool file_tree_is_dir_at_or_below(const struct file_tree_inode *dir, const struct file_tree_inode *ancestor)
{
	while (dir != ancestor && !LIST_EMPTY(&dir->names))
		dir = LIST_FIRST(&dir->names)->dir;
	return dir == ancestor;
}

int file_tree_build_dentry_path(const struct file_tree_index *t, const struct file_tree_dentry *name,
				char path[PATH_MAX])
{
	const struct file_tree_inode *top = t->root;
	char *at = path + PATH_MAX - 1;

	*at = '\0';
	for (; name; name = LIST_FIRST(&top->names)) {
		const size_t len = strlen(name->text);

		if (len + 2 > (size_t)(at - path))
			return -ENAMETOOLONG;
		at = memcpy(at - len, name->text, len);
		*--at = '/';
		top = name->dir;
	}
	*--at = top == t->root ? *RECORD_COPY : *RECORD_SPARE;
	memmove(path, at, (size_t)(path + PATH_MAX - at));
	return (int)(path + PATH_MAX - 1 - at);
}

void file_tree_init(struct file_tree_index *t, const struct file_identity *root)
{
	*t = (struct file_tree_index){.epoch = 2, .spare = must(calloc(1, sizeof(*t->spare)))};
	for (enum queue q = 0; q < QUEUES; q++)
		TAILQ_INIT(&t->queue[q]);
	t->root = file_tree_add_inode(t, root, S_IFDIR);
	file_tree_mark_whole_inode_changed(t, t->root);
}

void file_tree_free(struct file_tree_index *t)
{
	for (size_t i = 0; i < t->names.size; i++)
		while (t->names.slots[i]) {
			struct hash_multimap_link *l = t->names.slots[i];

			t->names.slots[i] = l->next;
			free(link_owner(l, struct file_tree_dentry, link));
		}
	for (size_t i = 0; i < t->by_handle.size; i++)
		while (t->by_handle.slots[i])
			node_free(t, link_owner(t->by_handle.slots[i], struct file_tree_inode, by_handle));
	free(t->names.slots);
	free(t->by_handle.slots);
	free(t->by_inode.slots);
	free(t->spare);
}

/* ---- queues ---- */

void file_tree_enqueue_inode(struct file_tree_index *t, struct file_tree_inode *n, enum queue q)
{
	if (n->queued[q] || n == t->spare)
		return;
	n->queued[q] = t->epoch;
	TAILQ_INSERT_TAIL(&t->queue[q], n, queue[q]);
}

void file_tree_enqueue_inode_at_front(struct file_tree_index *t, struct file_tree_inode *n, enum queue q)
{
	dequeue(t, n, q);
	n->queued[q] = t->epoch - 1;
	TAILQ_INSERT_HEAD(&t->queue[q], n, queue[q]);
}

struct file_tree_inode *file_tree_dequeue_inode(struct file_tree_index *t, enum queue q)
{
	struct file_tree_inode *n = TAILQ_FIRST(&t->queue[q]);

	if (!n || n->queued[q] == t->epoch)
		return nullptr;
	dequeue(t, n, q);
	return n;
}

/* ---- pending changes ---- */

static void pending_add(struct inode_pending_changes *p, const void *item, size_t len)
{
	p->list = grow(p->list, &p->size, p->len, len);
	memcpy((char *)p->list + p->len, item, len);
	p->len += len;
}

static int by_start(const void *a, const void *b)
{
	const struct byte_range *x = a, *y = b;

	return (x->from > y->from) - (x->from < y->from);
}

/* A range without an end is a truncation, which leaves nothing to send. */
static uint64_t range_bytes(const struct byte_range *r)
{
	return r->to == UINT64_MAX ? 0 : r->to - r->from;
}

/* Sorts the ranges, and joins those that are at most `gap` bytes apart. Returns their bytes. */
static uint64_t merge_ranges(struct inode_pending_changes *p, uint64_t gap)
{
	struct byte_range *r = p->list;
	uint64_t bytes = 0;
	size_t n = 0;

	if (p->len)
		qsort(r, p->len / sizeof(*r), sizeof(*r), by_start);
	for (size_t i = 0; i < p->len / sizeof(*r); i++) {
		if (!n || (r[i].from > r[n - 1].to && r[i].from - r[n - 1].to > gap))
			r[n++] = r[i];
		else if (r[i].to > r[n - 1].to)
			r[n - 1].to = r[i].to;
	}
	p->len = n * sizeof(*r);
	for (size_t i = 0; i < n; i++)
		bytes += range_bytes(&r[i]);
	return bytes;
}

void file_tree_set_expected_send_bytes(struct file_tree_index *t, struct file_tree_inode *file,
				       uint64_t bytes)
{
	t->expected += bytes - file->expected;
	file->expected = bytes;
}

/* Programs write the same ranges repeatedly, so a full list is merged before it grows. */
static void make_room(struct file_tree_index *t, struct file_tree_inode *file)
{
	struct inode_pending_changes *p = &file->pending;
	uint64_t bytes = merge_ranges(p, 0);

	for (uint64_t gap = 4096; p->len > PENDING_MAX / 2; gap *= 2)
		bytes = merge_ranges(p, gap);
	p->list = grow(p->list, &p->size, p->len, p->len);
	if (file->size) /* a new file is still expected in full */
		file_tree_set_expected_send_bytes(t, file, bytes);
}

void file_tree_mark_byte_range_changed(struct file_tree_index *t, struct file_tree_inode *file, uint64_t from,
				       uint64_t to)
{
	const struct byte_range range = {from, to};
	struct inode_pending_changes *p = &file->pending;

	file_tree_enqueue_inode(t, file, QUEUE_CONTENT);
	if (file->type != S_IFREG || from >= to)
		return;
	if (p->len && p->len == p->size)
		make_room(t, file);
	pending_add(p, &range, sizeof(range));
	file_tree_set_expected_send_bytes(t, file, file->expected + range_bytes(&range));
}

void file_tree_mark_whole_inode_changed(struct file_tree_index *t, struct file_tree_inode *n)
{
	n->pending.all = true;
	file_tree_enqueue_inode(t, n, QUEUE_CONTENT);
	if (n->type != S_IFDIR)
		return;
	n->pending.len = 0;
	file_tree_enqueue_inode(t, n, QUEUE_NAMES);
}

void file_tree_mark_dentry_changed(struct file_tree_index *t, struct file_tree_inode *dir, const char *text)
{
	if (dir->pending.all || dir->pending.len > PENDING_MAX) {
		file_tree_mark_whole_inode_changed(t, dir);
		return;
	}
	pending_add(&dir->pending, text, strlen(text) + 1);
	file_tree_enqueue_inode(t, dir, QUEUE_NAMES);
}

struct inode_pending_changes file_tree_take_pending_changes(struct file_tree_index *t,
							    struct file_tree_inode *n)
{
	struct inode_pending_changes p = n->pending;

	if (n->type == S_IFREG)
		merge_ranges(&p, 0);
	n->pending = (struct inode_pending_changes){0};
	file_tree_set_expected_send_bytes(t, n, 0);
	return p;
}
