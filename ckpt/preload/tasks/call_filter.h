/* SPDX-License-Identifier: GPL-2.0 */
/*
 * CRIU would restore the filter of lib/image/call_filter.h without its listener. A dump therefore omits that filter, and the
 * restored processes inherit a new one.
 */
#ifndef SSI_CKPT_PRELOAD_CALL_FILTER_H
#define SSI_CKPT_PRELOAD_CALL_FILTER_H

#include <sys/ptrace.h>
#include <sys/types.h>

/* Answers PTRACE_SECCOMP_GET_FILTER or PTRACE_SECCOMP_GET_METADATA as if the thread lacked the filter. */
long call_filter_trace_others(enum __ptrace_request request, pid_t tid, long addr, void *data);
/* Call in each restored process before it forks. */
void call_filter_renew(void);

#endif
