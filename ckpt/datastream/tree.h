/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The sender's index of one data directory: the inodes and names that the target's copy has, and the work that
 * each inode still needs. It takes about 300 bytes for each entry. Only names.c changes the structure, so
 * changes may be recorded at any point of a pass.
 */
#ifndef SSI_DATASTREAM_TREE_H
#define SSI_DATASTREAM_TREE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/stat.h>

/* ---- a hash table whose keys may repeat ---- */

struct tree_index_link {
	struct tree_index_link *next;
	uint64_t key;
};

struct tree_index {
	struct tree_index_link **slots;
	size_t size, n;
};

void tree_index_add(struct tree_index *x, struct tree_index_link *l, uint64_t key);
/* Returns the first link with `key` after `after`, which is NULL at first. */
struct tree_index_link *tree_index_find(const struct tree_index *x, uint64_t key,
					const struct tree_index_link *after);
#define index_for_each(l, x, key) for (struct tree_index_link *l = NULL; (l = tree_index_find(x, key, l));)
#define index_for_all(l, x)                                \
	for (size_t slot_ = 0; slot_ < (x)->size; slot_++) \
		for (struct tree_index_link *l = (x)->slots[slot_]; l; l = l->next)
#define link_owner(l, type, member) ((type *)((char *)(l) - offsetof(type, member)))

/* ---- inodes and names ---- */

struct file_identity {
	uint64_t handle; /* a hash of the file handle, by which fanotify names the inode */
	uint64_t inode;	 /* file_key(), by which the tracer of writes names it */
	uint64_t stamp;	 /* a hash of everything else that cannot change in its lifetime */
};

struct byte_range {
	uint64_t from, to;
};

/* The changes to a regular file, or to the entries of a directory. */
struct pending_changes {
	bool all;	  /* compare all of the file, or read the whole directory */
	void *list;	  /* struct byte_range[], or NUL-terminated names */
	size_t len, size; /* in bytes */
};

enum queue { QUEUE_NAMES, QUEUE_CONTENT, QUEUES }; /* the content includes the attributes */

struct tree_node {
	struct tree_index_link by_handle, by_inode;
	uint64_t stamp;
	LIST_HEAD(, tree_name) names, children;
	TAILQ_ENTRY(tree_node) queue[QUEUES];
	uint32_t queued[QUEUES]; /* the tree's `epoch` when it was queued, or 0 */
	mode_t type;
	bool modified;		  /* fanotify has reported a write since the whole file was last read */
	bool reports_dirty_pages; /* see mappings.c */
	uint32_t truncation;	  /* the last one that the file was suspected of; see struct file_write */
	uint8_t age_s;		  /* of `ctime_ns` when the pass that read it began */
	int64_t ctime_ns;
	uint64_t size;	   /* of the target's copy */
	uint64_t stored;   /* `size` without the holes, which a comparison skips */
	uint64_t expected; /* the bytes that the pending changes will probably take */
	struct pending_changes pending;
};

struct tree_name {
	struct tree_index_link link;
	struct tree_node *dir, *node;
	LIST_ENTRY(tree_name) of_dir, of_node;
	uint32_t seen; /* the last reading of the directory that found it */
	char text[];
};

struct file_tree {
	struct tree_node *root, *spare; /* RECORD_COPY and RECORD_SPARE, which have no names */
	struct tree_index by_handle, by_inode, names;
	TAILQ_HEAD(, tree_node) queue[QUEUES];
	uint32_t epoch;
	uint64_t expected; /* the sum over all nodes */
	uint64_t changed;  /* see struct data_stats */
};

void tree_init(struct file_tree *t, const struct file_identity *root);
void tree_free(struct file_tree *t);

bool tree_node_has_identity(const struct tree_node *n, const struct file_identity *id);
struct tree_node *tree_find_node(const struct file_tree *t, const struct file_identity *id);
struct tree_node *tree_add_node(struct file_tree *t, const struct file_identity *id, mode_t type);
struct tree_name *tree_find_name(const struct file_tree *t, const struct tree_node *dir, const char *text);
struct tree_name *tree_add_name(struct file_tree *t, struct tree_node *dir, const char *text,
				struct tree_node *n);
/* Also frees the node if this was its last name. A directory must then be empty. */
void tree_remove_name(struct file_tree *t, struct tree_name *name);
/* Returns true if `dir` is `ancestor` or lies below it. */
bool tree_node_is_below(const struct tree_node *dir, const struct tree_node *ancestor);
/* Builds the PATH of format.h; `name` is NULL for the root. Returns its length, or -ENAMETOOLONG. */
int tree_node_path(const struct file_tree *t, const struct tree_name *name, char path[PATH_MAX]);

/* ---- pending work ---- */

void tree_queue_node(struct file_tree *t, struct tree_node *n, enum queue q);
/* Queues a node so that the current epoch's tree_next_node() still returns it. */
void tree_queue_node_first(struct file_tree *t, struct tree_node *n, enum queue q);
/* Dequeues a node that was queued before `epoch` was last incremented. Returns NULL if there is none. */
struct tree_node *tree_next_node(struct file_tree *t, enum queue q);

/* These also queue the node. */
void tree_mark_all_changed(struct file_tree *t, struct tree_node *n);
void tree_mark_range_changed(struct file_tree *t, struct tree_node *file, uint64_t from, uint64_t to);
void tree_mark_name_changed(struct file_tree *t, struct tree_node *dir, const char *text);
void tree_expect_bytes(struct file_tree *t, struct tree_node *file, uint64_t bytes);
/* Returns the pending changes, whose list the caller frees. A file's ranges are sorted and disjoint. */
struct pending_changes tree_take_queued_node(struct file_tree *t, struct tree_node *n);

#endif
