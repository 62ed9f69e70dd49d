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

struct link {
	struct link *next;
	uint64_t key;
};

struct index {
	struct link **slots;
	size_t size, n;
};

void index_add(struct index *x, struct link *l, uint64_t key);
/* Returns the first link with `key` after `after`, which is NULL at first. */
struct link *index_find(const struct index *x, uint64_t key, const struct link *after);
#define index_for_each(l, x, key) for (struct link *l = NULL; (l = index_find(x, key, l));)
#define index_for_all(l, x)                                \
	for (size_t slot_ = 0; slot_ < (x)->size; slot_++) \
		for (struct link *l = (x)->slots[slot_]; l; l = l->next)
#define link_owner(l, type, member) ((type *)((char *)(l) - offsetof(type, member)))

/* ---- inodes and names ---- */

struct identity {
	uint64_t handle; /* a hash of the file handle, by which fanotify names the inode */
	uint64_t inode;	 /* file_key(), by which the tracer of writes names it */
	uint64_t stamp;	 /* a hash of everything else that cannot change in its lifetime */
};

struct range {
	uint64_t from, to;
};

/* The changes to a regular file, or to the entries of a directory. */
struct pending {
	bool all;	  /* compare all of the file, or read the whole directory */
	void *list;	  /* struct range[], or NUL-terminated names */
	size_t len, size; /* in bytes */
};

enum queue { QUEUE_NAMES, QUEUE_CONTENT, QUEUES }; /* the content includes the attributes */

struct node {
	struct link by_handle, by_inode;
	uint64_t stamp;
	LIST_HEAD(, name) names, children;
	TAILQ_ENTRY(node) queue[QUEUES];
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
	struct pending pending;
};

struct name {
	struct link link;
	struct node *dir, *node;
	LIST_ENTRY(name) of_dir, of_node;
	uint32_t seen; /* the last reading of the directory that found it */
	char text[];
};

struct tree {
	struct node *root, *spare; /* RECORD_COPY and RECORD_SPARE, which have no names */
	struct index by_handle, by_inode, names;
	TAILQ_HEAD(, node) queue[QUEUES];
	uint32_t epoch;
	uint64_t expected; /* the sum over all nodes */
	uint64_t changed;  /* see struct data_stats */
};

void tree_init(struct tree *t, const struct identity *root);
void tree_free(struct tree *t);

bool node_is(const struct node *n, const struct identity *id);
struct node *tree_find(const struct tree *t, const struct identity *id);
struct node *tree_add(struct tree *t, const struct identity *id, mode_t type);
struct name *tree_find_name(const struct tree *t, const struct node *dir, const char *text);
struct name *tree_add_name(struct tree *t, struct node *dir, const char *text, struct node *n);
/* Also frees the node if this was its last name. A directory must then be empty. */
void tree_remove_name(struct tree *t, struct name *name);
/* Returns true if `dir` is `ancestor` or lies below it. */
bool tree_is_below(const struct node *dir, const struct node *ancestor);
/* Builds the PATH of format.h; `name` is NULL for the root. Returns its length, or -ENAMETOOLONG. */
int tree_path(const struct tree *t, const struct name *name, char path[PATH_MAX]);

/* ---- pending work ---- */

void tree_queue(struct tree *t, struct node *n, enum queue q);
/* Queues a node so that the current epoch's tree_next() still returns it. */
void tree_queue_now(struct tree *t, struct node *n, enum queue q);
/* Dequeues a node that was queued before `epoch` was last incremented. Returns NULL if there is none. */
struct node *tree_next(struct tree *t, enum queue q);

/* These also queue the node. */
void tree_change_all(struct tree *t, struct node *n);
void tree_change_range(struct tree *t, struct node *file, uint64_t from, uint64_t to);
void tree_change_name(struct tree *t, struct node *dir, const char *text);
void tree_expect(struct tree *t, struct node *file, uint64_t bytes);
/* Returns the pending changes, whose list the caller frees. A file's ranges are sorted and disjoint. */
struct pending tree_take(struct tree *t, struct node *n);

#endif
