/* SPDX-License-Identifier: GPL-2.0 */
/* Migrates the readers and writers of named pipes (named_pipe.h). */
#ifndef SSI_STREAMS_NAMED_MOVE_H
#define SSI_STREAMS_NAMED_MOVE_H

#include <sys/types.h>

#include "userland/lib/proto/relay/streams.h"

/*
 * Handle STREAMS_TAKE and its variants for the application's `end` of a pipe. Return 0 or -errno, which is -ENOTSUP if it must
 * be relayed like an anonymous pipe, and -EINPROGRESS if the request must be repeated.
 */
int named_move_take(const struct streams_request *rq, int end, int file);
/* Handle STREAMS_CLAIM_PIPE, STREAMS_TAKE_CLOSED_PIPE and STREAMS_GIVE_CLOSED_PIPE. `from` is the client's connection. */
int named_move_claim(const char *app, int file, bool is_creator);
int named_move_take_closed(const char *app, int file);
int named_move_give_closed(const char *app, int from, int file);
/* Has named_move_take() written this saved state? */
bool named_move_has_saved(int file);
/* Handle STREAMS_GIVE from the process `pid`. Return a descriptor of the pipe, or -errno. */
int named_move_give(const char *app, pid_t pid, int file);
/* Call it after outcome_apply(), with the same arguments. */
void named_move_decide(const char *app, enum streams_op op, const char *node);

#endif
