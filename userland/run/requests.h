/* SPDX-License-Identifier: GPL-2.0 */
/* Connects the supervisor's socket to the code that handles each request of lib/proto/supervisor/supervisor.h. */
#ifndef SSI_RUN_REQUESTS_H
#define SSI_RUN_REQUESTS_H

#include "userland/run/app/control.h"

extern const struct supervisor_handlers request_handlers;

#endif
