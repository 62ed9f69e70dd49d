/* SPDX-License-Identifier: GPL-2.0 */
/* The messages that concern the control socket itself; begin.h describes the macros. */
#if !defined(SSI_MESSAGES_CTL_H) || defined(MESSAGE_LIST_AGAIN)
#define SSI_MESSAGES_CTL_H
/* clang-format off */
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/messages/begin.h"

MESSAGE(watch_arguments,
	MAYBE_NUMBER(since, "since", 0, INT64_MAX - 1, "The sequence number after which to begin. The default is the latest.")
	FIELD(array, kinds, "kinds", "The kinds of events. The default is all kinds."))
CTL_OP(watch, "watch", watch_arguments, "Sends events with seq, time and kind until the client disconnects.")

#include "userland/lib/proto/messages/end.h"
#endif
