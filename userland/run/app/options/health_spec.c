// SPDX-License-Identifier: GPL-2.0
/* Parses and serializes the health check configuration; see health_spec.h. */
#include "userland/run/app/options/health_spec.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

/* Returns the length of the "SCHEME:" with which `what` begins, or 0. No usual command begins like this. */
static size_t scheme_len(const char *what)
{
	size_t len = 0;

	while (isalnum((unsigned char)what[len]) || what[len] == '+' || what[len] == '-')
		len++;
	return len && what[len] == ':' ? len + 1 : 0;
}

static enum health_kind scheme_kind(const char *what)
{
	if (!strncmp(what, "tcp:", 4))
		return HEALTH_TCP;
	if (!strncmp(what, "http:", 5))
		return HEALTH_HTTP;
	return strncmp(what, "https:", 6) ? HEALTH_NONE : HEALTH_HTTPS;
}

enum health_kind health_kind(const char *what, int *port, const char **path, const char **why)
{
	enum health_kind kind = scheme_kind(what);
	const char *digits = what + scheme_len(what);
	char *end;
	long n;

	*why = "specify a command, tcp:PORT, http:PORT/PATH or https:PORT/PATH";
	if (!*what || strlen(what) >= HEALTH_WHAT_MAX)
		return HEALTH_NONE;
	if (digits == what)
		return HEALTH_COMMAND;
	n = strtol(digits, &end, 10);
	if (kind == HEALTH_NONE || !isdigit((unsigned char)*digits) || n < 1 || n > 65535 ||
	    (*end && (kind == HEALTH_TCP || *end != '/')))
		return HEALTH_NONE;
	*why = "the path must not contain spaces; write %20";
	if (end[strcspn(end, " \t\r\n")])
		return HEALTH_NONE;
	*port = (int)n;
	*path = *end ? end : "/";
	return kind;
}

void health_defaults(struct health_spec *h)
{
	h->interval_ms = h->interval_ms ?: HEALTH_INTERVAL_DEFAULT;
	h->timeout_ms = h->timeout_ms ?: HEALTH_TIMEOUT_DEFAULT;
	h->failures = h->failures ?: HEALTH_FAILURES_DEFAULT;
}

json_t *health_to_json(const struct health_spec *h)
{
	return json_pack("{ss* si si si sb}", "what", h->what, "interval_ms", h->interval_ms, "timeout_ms",
			 h->timeout_ms, "failures", h->failures, "served", h->served);
}

static int between(json_t *from, const char *key, int min, int max)
{
	json_int_t n = field_int(from, key);

	return n < min || n > max ? 0 : (int)n;
}

void health_from_json(struct health_spec *h, json_t *from)
{
	/* Up to release 0.6, checkpoints and hellos have an HTTPS check in "https". */
	const char *what = field_string(from, "https") ?: field_string(from, "what");
	const char *path, *why;
	int port;

	h->what = what && health_kind(what, &port, &path, &why) != HEALTH_NONE ? must(strdup(what)) : nullptr;
	h->interval_ms = between(from, "interval_ms", HEALTH_MS_MIN, HEALTH_MS_MAX);
	h->timeout_ms = between(from, "timeout_ms", HEALTH_MS_MIN, HEALTH_MS_MAX);
	h->failures = between(from, "failures", 1, HEALTH_FAILURES_MAX);
	h->served = field_true(from, "served");
	health_defaults(h);
}
