/* SPDX-License-Identifier: GPL-2.0 */
/* For code that is the tracer of the application's threads: the library in CRIU, and memory/inject.c. */
#ifndef SSI_CKPT_EVENTS_TRACEE_H
#define SSI_CKPT_EVENTS_TRACEE_H

#include <stddef.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>

/* The plain system call. Unlike ptrace(3), it stores the result of a PEEK request in `data`. */
#define trace(request, tid, addr, data) \
	syscall(SYS_ptrace, (long)(request), (long)(tid), (long)(addr), (long)(data))

/* Appends a record to a file in the image directory. Does nothing unless CRIU is writing a dump. */
void tracee_save(const char *file, const void *record, size_t size);

/* blocked_calls.c */
void blocked_call_note(pid_t tid);
void blocked_call_resume(pid_t tid);

#endif
