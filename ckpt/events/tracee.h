/* SPDX-License-Identifier: GPL-2.0 */
/* For code that is the tracer of the application's threads: the library in CRIU, and memory/inject.c. */
#ifndef SSI_CKPT_EVENTS_TRACEE_H
#define SSI_CKPT_EVENTS_TRACEE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "ckpt/task/registers.h"

/* Appends a record to a file in the image directory. Does nothing unless CRIU is writing a dump. */
void tracee_save(const char *file, const void *record, size_t size);

/* blocked_calls.c. blocked_call_resume() is the last change before a detach, and includes vectors_restore(). */
void blocked_call_note(pid_t tid);
void blocked_call_resume(pid_t tid);

/* vectors.c. If vectors_note() returns false, the thread has registers that cannot be saved and must not be changed. */
bool vectors_note(pid_t tid);
void vectors_restore(pid_t tid);

#endif
