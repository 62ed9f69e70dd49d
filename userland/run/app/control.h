/* SPDX-License-Identifier: GPL-2.0 */
/* Supervisor side of the protocol in lib/proto/supervisor/supervisor.h: the socket, requests and replies. */
#ifndef SSI_RUN_SUPERVISOR_H
#define SSI_RUN_SUPERVISOR_H

#include <jansson.h>

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/json/error_kind.h"

/* Identifies a request to reply to. It can be stored, and is safe to use after the connection has closed. */
struct supervisor_request {
	unsigned int conn; /* connection serial number; 0 for none */
	json_int_t id;
};

#define SUPERVISOR_SELF (~0U) /* the `conn` of a request that the supervisor makes to itself */

/* Request handler. It owns `fd` (-1 if none was passed) and must reply exactly once, now or later. */
typedef void supervisor_op_fn(struct supervisor_request rq, json_t *args, int fd);

struct supervisor_handlers {
	json_t *(*hello)(void); /* returns the first line for a new connection */
	supervisor_op_fn *request;
	void (*closed)(unsigned int conn);
	void (*own_reply)(json_t *line); /* borrows the reply to a request of SUPERVISOR_SELF */
};

/*
 * Returns 0, or -errno after printing an error (-EADDRINUSE if a supervisor with this name runs on this
 * node).
 */
int supervisor_listen(const struct supervisor_handlers *handlers);
/* Replaces the directories that other applications must not use on this node; see data_dirs.h. */
void supervisor_note_data(char *const *dirs);
void supervisor_close(void);
/* Returns true if another supervisor on this node only keeps a shadow under the application's name. */
bool supervisor_meets_shadow(bool discards);
/* While `on` is set, new requests and connections wait in the kernel. */
void supervisor_hold_requests(bool on);
/* Returns true if any client is connected. */
bool supervisor_has_client(void);

/* Both functions steal the JSON reference. */
void supervisor_event(json_t *event);
void supervisor_ok(struct supervisor_request rq, json_t *fields);
__attribute__((format(printf, 4, 5))) void supervisor_refuse(struct supervisor_request rq,
							     enum error_kind kind, const char *remedy,
							     const char *fmt, ...);
#define supervisor_error(rq, ...) supervisor_refuse(rq, KIND_FAILED, __VA_ARGS__)

#endif
