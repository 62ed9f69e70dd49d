// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for separate processes that share an address space or fs_struct. CRIU cannot restore such sharing
 * and refuses to dump it.
 */
#include <linux/kcmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define RETRIES	 50
#define RETRY_US 10000

static int compare(pid_t a, pid_t b, int what)
{
	return (int)syscall(SYS_kcmp, a, b, what, 0, 0);
}

/* kcmp() defines an ordering: it returns 1 for less and 2 for greater. */
static int by_kcmp(const void *a, const void *b, void *what)
{
	int r = compare(*(const pid_t *)a, *(const pid_t *)b, *(const int *)what);

	return r == 1 ? -1 : r == 2;
}

bool check_is_zombie(pid_t pid)
{
	char path[64], exe[1];

	snprintf(path, sizeof(path), "/proc/%d/exe", pid);
	return readlink(path, exe, sizeof(exe)) < 0;
}

/*
 * After vfork() or posix_spawn(), parent and child share memory until the exec, which may have to wait for
 * the disk. Polls until the sharing ends. `looks` is the number of retries left for the whole check.
 */
static bool stays_shared(pid_t a, pid_t b, int what, int *looks)
{
	while (compare(a, b, what) == 0 && !check_is_zombie(b)) {
		if (!*looks)
			return true;
		--*looks;
		usleep(RETRY_US);
	}
	return false;
}

/* The reason names both PIDs, so that a later child of the same parent counts as a different refusal. */
static void refuse_shared(struct migration_check *c, pid_t a, pid_t b, const char *name)
{
	char reason[128];

	snprintf(reason, sizeof(reason),
		 "processes %d and %d share their %s but are not threads of one process", a, b, name);
	migration_check_add(c, KIND_SHARED_STATE, b, -1, "", reason,
			    "make the program use threads or ordinary processes");
}

/* CRIU restores a shared fd table by inheritance, so only one of the processes that have it may begin with it. */
static void check_fd_tables(struct migration_check *c, pid_t *pids, size_t n)
{
	pid_t first = 0;

	qsort_r(pids, n, sizeof(*pids), by_kcmp, &(int){KCMP_FILES});
	for (size_t i = 0; i < n; i++) {
		if (check_is_zombie(pids[i]) ||
		    compare(pids[i], procfs_stat(pids[i]).parent, KCMP_FILES) == 0)
			continue;
		if (first && compare(first, pids[i], KCMP_FILES) == 0)
			refuse_shared(c, first, pids[i], "file descriptors (CLONE_FILES)");
		first = pids[i];
	}
}

void check_refuse_shared_mm_fs_or_fd_table(struct migration_check *c)
{
	static const struct {
		int what;
		const char *name;
	} all[] = {{KCMP_VM, "memory (CLONE_VM)"}, {KCMP_FS, "working directory (CLONE_FS)"}};
	_free_ pid_t *sorted = nullptr;
	int looks = RETRIES;
	size_t n = 0;

	while (c->pids && c->pids[n])
		n++;
	sorted = must(calloc(n + 1, sizeof(*sorted)));
	for (size_t k = 0; k < ARRAY_SIZE(all); k++) {
		int what = all[k].what;

		memcpy(sorted, c->pids, n * sizeof(*sorted));
		qsort_r(sorted, n, sizeof(*sorted), by_kcmp, &what);
		for (size_t i = 1; i < n; i++)
			if (stays_shared(sorted[i - 1], sorted[i], what, &looks))
				refuse_shared(c, sorted[i - 1], sorted[i], all[k].name);
	}
	if (sorted)
		check_fd_tables(c, sorted, n);
}
