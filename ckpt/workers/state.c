// SPDX-License-Identifier: GPL-2.0
/* This file also runs inside CRIU. See state.h. */
#include "ckpt/workers/state.h"

#include <errno.h>

#include "userland/lib/util/cleanup.h"

#define READ_BYTES 16384

static int programs[WORKER_READERS];

int worker_open_bpf_iterator_programs(const struct worker_readers *readers)
{
	for (int i = 0; i < WORKER_READERS; i++)
		if ((programs[i] = task_snapshot_open_bpf_program(readers->id[i])) < 0)
			return -errno;
	return 0;
}

/* An iterator returns EAGAIN if it has too many readers. */
static ssize_t read_iterator(int iterator, void *to, size_t size)
{
	ssize_t n;

	do
		n = read(iterator, to, size);
	while (n < 0 && errno == EAGAIN);
	return n;
}

/* Returns the array, which may have moved. `len` is -1 after a failure. */
static void *read_array(enum worker_reader reader, pid_t pid, void *array, size_t *size, ssize_t *len)
{
	_close_ int iterator = task_snapshot_open_bpf_iterator(programs[reader], pid);
	ssize_t n = 0;

	*len = 0;
	do {
		*len += n;
		array = grow(array, size, (size_t)*len, READ_BYTES);
		n = read_iterator(iterator, (char *)array + *len, *size - (size_t)*len);
	} while (n > 0);
	*len = n < 0 ? -1 : *len;
	return array;
}

bool worker_read_process_attributes(struct worker_process *out, pid_t pid)
{
	do {
		_close_ int iterator = task_snapshot_open_bpf_iterator(programs[READER_PROCESS], pid);

		if (read_iterator(iterator, out, sizeof(*out)) != sizeof(*out))
			return false;
	} while (out->is_unsettled);
	return true;
}

bool worker_snapshot_read_fds(struct worker_process_snapshot *s, pid_t pid, enum worker_activity activity)
{
	ssize_t len;

	s->fds.at = read_array(activity == WORKER_IS_STOPPED ? READER_FDS : READER_RUNNING_FDS, pid,
			       s->fds.at, &s->fds.size, &len);
	s->fds.n = len < 0 ? 0 : (size_t)len / sizeof(*s->fds.at);
	return len >= 0;
}

bool worker_snapshot_read_from_kernel(struct worker_process_snapshot *s, pid_t pid,
				      enum worker_activity activity)
{
	ssize_t len;

	if (!worker_read_process_attributes(&s->process, pid))
		return false;
	s->vmas.at = read_array(READER_VMAS, pid, s->vmas.at, &s->vmas.size, &len);
	s->vmas.n = len < 0 ? 0 : (size_t)len / sizeof(*s->vmas.at);
	return len > 0 && worker_snapshot_read_fds(s, pid, activity);
}

bool worker_read_threads_and_sem_undo(struct task_snapshot *all, pid_t pid)
{
	return task_snapshot_read_from_kernel(all, programs[READER_ATTRIBUTES], pid) == 0 && all->threads;
}

void worker_snapshot_free(struct worker_process_snapshot *s)
{
	vector_free(s->vmas);
	vector_free(s->fds);
}

static int by_number(const void *a, const void *b)
{
	const struct worker_fd *x = a, *y = b;

	return (x->fd > y->fd) - (x->fd < y->fd);
}

const struct worker_fd *worker_snapshot_find_fd(const struct worker_process_snapshot *s, uint32_t fd)
{
	return s->fds.n ? bsearch(&(struct worker_fd){.fd = fd}, s->fds.at, s->fds.n, sizeof(*s->fds.at),
				  by_number)
			: nullptr;
}

uint32_t worker_snapshot_max_fd_plus_one(const struct worker_process_snapshot *s)
{
	return s->fds.n ? s->fds.at[s->fds.n - 1].fd + 1 : 0;
}

const struct worker_vma *worker_snapshot_find_special_vma(const struct worker_process_snapshot *s,
							  uint64_t name, uint64_t size)
{
	vector_each(v, s->vmas)
		if (v->is_special && v->offset == name && v->end - v->start == size)
			return v;
	return nullptr;
}
