/* SPDX-License-Identifier: GPL-2.0 */
/* Helpers for replies from peers and supervisors. A reply is either a result or an error_new() object. */
#ifndef SSI_ANSWER_H
#define SSI_ANSWER_H

#include <jansson.h>

#include "userland/lib/util/json/error_kind.h"

/* Build an error reply with the code CTL_FAILED. `remedy` may be NULL. */
__attribute__((format(printf, 3, 4))) json_t *answer_error_of(enum error_kind kind, const char *remedy,
							      const char *fmt, ...);
#define answer_error(...) answer_error_of(KIND_FAILED, __VA_ARGS__)
/* Like blocker_new(), for a blocker or a note that concerns no single process. */
__attribute__((format(printf, 4, 5))) json_t *answer_blocker(enum error_kind kind, const char *path,
							     const char *remedy, const char *fmt, ...);
/*
 * Describe a failed supervisor_send_request() or peer_call() in one line. `error` may be NULL. The string is valid
 * until the next call.
 */
const char *rpc_reply_describe_failure(int status, json_t *error);

#endif
