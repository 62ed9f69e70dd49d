/* SPDX-License-Identifier: GPL-2.0 */
/* Helpers for replaying the socket queues saved by queues.c on the node where the program resumes. */
#ifndef CKPT_REPLAY_H
#define CKPT_REPLAY_H

#include <sys/socket.h>

#include "userland/lib/proto/formats/queued.h"

/* Replays one record. Returns 0, or -errno if the record is lost. */
typedef int (*replay_fn)(void *arg, const struct queued *q, const uint8_t *data);

/*
 * Calls fn for every record in dir/name, continuing after errors. Returns the first error, or 0. A missing
 * file is not an error.
 */
int replay_each(const char *dir, const char *name, replay_fn fn, void *arg);

/* Converts an address from a record to a sockaddr and returns its length. */
socklen_t replay_address(struct sockaddr_storage *out, uint8_t family, const uint8_t addr[16], __be16 port);

#endif
