// SPDX-License-Identifier: GPL-2.0
/* See verdicts.h. */
#include "ckpt/workers/verdicts.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/write_all.h"

#define VERDICTS_FILE "workers.verdicts"

const char *worker_ineligibility_reason_text(enum worker_obstacle obstacle)
{
	static const char *const texts[WORKER_OBSTACLES] = {
		[WORKER_EXITED] = "has exited",
		[WORKER_THREADS] = "has several threads",
		[WORKER_CHILDREN] = "has children",
		[WORKER_STOPPED] = "is stopped, or its parent has not waited for its continuation",
		[WORKER_SESSION] = "has its own terminal, or a session or group that other processes need",
		[WORKER_REFERENCED] = "is named by a pidfd, socket, open file, timer or working directory",
		[WORKER_SHARES] = "shares its memory, descriptor table, directories or signal handlers",
		[WORKER_NAMESPACES] = "has another namespace, cgroup or root directory than its parent",
		[WORKER_FILTERS] = "has other seccomp filters than its parent",
		[WORKER_TIMERS] = "has a POSIX timer or a CPU timer",
		[WORKER_SIGNALS] = "has too many pending signals",
		[WORKER_ATTRIBUTE] = "has another process attribute than its parent, or a special one such "
				     "as a protection key",
		[WORKER_CREDENTIALS] =
			"has more than 64 groups, or credentials that its parent cannot give it",
		[WORKER_PARENT] = "has a parent that has several threads, sealed memory, mlockall() or no "
				  "free descriptors, or that has exited",
		[WORKER_LIMITS] = "needs higher resource limits than its parent can give it",
		[WORKER_REGISTERS] = "uses unusual registers or a restartable sequence",
		[WORKER_PROGRAM] =
			"has called exec, which needs a privileged parent and the same kernel on both nodes",
		[WORKER_MAPPING] = "has a special mapping, or shared memory that its parent lacks",
		[WORKER_LARGE] = "has more than 32 MB of memory of its own",
		[WORKER_FILE] = "uses a deleted, temporary or special file",
		[WORKER_LOCK] = "holds a file lock or a SEM_UNDO adjustment",
		[WORKER_SOCKET] =
			"has its own socket that is not an established TCP connection with another host",
		[WORKER_SHARED_FILE] = "shares an open file with another process than its parent",
		[WORKER_DESCRIPTOR] = "has an unusual descriptor, or a pipe that is in use",
		[WORKER_EPOLL] = "has an epoll entry whose state cannot be reproduced",
		[WORKER_SIBLINGS] = "shares more than 32 MB with other processes but not with its parent",
		[WORKER_TRACKED] = "did not qualify during pre-copy",
		[WORKER_UNREADABLE] = "has guard pages or other memory that cannot be read",
		[WORKER_SLOW_CONNECTION] = "has its own TCP connection that cannot take the fast path",
		[WORKER_MANY_FILES] = "has too many open files of its own",
		[WORKER_GUARDS] = "has other guard pages than its parent",
	};

	return texts[obstacle];
}

void worker_verdicts_free(struct worker_eligibility_verdicts *v)
{
	vector_free(v->all);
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
	_fclose_ FILE *file = fd < 0 ? NULL : must(fdopen(fd, "r"));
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
