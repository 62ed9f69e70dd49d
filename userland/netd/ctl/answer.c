// SPDX-License-Identifier: GPL-2.0
/* Builds and describes error replies. */
#include "answer.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "ctl.h"
#include "userland/lib/proto/messages/message.h"

json_t *answer_error_of(enum error_kind kind, const char *remedy, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	return ENCODE(error_reply, text, remedy, CTL_FAILED, kind ?: KIND_FAILED);
}

json_t *answer_blocker(enum error_kind kind, const char *path, const char *remedy, const char *fmt, ...)
{
	char reason[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(reason, sizeof(reason), fmt, ap);
	va_end(ap);
	return blocker_new(kind, 0, -1, path, reason, remedy);
}

const char *rpc_reply_describe_failure(int status, json_t *error)
{
	static char text[512];
	const char *why = DECODE(error_reply, error).text;

	snprintf(text, sizeof(text), "%s",
		 why			? why
		 : status == -ETIMEDOUT ? "the request timed out"
		 : status == -ENOTCONN	? "the supervisor disconnected"
		 : status == -EHOSTDOWN ? "the node cannot be reached"
		 : status == -EAGAIN	? "no quorum"
					: strerror(-status));
	return text;
}
