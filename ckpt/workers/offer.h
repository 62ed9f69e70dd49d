/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The messages with which the library in CRIU asks the tracker about the children of a stopped process. They use
 * the dump worker's socket, which CRIU has as MEMORY_STREAM_FD. PIDs are those of the application's namespace.
 */
#ifndef SSI_CKPT_WORKERS_OFFER_H
#define SSI_CKPT_WORKERS_OFFER_H

#include "ckpt/workers/thread.h"
#include "userland/lib/proto/supervisor/workers.h"

#define WORKERS_ENV "SSI_WORKERS" /* set in a dump that may have workers */

#define WORKERS_FAMILY_MAX 32767 /* the answer must fit into one message */

/* The values differ from those of enum tracker_news. */
enum offer_kind { OFFER_CHILD = 'C', OFFER_END = 'E' };

struct worker_candidate_message {
	char kind;
	int32_t parent, pid;
	uint32_t obstacle; /* the tracer's own finding */
	struct worker_thread_context thread;
};

/* The answer to OFFER_END is an array of int32_t: this mark, and then the workers. */
#define OFFER_ANSWER_MARK 1

#endif
