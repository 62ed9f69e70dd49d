/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The parts of workers_fork_from_restored_parents(). The target derives a script of system calls from a worker's description and from
 * the state of its restored parent. The new child runs it with the interpreter of thread.h. CRIU opens the worker's
 * files, because the child may lack the permission, and passes them over a socket.
 */
#ifndef SSI_CKPT_WORKERS_SCRIPT_H
#define SSI_CKPT_WORKERS_SCRIPT_H

#include <sys/ptrace.h>

#include "ckpt/error.h"
#include "ckpt/workers/image.h"

#define SCRIPT_CALLS (WORKER_SCRIPT + WORKER_PAGE) /* the interpreter has the first page */

/* The parent and its new children share this memory and this socket, so only one child runs a script at a time. */
struct syscall_script_shared_context {
	char *memory;
	size_t size;
	int socket, their_socket;
	struct worker_process_snapshot parent;
	struct __ptrace_rseq_configuration rseq; /* of the parent */
};

/* These functions return 0, or -errno with a message. */

/* script.c */
size_t syscall_script_max_size(const struct worker_description *w,
			       const struct worker_process_snapshot *parent);
int syscall_script_generate(const struct syscall_script_shared_context *channel,
			    const struct worker_description *w, char error[CKPT_ERROR_MAX]);

/* opening.c. The last two return an fd instead of 0. */
int worker_file_opener_init(int images, const struct workers_image *image);
void worker_file_opener_cleanup(void);
int worker_file_opener_open(const struct worker_description *w, uint32_t file, uint32_t flags,
			    char error[CKPT_ERROR_MAX]);
int worker_create_fd_from_record(const struct worker_description *w, const struct worker_fd_record *d,
				 char error[CKPT_ERROR_MAX]);

/* compare.c. The error is -EXDEV. */
int worker_verify_against_description(const struct worker_description *w,
				      const struct worker_process_snapshot *parent,
				      char error[CKPT_ERROR_MAX]);

#endif
