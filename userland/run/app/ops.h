/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Declares the handler of each request in lib/proto/supervisor/message_list.h. A handler owns `fd`, which is -1 if none
 * was passed, and replies exactly once, now or later. Its caller has checked the permitted states.
 */
#ifndef SSI_RUN_OPS_H
#define SSI_RUN_OPS_H

#include "userland/lib/proto/messages/message.h"
#include "userland/run/app/control.h"

#define SUPERVISOR_OP(id, name, type, ...) \
	void op_##id(struct supervisor_request rq, const struct type *args, int fd);
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/supervisor/message_list.h"

#endif
