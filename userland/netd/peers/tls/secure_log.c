// SPDX-License-Identifier: GPL-2.0
/* Rate-limited logging of connection errors; see secure_log.h. */
#include "secure_log.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/log.h"

#define OTHERS 0 /* index of the shared overflow entry */

void peer_log_strip_port(const char *peer, char host[64])
{
	size_t len = strcspn(peer, peer[0] == '[' ? "]" : ":");

	if (!strncmp(peer, "tipc", 4)) /* TIPC addresses have no port */
		len = strlen(peer);
	snprintf(host, 64, "%.*s", (int)(len < 63 ? len : 63), peer[0] == '[' ? peer + 1 : peer);
	host[strcspn(host, "]")] = 0;
}

static void log_suppressed(struct peer_log_ratelimit *l, size_t i)
{
	if (l->entry[i].more)
		log_warn("%s: %s (repeated %u times in %u s)",
			 l->entry[i].host[0] ? l->entry[i].host : "other addresses", l->entry[i].message,
			 l->entry[i].more, SECURE_LOG_MS / 1000);
}

void peer_log_report_suppressed(struct peer_log_ratelimit *l, uint64_t now_ms)
{
	for (size_t i = 0; i < SECURE_LOG_ENTRIES; i++) {
		if (!l->entry[i].cause || now_ms - l->entry[i].since_ms < SECURE_LOG_MS)
			continue;
		log_suppressed(l, i);
		if (l->entry[i].more) { /* still recurring: start another interval */
			l->entry[i].more = 0;
			l->entry[i].since_ms = now_ms;
		} else {
			l->entry[i].cause = nullptr;
		}
	}
}

/* Returns the entry for this cause and host, else a free entry, else the overflow entry. */
static size_t find_entry(const struct peer_log_ratelimit *l, const char *cause, const char *host)
{
	size_t free_one = OTHERS;

	for (size_t i = OTHERS + 1; i < SECURE_LOG_ENTRIES; i++) {
		if (!l->entry[i].cause)
			free_one = free_one ? free_one : i;
		else if (!strcmp(l->entry[i].cause, cause) && !strcmp(l->entry[i].host, host))
			return i;
	}
	return free_one;
}

void peer_log_ratelimited(struct peer_log_ratelimit *l, uint64_t now_ms, const char *peer, const char *cause,
			  const char *text)
{
	char host[64];
	size_t i;

	peer_log_strip_port(peer, host);
	i = find_entry(l, cause, host);
	if (l->entry[i].cause) {
		l->entry[i].more++;
		return;
	}
	l->entry[i].cause = cause;
	l->entry[i].since_ms = now_ms;
	l->entry[i].more = 0;
	snprintf(l->entry[i].message, sizeof(l->entry[i].message), "%s", text ? text : cause);
	snprintf(l->entry[i].host, sizeof(l->entry[i].host), "%s", i == OTHERS ? "" : host);
	log_warn("%s: %s", host, l->entry[i].message);
}
