/* SPDX-License-Identifier: GPL-2.0 */
/* Supervisor side of the protocol in lib/keeper.h: the socket, requests and replies. */
#ifndef SSI_RUN_KEEPER_H
#define SSI_RUN_KEEPER_H

#include <jansson.h>
#include <stdbool.h>

#include "userland/lib/keeper.h"

/* Identifies a request to reply to. It can be stored, and is safe to use after the connection has closed. */
struct keeper_request {
	unsigned int conn; /* connection serial number; 0 for none */
	json_int_t id;
};

/* Request handler. It owns `fd` (-1 if none was passed) and must reply exactly once, now or later. */
typedef void keeper_op_fn(struct keeper_request rq, json_t *args, int fd);

/*
 * Returns 0, or -errno after printing an error (-EADDRINUSE if a supervisor with this name runs on this
 * node).
 */
int keeper_listen(void);
/* Renames a standby's socket to the application's name, once the standby owns that name. */
int keeper_take_name(void);
void keeper_close(void);
/* Returns true if any client is connected. */
bool keeper_heard(void);

/* Both functions steal the JSON reference. */
void keeper_event(json_t *event);
void keeper_ok(struct keeper_request rq, json_t *fields);
__attribute__((format(printf, 3, 4))) void keeper_error(struct keeper_request rq, const char *remedy,
							const char *fmt, ...);
/* Like keeper_error(), with an error code other than 1. */
void keeper_refuse(struct keeper_request rq, int code, const char *remedy, const char *text);

#endif
