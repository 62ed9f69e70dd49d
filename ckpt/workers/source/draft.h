/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The source's examination of a child. Each step adds to the description, or returns the obstacle that leaves the
 * child to CRIU. PIDs are those of the host.
 */
#ifndef SSI_CKPT_WORKERS_DRAFT_H
#define SSI_CKPT_WORKERS_DRAFT_H

#include "ckpt/memory/source/sender.h"
#include "ckpt/workers/source/frames.h"
#include "ckpt/workers/image.h"
#include "ckpt/workers/workers.h"

#define WORKER_LARGE_BYTES \
	(32ULL << 20) /* comparing more in the freeze would take longer than CRIU's dump of a process */

#define WORKERS_PER_THREAD 8 /* in one batch, after which the main thread uses the results */

struct worker_parent_state {
	pid_t pid;
	enum worker_activity activity;
	enum worker_obstacle obstacle; /* of all its children */
	const struct worker_migration_options *terms;
	struct worker_process_snapshot state;
	struct task_thread attributes;
	char *status;			  /* the lines that a worker must have too */
	VECTOR(struct worker_fd) by_file; /* its fds, sorted by their open files */
	struct anon_pagemap frames;
	struct task_snapshot guards;
};

struct worker_description_draft {
	pid_t pid;
	struct worker_process_snapshot state;
	struct worker_process_record record;
	VECTOR(struct worker_mapping_record) mappings;
	VECTOR(struct worker_fd_record) descriptors;
	VECTOR(struct worker_epoll_entry) entries;
	VECTOR(struct worker_page_run) runs;
	VECTOR(struct memory_area_page_ref) stored; /* its own pages, in ascending order */
	VECTOR(struct memory_area_page_ref) unsent; /* those of them that the target may lack */
};

/* examine.c */
void worker_parent_state_read(struct worker_parent_state *p, pid_t pid, enum worker_activity activity,
			      const struct worker_migration_options *terms);
void worker_parent_state_free(struct worker_parent_state *p);
/* Replaces the description, except the thread and the pages. Threads may describe different children at once. */
enum worker_obstacle worker_describe_if_eligible(struct worker_description_draft *w,
						 const struct worker_parent_state *p);
void worker_description_draft_free(struct worker_description_draft *w);

/* survey.c. Calls fn with each running process that has enough children. The list of the children is 0-terminated. */
typedef void worker_family_fn(void *arg, struct worker_parent_state *p, const pid_t *children);
void worker_for_each_candidate_parent(const pid_t *pids, const struct worker_migration_options *terms,
				      worker_family_fn *fn, void *arg);

/* redundant.c. Call it for each worker of a family. `uses` is a tree, which begins empty and needs tdestroy() with free(). */
bool worker_is_redundant(const struct worker_description_draft *w, void **uses);

/* references.c. The answer comes from the last search. */
void worker_scan_fds_for_pid_references(const pid_t *pids, enum worker_activity activity);
bool worker_pid_is_referenced_by_fd(pid_t inner);

/* mappings.c and descriptors.c */
enum worker_obstacle worker_describe_mappings(struct worker_description_draft *w,
					      const struct worker_parent_state *p);
enum worker_obstacle worker_describe_fds(struct worker_description_draft *w,
					 const struct worker_parent_state *p);
/* Returns true if the target could not turn a child of this process into a worker. */
bool worker_parent_has_unsupported_mappings(const struct worker_process_snapshot *parent);
/* Lists the guard pages in p->guards. Returns false if the process has exited. */
bool worker_parent_read_guards(struct worker_parent_state *p);
int worker_compare_fds_by_open_file(const void *a, const void *b);

/*
 * files.c keeps the table of the files that workers have opened or mapped. worker_file_table_add() returns NULL if the
 * target could not open the file. `link` is relative to /proc/PID. The result is valid until the table is cleared.
 */
const struct worker_file_record *worker_file_table_add(const struct worker_name *name, pid_t pid,
						       const char *link, char *const *data, uint32_t *index);
void worker_file_table_clear(void);
uint32_t worker_file_table_count(void);
/* Examines the files again, and writes them. Returns false if one of them can no longer be opened. */
bool worker_file_table_write(FILE *to, FILE *used, char *const *data);

/*
 * pages.c. worker_pages_compare() describes all pages of a worker, and finds the unsent ones. Threads may do that for
 * different workers while nothing is sent. Both functions return false if they cannot read the pages.
 */
bool worker_pages_compare(struct worker_description_draft *w, const struct worker_parent_state *p,
			  bool with_checksums);
bool worker_pages_send_to_store(const struct worker_description_draft *w);
/* Sends the changes of the pages that are in the store already. */
void worker_pages_resend(const struct worker_description_draft *w);
void worker_pages_free_store_slots(struct worker_description_draft *w);
uint64_t worker_pages_stored_bytes(void);
const struct memory_sender_area *worker_pages_get_store_area(void);

#endif
