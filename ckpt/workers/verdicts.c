// SPDX-License-Identifier: GPL-2.0
/* See verdicts.h. */
#include "ckpt/workers/verdicts.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>

#include "ckpt/workers/obstacles.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/write_all.h"

#define VERDICTS_FILE "workers.verdicts"

void worker_verdicts_free(struct worker_eligibility_verdicts *v)
{
	vector_free(v->all);
	vector_free(v->redundant);
}

static int open_verdicts(const char *images, int flags)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" VERDICTS_FILE, images);
	return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

int worker_verdicts_save(const struct worker_eligibility_verdicts *v, const char *images)
{
	_close_ int fd = open_verdicts(images, O_WRONLY | O_CREAT | O_TRUNC);

	return fd < 0 ? -errno : write_all(fd, v->all.at, v->all.n * sizeof(*v->all.at));
}

struct worker_eligibility_verdicts worker_verdicts_load(const char *images)
{
	const int fd = open_verdicts(images, O_RDONLY);
	_fclose_ FILE *file = fd < 0 ? nullptr : must(fdopen(fd, "r"));
	struct worker_eligibility_verdicts v = {0};
	struct worker_eligibility_verdict one;

	while (file && fread(&one, sizeof(one), 1, file) == 1)
		vector_push(v.all, one);
	return v;
}

size_t worker_verdicts_count_workers(const struct worker_eligibility_verdicts *v)
{
	size_t n = 0;

	vector_each(one, v->all)
		n += !one->obstacle;
	return n;
}

pid_t *worker_verdicts_list_worker_pids(const struct worker_eligibility_verdicts *v, enum pid_view view)
{
	pid_t *workers = must(calloc(v->all.n + 1, sizeof(*workers)));
	size_t n = 0;

	vector_each(one, v->all)
		if (!one->obstacle)
			workers[n++] = view == PIDS_OF_HOST ? one->pid : one->inner;
	qsort(workers, n, sizeof(*workers), compare_ints);
	return workers;
}

static size_t count_pids(const pid_t *pids)
{
	size_t n = 0;

	while (pids && pids[n])
		n++;
	return n;
}

pid_t *worker_verdicts_list_criu_pids(const struct worker_eligibility_verdicts *v, enum pid_view view,
				      const pid_t *pids)
{
	_free_ pid_t *workers = worker_verdicts_list_worker_pids(v, view);
	pid_t *others = must(calloc(count_pids(pids) + 1, sizeof(*others))), *next = others;
	const size_t n = count_pids(workers);

	for (; pids && *pids; pids++)
		if (!bsearch(pids, workers, n, sizeof(*workers), compare_ints))
			*next++ = *pids;
	return others;
}

json_t *worker_verdicts_summary_to_json(const struct worker_eligibility_verdicts *v, const pid_t *pids)
{
	const int forked = (int)worker_verdicts_count_workers(v);
	struct {
		int n, pid;
	} found[WORKER_OBSTACLES] = {0};
	json_t *reasons = json_array();

	vector_each(one, v->all)
		if (one->obstacle < WORKER_OBSTACLES && !found[one->obstacle].n++)
			found[one->obstacle].pid = one->pid;
	for (enum worker_obstacle i = WORKER_EXITED; i < WORKER_OBSTACLES; i++)
		if (found[i].n)
			json_array_append_new(reasons,
					      json_pack("{ss si si}", "reason",
							worker_ineligibility_reason_text(i), "processes",
							found[i].n, "pid", found[i].pid));
	return json_pack("{si si so}", "forked", forked, "criu", (int)count_pids(pids) - forked, "reasons",
			 reasons);
}
