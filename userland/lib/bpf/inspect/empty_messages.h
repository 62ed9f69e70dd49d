/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_EMPTY_MESSAGES_H
#define SSI_EMPTY_MESSAGES_H

#include <stddef.h>
#include <stdint.h>

/*
 * Finds the zero-length messages queued on a UNIX socket in this network namespace. MSG_PEEK cannot do
 * this, because it returns such a message only once.
 *
 * Stores their zero-based queue positions in `at`, whose `max` entries must include one spare, and the
 * total number of queued messages in *all. Returns the number of empty messages, or -errno if the kernel
 * lacks support.
 */
int empty_messages(int fd, uint32_t *at, size_t max, uint32_t *all);

#endif
