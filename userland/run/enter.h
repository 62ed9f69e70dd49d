/* SPDX-License-Identifier: GPL-2.0 */
/* Sessions of `netctl enter`; see lib/proto/supervisor/enter.h. A session is a worker, like a health check. */
#ifndef SSI_RUN_ENTER_H
#define SSI_RUN_ENTER_H

#include "userland/run/app/control.h"

/* In `ssi-run --remote`: passes the stream to the application's supervisor. Prints any error. */
void enter_forward(json_t *request, int stream);
void enter_request(struct supervisor_request rq, json_t *args, int fd);
/* Ends all sessions if the request `op` precedes a dump, because they cannot migrate. */
void enter_before(const char *op, json_t *args);

#endif
