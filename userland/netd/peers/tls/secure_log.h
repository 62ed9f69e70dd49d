/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Rate limiting of log messages that unauthenticated peers can trigger. There is one line per cause and
 * address every ten seconds, and the next line reports how many were suppressed. Output is bounded in all
 * cases: addresses that do not fit in the table share one entry.
 */
#ifndef SSI_SECURE_LOG_H
#define SSI_SECURE_LOG_H

#include <stdint.h>

#define SECURE_LOG_MS	   10000
#define SECURE_LOG_ENTRIES 64

struct peer_log_ratelimit {
	struct {
		const char *cause; /* static string; NULL: the entry is free */
		char host[64];	   /* "" for the shared overflow entry */
		uint64_t since_ms;
		unsigned int more; /* suppressed messages not yet reported */
		char message[160]; /* the message, without the address */
	} entry[SECURE_LOG_ENTRIES];
};

/*
 * Log a message about `peer`, an address with or without a port. `cause` must be a static string; messages
 * with the same cause are counted together. Logs `text` if it is not NULL, else `cause`.
 */
void peer_log_ratelimited(struct peer_log_ratelimit *l, uint64_t now_ms, const char *peer, const char *cause,
			  const char *text);
/* Report suppressed messages and expire old entries. Call periodically. */
void peer_log_report_suppressed(struct peer_log_ratelimit *l, uint64_t now_ms);
/* Strip the port from `peer`. Limits apply per resulting address. */
void peer_log_strip_port(const char *peer, char host[64]);

#endif
