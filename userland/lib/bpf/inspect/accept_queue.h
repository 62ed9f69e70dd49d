/* SPDX-License-Identifier: GPL-2.0 */
/* Reads the accept queue of a UNIX socket without changing it. */
#ifndef SSI_ACCEPT_QUEUE_H
#define SSI_ACCEPT_QUEUE_H

#include <stdint.h>
#include <sys/types.h>

#include "bpf/migrate/accept_queue.h"

/* `client` is the `pid` of struct queued_connection. The groups follow the messages. */
typedef void accept_queue_fn(void *arg, pid_t client, const struct waiting_connection *c,
			     const uint8_t *messages);

/*
 * Calls fn for each connection, oldest first. `listener` is the inode of a socket that process `pid` has
 * open. The first call loads a BPF program, which takes a few milliseconds. Returns 0 or -errno.
 */
int accept_queue_each(pid_t pid, ino_t listener, accept_queue_fn *fn, void *arg);

#endif
