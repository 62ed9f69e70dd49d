// SPDX-License-Identifier: GPL-2.0
/* Builds and describes error replies. */
#include "answer.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "ctl.h"
#include "userland/lib/util/json_fields.h"

json_t *answer_error_of(enum error_kind kind, const char *remedy, const char *fmt, ...)
{
	char text[512];
	va_list ap;
	json_t *o;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	o = json_pack("{sssi}", "error", text, "code", CTL_FAILED);
	if (remedy)
		json_object_set_new(o, "remedy", json_string(remedy));
	return error_set_kind(o, kind ?: KIND_FAILED);
}

const char *rpc_reply_describe_failure(int status, json_t *error)
{
	static char text[512];
	const char *why = field_string(error, "error");

	snprintf(text, sizeof(text), "%s",
		 why			? why
		 : status == -ETIMEDOUT ? "the request timed out"
		 : status == -ENOTCONN	? "the supervisor disconnected"
		 : status == -EHOSTDOWN ? "the node cannot be reached"
		 : status == -EAGAIN	? "no quorum"
					: strerror(-status));
	return text;
}
