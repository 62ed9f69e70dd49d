/* SPDX-License-Identifier: GPL-2.0 */
/* A thread of CRIU that copies each worker's own pages from the store, while CRIU forks the next worker. */
#ifndef CKPT_WORKERS_FILLING_H
#define CKPT_WORKERS_FILLING_H

#include <pthread.h>
#include <semaphore.h>

#include "ckpt/error.h"
#include "ckpt/workers/image.h"

struct worker_page_copy_thread {
	char *store;
	size_t store_pages;
	pthread_t thread;
	/* The thread owns the remaining fields from a post of `requested` until it posts `completed`. */
	sem_t requested, completed;
	bool is_pending;			 /* only the caller uses this field */
	const struct worker_description *worker; /* NULL ends the thread */
	int err;
	char error[CKPT_ERROR_MAX]; /* it may be empty */
};

/* The thread takes the next free PID. Returns 0 or -errno. */
int page_copy_thread_start(struct worker_page_copy_thread *f, char *store, size_t store_pages);
/* The worker must be stopped, with all its mappings. Only one request can be pending. */
void page_copy_thread_submit_worker_pages(struct worker_page_copy_thread *f,
					  const struct worker_description *w);
/* Returns the result of the last request. -EBADMSG means that `verify` has found a difference. */
int page_copy_thread_await_result(struct worker_page_copy_thread *f);
void page_copy_thread_stop(struct worker_page_copy_thread *f);

#endif
