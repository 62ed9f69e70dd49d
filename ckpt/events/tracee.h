/* SPDX-License-Identifier: GPL-2.0 */
/* For code that is the tracer of the application's threads: the library in CRIU, memory/source/pause.c and the continuer. */
#ifndef SSI_CKPT_EVENTS_TRACEE_H
#define SSI_CKPT_EVENTS_TRACEE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/task/registers.h"

/* Appends a record to a file in the image directory. Does nothing unless CRIU is writing a dump. */
void tracee_append_image_record_if_dumping(const char *file, const void *record, size_t size);

/* Writes whole words. Unlike process_vm_writev(), this grows the stack, and writes to a page that is not writable. */
bool tracee_write(pid_t tid, uint64_t at, const void *data, size_t size);

/* Returns a duplicate of the thread's descriptor, or -1. */
int tracee_duplicate_fd(pid_t tid, int fd);

/* blocked_calls.c. blocked_syscall_prepare_restart() is the last change before a detach, and includes vector_registers_restore(). */
void blocked_syscall_save_for_thread(pid_t tid);
void blocked_syscall_prepare_restart(pid_t tid);

/* vectors.c. If vector_registers_save() returns false, the thread has registers that cannot be saved and must not be changed. */
bool vector_registers_save(pid_t tid);
void vector_registers_restore(pid_t tid);

#endif
