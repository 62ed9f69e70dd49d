// SPDX-License-Identifier: GPL-2.0
/* See filling.h. */
#include "ckpt/workers/target/filling.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/uio.h>

#include "userland/lib/util/cleanup.h"

#define RANGES_AT_ONCE 1024

struct copy_batch {
	struct iovec from[RANGES_AT_ONCE], to[RANGES_AT_ONCE];
	size_t n, bytes;
};

/* The slots are freed at once, so the node never has many pages twice. */
static int flush_copies(pid_t pid, struct copy_batch *b)
{
	const ssize_t copied = b->n ? process_vm_writev(pid, b->from, b->n, b->to, b->n, 0) : 0;
	const int err = copied < 0 ? -errno : (size_t)copied < b->bytes ? -EFAULT : 0;

	for (size_t i = 0; i < b->n;) {
		char *start = b->from[i].iov_base, *end = start;

		for (; i < b->n && b->from[i].iov_base == end; i++)
			end += b->from[i].iov_len;
		madvise(start, (size_t)(end - start), MADV_DONTNEED);
	}
	b->n = b->bytes = 0;
	return err;
}

static int copy_pages(struct worker_page_copy_thread *f, const struct worker_description *w, int memory)
{
	static struct copy_batch b;
	int err = 0;

	for (const struct worker_page_run *r = w->runs.at; !err && r < vector_end(w->runs); r++) {
		const size_t size = r->pages * WORKER_PAGE;

		if (r->kind > RUN_PROTECTED)
			continue;
		if ((uint64_t)r->slot + r->pages > f->store_pages)
			return -EPROTO;
		b.from[b.n] = (struct iovec){f->store + r->slot * WORKER_PAGE, size};
		if (r->kind == RUN_PROTECTED) {
			err = pwrite(memory, b.from[b.n].iov_base, size, (off_t)r->address) == (ssize_t)size
				      ? 0
				      : -EFAULT;
			continue;
		}
		b.to[b.n++] = (struct iovec){(void *)r->address, size};
		b.bytes += size;
		if (b.n == RANGES_AT_ONCE || b.bytes >= RANGES_AT_ONCE * WORKER_PAGE)
			err = flush_copies(w->record->task.is.pid, &b);
	}
	return err ?: flush_copies(w->record->task.is.pid, &b);
}

static int verify_pages(struct worker_page_copy_thread *f, const struct worker_description *w, int memory)
{
	static const char *const kinds[] = {[RUN_OWN] = "own",
					    [RUN_PROTECTED] = "own read-only",
					    [RUN_DROPPED] = "dropped",
					    [RUN_INHERITED] = "inherited"};
	uint32_t checksum;

	vector_each(r, w->runs) {
		const bool is_readable = worker_checksum_page_run(memory, r, &checksum);

		if (is_readable && checksum == r->checksum)
			continue;
		snprintf(f->error, CKPT_ERROR_MAX,
			 "the memory of process %d at %#llx differs from the source (%u %s pages%s)",
			 w->record->task.is.pid, (unsigned long long)r->address, r->pages, kinds[r->kind],
			 is_readable ? "" : ", unreadable");
		return -EBADMSG;
	}
	return 0;
}

static int fill_memory(struct worker_page_copy_thread *f, const struct worker_description *w)
{
	_close_ int memory = -1;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/mem", w->record->task.is.pid);
	memory = open(path, O_RDWR | O_CLOEXEC);
	return copy_pages(f, w, memory)
		       ?: w->record->flags & WORKER_VERIFIES ? verify_pages(f, w, memory)
							     : 0;
}

static void *serve_requests(void *arg)
{
	struct worker_page_copy_thread *f = arg;

	while (TEMP_FAILURE_RETRY(sem_wait(&f->requested)) == 0 && f->worker) {
		f->err = fill_memory(f, f->worker);
		sem_post(&f->completed);
	}
	return nullptr;
}

/* CRIU's signal handlers expect to run in its only thread. */
int page_copy_thread_start(struct worker_page_copy_thread *f, char *store, size_t store_pages)
{
	sigset_t all, before;
	int err;

	*f = (struct worker_page_copy_thread){.store = store, .store_pages = store_pages};
	sem_init(&f->requested, 0, 0);
	sem_init(&f->completed, 0, 0);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	err = pthread_create(&f->thread, nullptr, serve_requests, f);
	pthread_sigmask(SIG_SETMASK, &before, nullptr);
	return -err;
}

void page_copy_thread_submit_worker_pages(struct worker_page_copy_thread *f,
					  const struct worker_description *w)
{
	f->worker = w;
	f->is_pending = true;
	sem_post(&f->requested);
}

int page_copy_thread_await_result(struct worker_page_copy_thread *f)
{
	if (f->is_pending)
		TEMP_FAILURE_RETRY(sem_wait(&f->completed));
	f->is_pending = false;
	return f->err;
}

void page_copy_thread_stop(struct worker_page_copy_thread *f)
{
	page_copy_thread_await_result(f);
	page_copy_thread_submit_worker_pages(f, nullptr);
	pthread_join(f->thread, nullptr);
}
