/* SPDX-License-Identifier: GPL-2.0 */
/* Sessions of `netctl enter`; see lib/proto/supervisor/enter.h. A session is a worker, like a health check. */
#ifndef SSI_RUN_ENTER_H
#define SSI_RUN_ENTER_H

#include "userland/run/app/control.h"

/* In `ssi-run --remote`: passes the stream to the application's supervisor. Prints any error. */
void enter_forward(json_t *request, int stream);
void enter_end_sessions(void);

#endif
