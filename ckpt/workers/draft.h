/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The source's examination of a child. Each step adds to the description, or returns the obstacle that leaves the
 * child to CRIU. PIDs are those of the host.
 */
#ifndef SSI_CKPT_WORKERS_DRAFT_H
#define SSI_CKPT_WORKERS_DRAFT_H

#include "ckpt/memory/sender.h"
#include "ckpt/workers/image.h"
#include "ckpt/workers/workers.h"

/* An anonymous page, with its entry in /proc/PID/pagemap. */
struct page_frame {
	uint64_t address, entry;
};

struct page_frames {
	VECTOR(struct page_frame) all;
};

struct worker_parent {
	pid_t pid;
	enum worker_activity activity;
	enum worker_obstacle obstacle; /* of all its children */
	const struct workers_terms *terms;
	struct worker_state state;
	struct task_thread attributes;
	char *status;			  /* the lines that a worker must have too */
	VECTOR(struct worker_fd) by_file; /* its fds, sorted by their open files */
	struct page_frames frames;
};

struct worker_draft {
	pid_t pid;
	struct worker_state state;
	struct worker_record record;
	VECTOR(struct worker_mapping) mappings;
	VECTOR(struct worker_descriptor) descriptors;
	VECTOR(struct worker_entry) entries;
	VECTOR(struct worker_run) runs;
	VECTOR(struct area_page) stored; /* its own pages, in ascending order */
};

/* examine.c */
void worker_parent_read(struct worker_parent *p, pid_t pid, enum worker_activity activity,
			const struct workers_terms *terms);
void worker_parent_free(struct worker_parent *p);
/* Replaces the description, except the thread and the pages. */
enum worker_obstacle worker_examine(struct worker_draft *w, const struct worker_parent *p);
void worker_draft_free(struct worker_draft *w);

/* survey.c. Calls fn with each running process that has enough children. The list of the children is 0-terminated. */
typedef void worker_family_fn(void *arg, struct worker_parent *p, const pid_t *children);
void worker_families_for_each(const pid_t *pids, const struct workers_terms *terms, worker_family_fn *fn,
			      void *arg);

/* references.c. The answer comes from the last search. */
void worker_references_find(const pid_t *pids, enum worker_activity activity);
bool worker_is_referenced(pid_t inner);

/* mappings.c and descriptors.c */
enum worker_obstacle worker_describe_mappings(struct worker_draft *w, const struct worker_parent *p);
enum worker_obstacle worker_describe_descriptors(struct worker_draft *w, const struct worker_parent *p);
/* Returns true if the target could not turn a child of this process into a worker. */
bool worker_mappings_prevent_fork(const struct worker_state *parent);
int worker_fds_by_file(const void *a, const void *b);

/*
 * files.c keeps the table of the files that workers have opened or mapped. worker_files_add() returns NULL if the
 * target could not open the file. `link` is relative to /proc/PID. The result is valid until the next call.
 */
const struct worker_file *worker_files_add(const struct worker_name *name, pid_t pid, const char *link,
					   char *const *data, uint32_t *index);
void worker_files_forget(void);
uint32_t worker_files_count(void);
/* Examines the files again, and writes them. Returns false if one of them can no longer be opened. */
bool worker_files_write(FILE *to, char *const *data);

/* pages.c. The first two return false if they cannot read the process. */
bool worker_frames_read(struct page_frames *frames, pid_t pid, const struct worker_state *s);
/* Sends the worker's own pages to the store, and describes all its pages. */
bool worker_pages_send(struct worker_draft *w, const struct worker_parent *p, bool with_checksums);
void worker_pages_release(struct worker_draft *w);
uint64_t worker_pages_stored_bytes(void);
const struct area *worker_pages_store(void);

#endif
