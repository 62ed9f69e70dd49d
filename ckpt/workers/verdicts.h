/* SPDX-License-Identifier: GPL-2.0 */
/* The path that each examined child takes. The tracker writes the verdicts of the freeze to the image directory. */
#ifndef SSI_CKPT_WORKERS_VERDICTS_H
#define SSI_CKPT_WORKERS_VERDICTS_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "bpf/migrate/worker_state.h"
#include "userland/lib/util/vector.h"

struct worker_eligibility_verdict {
	int32_t pid, inner; /* on the host, and in the application's namespace */
	uint32_t obstacle;
};

struct worker_eligibility_verdicts {
	VECTOR(struct worker_eligibility_verdict) all;
	VECTOR(pid_t) redundant; /* only in a prediction: the list for fds_snapshot_begin_without() */
};

#define _verdicts_ __attribute__((cleanup(worker_verdicts_free))) struct worker_eligibility_verdicts
void worker_verdicts_free(struct worker_eligibility_verdicts *v);

/* Returns 0 or -errno. */
int worker_verdicts_save(const struct worker_eligibility_verdicts *v, const char *images);
/* Returns no verdicts if the dump has examined no child. */
struct worker_eligibility_verdicts worker_verdicts_load(const char *images);

enum pid_view { PIDS_OF_HOST, PIDS_OF_APPLICATION };
/* Both return a 0-terminated list, which the caller frees. The first one ascends. */
pid_t *worker_verdicts_list_worker_pids(const struct worker_eligibility_verdicts *v, enum pid_view view);
pid_t *worker_verdicts_list_criu_pids(const struct worker_eligibility_verdicts *v, enum pid_view view,
				      const pid_t *pids);

size_t worker_verdicts_count_workers(const struct worker_eligibility_verdicts *v);
/* Returns {"forked", "criu", "reasons": [{"reason", "processes", "pid"}]} for an application with these processes. */
json_t *worker_verdicts_summary_to_json(const struct worker_eligibility_verdicts *v, const pid_t *pids);

#endif
