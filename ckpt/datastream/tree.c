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

static struct tree_index_link **slot_of(const struct tree_index *x, uint64_t key)
{
	return &x->slots[(key * 0x9e3779b97f4a7c15) >> 32 & (x->size - 1)];
}

static void index_insert(struct tree_index *x, struct tree_index_link *l)
{
	l->next = *slot_of(x, l->key);
	*slot_of(x, l->key) = l;
}

static void index_grow(struct tree_index *x)
{
	const struct tree_index old = *x;

	x->size = old.size ? 2 * old.size : 64;
	x->slots = must(calloc(x->size, sizeof(*x->slots)));
	for (size_t i = 0; i < old.size; i++)
		for (struct tree_index_link *l = old.slots[i], *next; l; l = next) {
			next = l->next;
			index_insert(x, l);
		}
	free(old.slots);
}

void tree_index_add(struct tree_index *x, struct tree_index_link *l, uint64_t key)
{
	if (x->n++ == x->size)
		index_grow(x);
	l->key = key;
	index_insert(x, l);
}

static void index_remove(struct tree_index *x, struct tree_index_link *l)
{
	struct tree_index_link **at = slot_of(x, l->key);

	while (*at != l)
		at = &(*at)->next;
	*at = l->next;
	x->n--;
}

struct tree_index_link *tree_index_find(const struct tree_index *x, uint64_t key,
					const struct tree_index_link *after)
{
	struct tree_index_link *l = after ? after->next : x->size ? *slot_of(x, key) : NULL;

	while (l && l->key != key)
		l = l->next;
	return l;
}

/* ---- inodes and names ---- */

bool tree_node_has_identity(const struct tree_node *n, const struct file_identity *id)
{
	return n->by_handle.key == id->handle && n->by_inode.key == id->inode && n->stamp == id->stamp;
}

struct tree_node *tree_find_node(const struct file_tree *t, const struct file_identity *id)
{
	index_for_each(l, &t->by_handle, id->handle) {
		if (tree_node_has_identity(link_owner(l, struct tree_node, by_handle), id))
			return link_owner(l, struct tree_node, by_handle);
	}
	return NULL;
}

struct tree_node *tree_add_node(struct file_tree *t, const struct file_identity *id, mode_t type)
{
	struct tree_node *n = must(calloc(1, sizeof(*n)));

	n->stamp = id->stamp;
	n->type = type;
	tree_index_add(&t->by_handle, &n->by_handle, id->handle);
	tree_index_add(&t->by_inode, &n->by_inode, id->inode);
	return n;
}

static void dequeue(struct file_tree *t, struct tree_node *n, enum queue q)
{
	if (n->queued[q])
		TAILQ_REMOVE(&t->queue[q], n, queue[q]);
	n->queued[q] = 0;
}

static void node_free(struct file_tree *t, struct tree_node *n)
{
	for (enum queue q = 0; q < QUEUES; q++)
		dequeue(t, n, q);
	index_remove(&t->by_handle, &n->by_handle);
	index_remove(&t->by_inode, &n->by_inode);
	t->expected -= n->expected;
	free(n->pending.list);
	free(n);
}

static uint64_t name_key(const struct tree_node *dir, const char *text)
{
	return fnv1a(FNV1A_START ^ (uintptr_t)dir, text);
}

struct tree_name *tree_find_name(const struct file_tree *t, const struct tree_node *dir, const char *text)
{
	const uint64_t key = name_key(dir, text);

	index_for_each(l, &t->names, key) {
		struct tree_name *name = link_owner(l, struct tree_name, link);

		if (name->dir == dir && strcmp(name->text, text) == 0)
			return name;
	}
	return NULL;
}

struct tree_name *tree_add_name(struct file_tree *t, struct tree_node *dir, const char *text,
				struct tree_node *n)
{
	struct tree_name *name = must(calloc(1, sizeof(*name) + strlen(text) + 1));

	name->dir = dir;
	name->node = n;
	strcpy(name->text, text);
	tree_index_add(&t->names, &name->link, name_key(dir, text));
	LIST_INSERT_HEAD(&dir->children, name, of_dir);
	LIST_INSERT_HEAD(&n->names, name, of_node);
	return name;
}

void tree_remove_name(struct file_tree *t, struct tree_name *name)
{
	index_remove(&t->names, &name->link);
	LIST_REMOVE(name, of_dir);
	LIST_REMOVE(name, of_node);
	if (LIST_EMPTY(&name->node->names))
		node_free(t, name->node);
	free(name);
}

bool tree_node_is_below(const struct tree_node *dir, const struct tree_node *ancestor)
{
	while (dir != ancestor && !LIST_EMPTY(&dir->names))
		dir = LIST_FIRST(&dir->names)->dir;
	return dir == ancestor;
}

int tree_node_path(const struct file_tree *t, const struct tree_name *name, char path[PATH_MAX])
{
	const struct tree_node *top = t->root;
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

void tree_init(struct file_tree *t, const struct file_identity *root)
{
	*t = (struct file_tree){.epoch = 2, .spare = must(calloc(1, sizeof(*t->spare)))};
	for (enum queue q = 0; q < QUEUES; q++)
		TAILQ_INIT(&t->queue[q]);
	t->root = tree_add_node(t, root, S_IFDIR);
	tree_mark_all_changed(t, t->root);
}

void tree_free(struct file_tree *t)
{
	for (size_t i = 0; i < t->names.size; i++)
		while (t->names.slots[i]) {
			struct tree_index_link *l = t->names.slots[i];

			t->names.slots[i] = l->next;
			free(link_owner(l, struct tree_name, link));
		}
	for (size_t i = 0; i < t->by_handle.size; i++)
		while (t->by_handle.slots[i])
			node_free(t, link_owner(t->by_handle.slots[i], struct tree_node, by_handle));
	free(t->names.slots);
	free(t->by_handle.slots);
	free(t->by_inode.slots);
	free(t->spare);
}

/* ---- queues ---- */

void tree_queue_node(struct file_tree *t, struct tree_node *n, enum queue q)
{
	if (n->queued[q] || n == t->spare)
		return;
	n->queued[q] = t->epoch;
	TAILQ_INSERT_TAIL(&t->queue[q], n, queue[q]);
}

void tree_queue_node_first(struct file_tree *t, struct tree_node *n, enum queue q)
{
	dequeue(t, n, q);
	n->queued[q] = t->epoch - 1;
	TAILQ_INSERT_HEAD(&t->queue[q], n, queue[q]);
}

struct tree_node *tree_next_node(struct file_tree *t, enum queue q)
{
	struct tree_node *n = TAILQ_FIRST(&t->queue[q]);

	if (!n || n->queued[q] == t->epoch)
		return NULL;
	dequeue(t, n, q);
	return n;
}

/* ---- pending changes ---- */

static void pending_add(struct pending_changes *p, const void *item, size_t len)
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
static uint64_t merge_ranges(struct pending_changes *p, uint64_t gap)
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

void tree_expect_bytes(struct file_tree *t, struct tree_node *file, uint64_t bytes)
{
	t->expected += bytes - file->expected;
	file->expected = bytes;
}

/* Programs write the same ranges repeatedly, so a full list is merged before it grows. */
static void make_room(struct file_tree *t, struct tree_node *file)
{
	struct pending_changes *p = &file->pending;
	uint64_t bytes = merge_ranges(p, 0);

	for (uint64_t gap = 4096; p->len > PENDING_MAX / 2; gap *= 2)
		bytes = merge_ranges(p, gap);
	p->list = grow(p->list, &p->size, p->len, p->len);
	if (file->size) /* a new file is still expected in full */
		tree_expect_bytes(t, file, bytes);
}

void tree_mark_range_changed(struct file_tree *t, struct tree_node *file, uint64_t from, uint64_t to)
{
	const struct byte_range range = {from, to};
	struct pending_changes *p = &file->pending;

	tree_queue_node(t, file, QUEUE_CONTENT);
	if (file->type != S_IFREG || from >= to)
		return;
	if (p->len && p->len == p->size)
		make_room(t, file);
	pending_add(p, &range, sizeof(range));
	tree_expect_bytes(t, file, file->expected + range_bytes(&range));
}

void tree_mark_all_changed(struct file_tree *t, struct tree_node *n)
{
	n->pending.all = true;
	tree_queue_node(t, n, QUEUE_CONTENT);
	if (n->type != S_IFDIR)
		return;
	n->pending.len = 0;
	tree_queue_node(t, n, QUEUE_NAMES);
}

void tree_mark_name_changed(struct file_tree *t, struct tree_node *dir, const char *text)
{
	if (dir->pending.all || dir->pending.len > PENDING_MAX) {
		tree_mark_all_changed(t, dir);
		return;
	}
	pending_add(&dir->pending, text, strlen(text) + 1);
	tree_queue_node(t, dir, QUEUE_NAMES);
}

struct pending_changes tree_take_queued_node(struct file_tree *t, struct tree_node *n)
{
	struct pending_changes p = n->pending;

	if (n->type == S_IFREG)
		merge_ranges(&p, 0);
	n->pending = (struct pending_changes){0};
	tree_expect_bytes(t, n, 0);
	return p;
}
