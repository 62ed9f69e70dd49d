/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The sender's index of one data directory: the inodes and names that the target's copy has, and the work that
 * each inode still needs. It takes about 300 bytes for each entry. Only names.c changes the structure, so
 * changes may be recorded at any point of a pass.
 */
#ifndef SSI_DATASTREAM_TREE_H
#define SSI_DATASTREAM_TREE_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "ckpt/datastream/sent_sums.h"

/* ---- a hash table whose keys may repeat ---- */

struct hash_multimap_link {
	struct hash_multimap_link *next;
	uint64_t key;
};

struct hash_multimap {
	struct hash_multimap_link **slots;
	size_t size, n;
};

void hash_multimap_add(struct hash_multimap *x, struct hash_multimap_link *l, uint64_t key);
void hash_multimap_remove(struct hash_multimap *x, struct hash_multimap_link *l);
/* Returns the first link with `key` after `after`, which is NULL at first. */
struct hash_multimap_link *hash_multimap_find_next(const struct hash_multimap *x, uint64_t key,
						   const struct hash_multimap_link *after);
#define index_for_each(l, x, key) \
	for (struct hash_multimap_link *l = nullptr; (l = hash_multimap_find_next(x, key, l));)
#define index_for_all(l, x)                                \
	for (size_t slot_ = 0; slot_ < (x)->size; slot_++) \
		for (struct hash_multimap_link *l = (x)->slots[slot_]; l; l = l->next)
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
struct inode_pending_changes {
	bool all;	  /* compare all of the file, or read the whole directory */
	void *list;	  /* struct byte_range[], or NUL-terminated names */
	size_t len, size; /* in bytes */
};

enum queue { QUEUE_NAMES, QUEUE_CONTENT, QUEUES }; /* the content includes the attributes */

struct file_tree_inode {
	struct hash_multimap_link by_handle, by_inode;
	uint64_t stamp;
	LIST_HEAD(, file_tree_dentry) names, children;
	TAILQ_ENTRY(file_tree_inode) queue[QUEUES];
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
	struct inode_pending_changes pending;
	struct sent_sums sums;
};

struct file_tree_dentry {
	struct hash_multimap_link link;
	struct file_tree_inode *dir, *node;
	LIST_ENTRY(file_tree_dentry) of_dir, of_node;
	uint32_t seen; /* the last reading of the directory that found it */
	char text[];
};

struct file_tree_index {
	struct file_tree_inode *root, *spare; /* RECORD_COPY and RECORD_SPARE, which have no names */
	struct hash_multimap by_handle, by_inode, names;
	TAILQ_HEAD(, file_tree_inode) queue[QUEUES];
	uint32_t epoch;
	uint64_t expected; /* the sum over all nodes */
	uint64_t changed;  /* see struct data_transfer_stats */
};

void file_tree_init(struct file_tree_index *t, const struct file_identity *root);
void file_tree_free(struct file_tree_index *t);

bool file_tree_inode_has_identity(const struct file_tree_inode *n, const struct file_identity *id);
struct file_tree_inode *file_tree_find_inode(const struct file_tree_index *t, const struct file_identity *id);
struct file_tree_inode *file_tree_add_inode(struct file_tree_index *t, const struct file_identity *id,
					    mode_t type);
struct file_tree_dentry *file_tree_find_dentry(const struct file_tree_index *t,
					       const struct file_tree_inode *dir, const char *text);
struct file_tree_dentry *file_tree_add_dentry(struct file_tree_index *t, struct file_tree_inode *dir,
					      const char *text, struct file_tree_inode *n);
/* Also frees the node if this was its last name. A directory must then be empty. */
void file_tree_remove_dentry(struct file_tree_index *t, struct file_tree_dentry *name);
/* Returns true if `dir` is `ancestor` or lies below it. */
bool file_tree_is_dir_at_or_below(const struct file_tree_inode *dir, const struct file_tree_inode *ancestor);
/* Builds the PATH of format.h; `name` is NULL for the root. Returns its length, or -ENAMETOOLONG. */
int file_tree_build_dentry_path(const struct file_tree_index *t, const struct file_tree_dentry *name,
				char path[PATH_MAX]);

/* ---- pending work ---- */

void file_tree_enqueue_inode(struct file_tree_index *t, struct file_tree_inode *n, enum queue q);
/* Queues a node so that the current epoch's file_tree_dequeue_inode() still returns it. */
void file_tree_enqueue_inode_at_front(struct file_tree_index *t, struct file_tree_inode *n, enum queue q);
/* Dequeues a node that was queued before `epoch` was last incremented. Returns NULL if there is none. */
struct file_tree_inode *file_tree_dequeue_inode(struct file_tree_index *t, enum queue q);

/* These also queue the node. */
void file_tree_mark_whole_inode_changed(struct file_tree_index *t, struct file_tree_inode *n);
void file_tree_mark_byte_range_changed(struct file_tree_index *t, struct file_tree_inode *file, uint64_t from,
				       uint64_t to);
void file_tree_mark_dentry_changed(struct file_tree_index *t, struct file_tree_inode *dir, const char *text);
void file_tree_set_expected_send_bytes(struct file_tree_index *t, struct file_tree_inode *file,
				       uint64_t bytes);
/* Returns the pending changes, whose list the caller frees. A file's ranges are sorted and disjoint. */
struct inode_pending_changes file_tree_take_pending_changes(struct file_tree_index *t,
							    struct file_tree_inode *n);

#endif
