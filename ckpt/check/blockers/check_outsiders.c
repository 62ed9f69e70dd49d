// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the memory and the open files that the application shares with other processes of this node. A migration
 * would give it a copy, and neither side would notice. Reading /proc would take too long beside a large server.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bpf/migrate/shared_files.h"
#include "ckpt/check/check.h"
#include "ckpt/refusals.h"
#include "ckpt/task/state.h"
#include "shared_files.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"

constexpr unsigned int FIRST_SIZE = 1 << 12;
constexpr unsigned int LARGEST_SIZE = 1 << 24;

/* The iterators have no output. */
static int run(int program, pid_t pid)
{
	const int err = task_snapshot_read_from_kernel(&(struct task_snapshot){}, program, pid);

	return err == -ESRCH ? 0 : err;
}

static int run_passes(const struct shared_files *bpf, struct shared_files_search *s, const pid_t *pids)
{
	const int descriptors = bpf->progs.shared_descriptors.prog_fd,
		  mappings = bpf->progs.shared_mappings.prog_fd;
	int err = 0;

	for (; !err && *pids; pids++)
		if (!fds_process_is_redundant(*pids))
			err = run(descriptors, *pids) ?: run(mappings, *pids);
	if (err || s->is_full)
		return err ?: -E2BIG;
	s->is_outside = true;
	return run(descriptors, 0) ?: s->has_memory ? run(mappings, 0) : 0;
}

/* Returns -E2BIG if the application's files do not fit into a table of this size. */
static int search(const pid_t *pids, unsigned int size, struct shared_files_search *result)
{
	struct shared_files *bpf = must(shared_files__open());
	struct shared_files_search *s = nullptr;
	int err;

	bpf->maps.table.max_entries = size;
	err = shared_files__load(bpf);
	if (!err && !(s = light_skeleton_map_value(bpf->maps.search.map_fd, sizeof(*s))))
		err = -errno;
	if (s) {
		err = run_passes(bpf, s, pids);
		*result = *s;
		munmap(s, sizeof(*s));
	}
	shared_files__destroy(bpf);
	return err;
}

static void report(struct migration_check *c, const struct shared_file *f)
{
	char link[96], path[PATH_MAX] = "", other[64], reason[192];

	if (f->own.fd < 0)
		snprintf(link, sizeof(link), "/proc/%d/map_files/%llx-%llx", f->own.pid, f->own.start,
			 f->own.end);
	else
		snprintf(link, sizeof(link), "/proc/%d/fd/%d", f->own.pid, f->own.fd);
	if (readlink(link, path, sizeof(path) - 1) < 0)
		return; /* the program has closed it since */
	check_format_process_name((pid_t)f->outside_pid, other, sizeof(other));
	snprintf(reason, sizeof(reason), "this %s is shared with %s, which would keep a separate copy",
		 f->own.fd < 0 ? "memory" : "open file", other);
	migration_check_add(c, KIND_SHARED_OUTSIDE, f->own.pid, f->own.fd, path, reason,
			    "make one of the programs close it, or " CHECK_TOGETHER);
}

void check_sharing_with_outsiders(struct migration_check *c)
{
	struct shared_files_search s = {};
	int err = -E2BIG, attempts = LIGHT_SKELETON_ATTEMPTS;
	char reason[128];

	if (!c->notes || !c->pids ||
	    c->shadow) /* a shadow resumes only after the outsiders' node has failed */
		return;
	for (unsigned int size = FIRST_SIZE; err == -E2BIG && size <= LARGEST_SIZE; size *= 8)
		while ((err = search(c->pids, size, &s)) == -EAGAIN && --attempts)
			;
	for (unsigned int i = 0; !err && i < s.n; i++)
		report(c, &s.found[i]);
	if (!err)
		return;
	snprintf(reason, sizeof(reason), "cannot search for shared memory and files with BPF: %s",
		 strerror(-err));
	migration_check_add(c, KIND_SHARED_OUTSIDE, c->root, -1, "", reason,
			    "use Linux 6.1 or later with BTF, and without lockdown=confidentiality");
}
