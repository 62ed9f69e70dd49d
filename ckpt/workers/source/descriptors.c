// SPDX-License-Identifier: GPL-2.0
/* Describes the descriptors of a child. An open file is either its parent's or only its own. See draft.h. */
#include <linux/kcmp.h>
#include <pthread.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "ckpt/events/preload.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

int worker_compare_fds_by_open_file(const void *a, const void *b)
{
	const struct worker_fd *x = a, *y = b;

	return (x->file > y->file) - (x->file < y->file);
}

static int by_file_and_number(const void *a, const void *b)
{
	return worker_compare_fds_by_open_file(a, b)
		       ?: (int)((const struct worker_fd *)a)->fd - (int)((const struct worker_fd *)b)->fd;
}

/* The draft's descriptors are in the order of its fds. */
static struct worker_fd_record *descriptor_of(const struct worker_description_draft *w, uint32_t fd)
{
	const struct worker_fd *f = worker_snapshot_find_fd(&w->state, fd);

	return f ? &w->descriptors.at[f - w->state.fds.at] : nullptr;
}

/* ---- open files ---- */

static enum worker_obstacle describe_named(struct worker_fd_record *d,
					   const struct worker_description_draft *w,
					   const struct worker_parent_state *p, const struct worker_fd *f)
{
	const struct worker_file_record *file;
	char link[32];

	snprintf(link, sizeof(link), "fd/%u", f->fd);
	file = worker_file_table_add(&f->name, w->pid, link, p->terms->data, &d->file);
	d->origin = DESCRIPTOR_FILE;
	/* A position in a directory has a meaning only in its own file system. */
	return file && (S_ISREG(file->mode) || !f->value) ? WORKER_QUALIFIES : WORKER_FILE;
}

static enum worker_obstacle describe_own(struct worker_fd_record *d, const struct worker_description_draft *w,
					 const struct worker_parent_state *p, const struct worker_fd *f)
{
	d->value = f->value;
	d->flags = f->flags & WORKER_OPEN_FLAGS;
	if (f->has_file_lock)
		return WORKER_LOCK;
	if (f->has_owner || d->flags != f->flags)
		return WORKER_DESCRIPTOR;
	switch (f->kind) {
	case WORKER_FILE_NAMED:
		return describe_named(d, w, p, f);
	case WORKER_FILE_SOCKET:
	case WORKER_FILE_TCP:
		return WORKER_SOCKET;
	case WORKER_FILE_CONNECTION:
		d->origin = DESCRIPTOR_CONNECTION;
		return p->terms->has_fastpath ? WORKER_QUALIFIES : WORKER_SLOW_CONNECTION;
	case WORKER_FILE_IDLE_PIPE:
		d->origin = DESCRIPTOR_PIPE;
		return f->flags & O_DIRECT ? WORKER_DESCRIPTOR : WORKER_QUALIFIES;
	case WORKER_FILE_EPOLL:
		d->origin = DESCRIPTOR_EPOLL;
		return WORKER_QUALIFIES;
	case WORKER_FILE_SIGNALFD:
		d->origin = DESCRIPTOR_SIGNALFD;
		return WORKER_QUALIFIES;
	case WORKER_FILE_EVENTFD:
		d->origin = f->is_semaphore ? DESCRIPTOR_SEMAPHORE : DESCRIPTOR_EVENTFD;
		return WORKER_QUALIFIES;
	default:
		return WORKER_DESCRIPTOR;
	}
}

/*
 * Like CRIU, the target opens a file separately for its mappings. While a process waits in poll() or select(), the call
 * holds another reference for each fd.
 */
static bool has_other_users(const struct worker_description_draft *w, const struct worker_parent_state *p,
			    const struct worker_fd *f, size_t fds)
{
	size_t references = p->activity == WORKER_IS_RUNNING ? 2 * fds : fds;

	if (f->references > references)
		vector_each(v, w->state.vmas)
			references += v->file == f->file;
	return f->references > references;
}

/* `f` are the `n` fds of one open file. */
static enum worker_obstacle describe_open_file(struct worker_description_draft *w,
					       const struct worker_parent_state *p, const struct worker_fd *f,
					       size_t n)
{
	const struct worker_fd *inherited =
		bsearch(f, p->by_file.at, p->by_file.n, sizeof(*f), worker_compare_fds_by_open_file);

	if (f->has_process_lock)
		return WORKER_LOCK;
	if (f->owner == w->record.task.is.pid)
		return WORKER_DESCRIPTOR;
	for (size_t i = 0; i < n; i++) {
		const struct worker_fd *same = worker_snapshot_find_fd(&p->state, f[i].fd);
		struct worker_fd_record *d = descriptor_of(w, f[i].fd);

		*d = (struct worker_fd_record){.fd = f[i].fd, .cloexec = f[i].cloexec};
		d->origin = inherited ? DESCRIPTOR_INHERITED : DESCRIPTOR_DUPLICATE;
		d->value = !inherited ? f->fd : same && same->file == f->file ? same->fd : inherited->fd;
	}
	if (inherited)
		return WORKER_QUALIFIES;
	return has_other_users(w, p, f, n) ? WORKER_SHARED_FILE
					   : describe_own(descriptor_of(w, f->fd), w, p, f);
}

static enum worker_obstacle describe_open_files(struct worker_description_draft *w,
						const struct worker_parent_state *p)
{
	const size_t n = w->state.fds.n;
	_free_ struct worker_fd *sorted =
		memcpy(must(calloc(n + 1, sizeof(*sorted))), w->state.fds.at, n * sizeof(*sorted));
	enum worker_obstacle obstacle = WORKER_QUALIFIES;

	vector_reserve(w->descriptors, n + 1);
	w->descriptors.n = n;
	qsort(sorted, n, sizeof(*sorted), by_file_and_number);
	for (size_t from = 0, to; !obstacle && from < n; from = to) {
		for (to = from + 1; to < n && sorted[to].file == sorted[from].file;)
			to++;
		obstacle = describe_open_file(w, p, sorted + from, to - from);
	}
	return obstacle;
}

static bool pair_pipe(const struct worker_description_draft *w, struct worker_fd_record *d)
{
	const struct worker_fd *fds = w->state.fds.at;

	vector_each(other, w->descriptors) {
		if (other == d || other->origin != DESCRIPTOR_PIPE ||
		    fds[other - w->descriptors.at].inode_number != fds[d - w->descriptors.at].inode_number)
			continue;
		d->value = other->fd;
		return (other->flags & O_ACCMODE) + (d->flags & O_ACCMODE) == O_RDONLY + O_WRONLY;
	}
	return false;
}

/* ---- epoll entries ---- */

/* An entry keeps the number with which it was added, even if that number now refers to another file. */
static bool refers_to(const struct worker_description_draft *w, const struct worker_epoll_entry *e,
		      uint64_t inode, const struct worker_fd *f)
{
	struct kcmp_epoll_slot slot = {e->epoll, e->fd, 0};

	if (f->inode_number != inode)
		return false;
	if (f->kind == WORKER_FILE_CONNECTION) /* kcmp() would take quadratic time for all of them */
		return true;
	if (syscall(SYS_kcmp, w->pid, w->pid, KCMP_EPOLL_TFD, e->fd, &slot) != 0)
		return false;
	slot.toff = 1;
	return syscall(SYS_kcmp, w->pid, w->pid, KCMP_EPOLL_TFD, e->fd, &slot) < 0;
}

/* Adding an entry reports the file's present state again. As in ckpt/events/epoll.c, that is accepted for TCP. */
static bool may_repeat_event(const struct worker_epoll_entry *e, const struct worker_fd *f)
{
	const bool is_idle = f->kind == WORKER_FILE_IDLE_PIPE ||
			     (f->kind == WORKER_FILE_EVENTFD && !f->value);

	if (epoll_has_oneshot_fired(e->events))
		return true;
	return e->events & EPOLLET && f->kind != WORKER_FILE_TCP && f->kind != WORKER_FILE_CONNECTION &&
	       (!is_idle || e->events & EPOLLOUT);
}

/* Adds the number of the entries for the worker's own files to `watched`. */
static bool describe_entries(struct worker_description_draft *w, uint32_t epoll, uint64_t *watched)
{
	_procfs_ struct procfs info = {0};
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%u", epoll);
	info = procfs_open(w->pid, name);
	while (procfs_next_line(&info)) {
		struct worker_epoll_entry e = {.epoll = epoll};
		unsigned long long data, inode;
		const struct worker_fd *f;

		if (strncmp(info.line, "tfd:", 4) != 0)
			continue;
		if (sscanf(info.line, "tfd: %u events: %x data: %llx pos:%*d ino:%llx", &e.fd, &e.events,
			   &data, &inode) != 4)
			return false;
		e.data = data;
		f = worker_snapshot_find_fd(&w->state, e.fd);
		if (!f || !refers_to(w, &e, inode, f) || may_repeat_event(&e, f))
			return false;
		*watched += descriptor_of(w, e.fd)->origin != DESCRIPTOR_INHERITED;
		vector_push(w->entries, e);
	}
	return info.file;
}

/* No set of another process may have an entry for one of the worker's own files. */
static enum worker_obstacle describe_epolls(struct worker_description_draft *w)
{
	uint64_t watched = 0, watchers = 0;

	vector_each(d, w->descriptors) {
		watchers += worker_fd_needs_own_open_file(d) ? w->state.fds.at[d - w->descriptors.at].watchers
							     : 0;
		if (d->origin == DESCRIPTOR_EPOLL && !describe_entries(w, d->fd, &watched))
			return WORKER_EPOLL;
	}
	return watched == watchers ? WORKER_QUALIFIES : WORKER_EPOLL;
}

/* ---- all descriptors ---- */

/* The fast path keeps a cache of socket options. */
static bool take_fast_path(pid_t pid, const int *connections, size_t n)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	bool can_hide;

	pthread_mutex_lock(&lock);
	can_hide = fastpath_can_hide_fds_from_criu(pid, connections, n);
	pthread_mutex_unlock(&lock);
	return can_hide;
}

static enum worker_obstacle check_own(struct worker_description_draft *w, const struct worker_parent_state *p)
{
	_free_ int *connections = must(calloc(w->descriptors.n + 1, sizeof(*connections)));
	size_t n = 0, own = 0;

	vector_each(d, w->descriptors) {
		if (d->origin == DESCRIPTOR_PIPE && !pair_pipe(w, d))
			return WORKER_SHARED_FILE;
		if (d->origin == DESCRIPTOR_CONNECTION)
			connections[n++] = (int)d->fd;
		own += worker_fd_needs_own_open_file(d);
	}
	if (own > WORKER_OWN_FDS_MAX)
		return WORKER_MANY_FILES;
	return n && p->activity == WORKER_IS_STOPPED && !take_fast_path(w->pid, connections, n)
		       ? WORKER_SLOW_CONNECTION
		       : WORKER_QUALIFIES;
}

enum worker_obstacle worker_describe_fds(struct worker_description_draft *w,
					 const struct worker_parent_state *p)
{
	/* The lists are incomplete, so only the freeze decides. */
	if (p->activity == WORKER_IS_RUNNING &&
	    (w->state.fds.n == WORKER_RUNNING_FDS_MAX || p->state.fds.n == WORKER_RUNNING_FDS_MAX))
		return WORKER_QUALIFIES;
	return describe_open_files(w, p) ?: check_own(w, p) ?: describe_epolls(w);
}
