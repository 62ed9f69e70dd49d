/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A worker process is a child that differs from its parent only in ways that this layer can reproduce. CRIU does
 * not see it. The target forks it from the restored parent, and applies the differences.
 *
 *   source  supervisor  workers_predict_eligibility()         predicts the verdicts for the check
 *           tracker     workers_precopy_private_pages()        copies the workers' own pages
 *           CRIU        preload/tasks/workers.c        stops the children of each process, and offers them (offer.h)
 *           tracker     workers_add_candidate_child()  notes each offer
 *                       workers_tell_criu_pids_to_skip()  describes the children, and tells CRIU whom to omit
 *                       workers_write_image()    when all processes are stopped
 *                       workers_recheck_eligibility_after_dump()     after CRIU has dumped the other processes
 *   target  supervisor  workers_pass_bpf_progs_to_criu()
 *           worker      workers_resolve_target_file_paths()
 *           CRIU        workers_fork_from_restored_parents() (fork.h)
 *
 * PID lists hold host PIDs and are 0-terminated. The tracker's functions report failures with memory_sender_set_error().
 */
#ifndef SSI_CKPT_WORKERS_WORKERS_H
#define SSI_CKPT_WORKERS_WORKERS_H

#include <jansson.h>

#include "ckpt/error.h"
#include "ckpt/memory/target/plan.h"
#include "ckpt/workers/offer.h"
#include "ckpt/workers/verdicts.h"

struct worker_migration_options {
	bool has_fastpath; /* both nodes have agreed to the fast path for TCP connections */
	bool same_kernel;  /* they run the same build of the kernel */
	bool verify;
	char *const *data; /* the real paths of the data directories; borrowed */
};

/* ---- survey.c ---- */

/* Returns no verdicts if this node cannot examine workers. */
struct worker_eligibility_verdicts workers_predict_eligibility(const pid_t *pids, char *const *data);

/* ---- source.c ---- */

/* Without this call, the other functions find no workers. `init` is in the application's PID namespace. */
void workers_init_migration_source(const struct worker_migration_options *terms, pid_t init);
/* With `may_attach`, the memory tracker attaches to their parents. */
void workers_precopy_private_pages(const pid_t *pids, bool may_attach, bool (*interrupted)(int wait_ms));
/* Only a comparison shows how much the workers have changed since then. This one covers a share of them. */
#define WORKERS_SAMPLE_SHARE 8
void workers_resend_sample(void);
/* Removes the processes that were workers in the last round, or that are workers in the freeze. */
void workers_filter_out_of_pid_list(pid_t *pids);
/* Returns the size of the pages that the freeze will compare. */
uint64_t workers_private_page_bytes(void);
void workers_add_candidate_child(const struct worker_candidate_message *offer);
void workers_tell_criu_pids_to_skip(int criu, const char *images);
/* Call when CRIU has stopped all processes. It ends the offers. */
void workers_stop_accepting_candidates(void);
void workers_add_page_store_to_memory_plan(struct memory_placement_plan *plan);
void workers_write_image(const char *images);
/* Returns the size of the pages that the last call has compared without the sender. */
uint64_t workers_unchanged_page_bytes(void);
void workers_recheck_eligibility_after_dump(const char *images, const pid_t *others);
/* Returns to pre-copy, whether or not the dump has succeeded. */
void workers_end_dump(void);

/* ---- target.c; both return 0, or -errno with a message in `error` ---- */

int workers_pass_bpf_progs_to_criu(const char *images, char error[CKPT_ERROR_MAX]);
/* The arguments are those of ckpt_resolve_file_paths_in_images(). */
int workers_resolve_target_file_paths(const char *images, char *const *data, json_t *program,
				      char error[CKPT_ERROR_MAX]);

#endif
