/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Logging to stderr, one line per message, with the syslog priority prefix "<N>" if stderr is the journal.
 * The last LOG_RING_LINES lines are also kept in a ring buffer for `netctl logs` and `netctl watch`. Not
 * thread-safe: each process logs from one thread.
 */
#ifndef SSI_LOG_H
#define SSI_LOG_H

#include <syslog.h>

#define LOG_RING_LINES 512

/* Call once. `name` is not copied; it prefixes each line unless stderr is the journal. */
void log_init(const char *name, int max_priority);

__attribute__((format(printf, 2, 3))) void log_line(int priority, const char *fmt, ...);

#define log_err(...)	log_line(LOG_ERR, __VA_ARGS__)
#define log_warn(...)	log_line(LOG_WARNING, __VA_ARGS__)
#define log_notice(...) log_line(LOG_NOTICE, __VA_ARGS__)
#define log_info(...)	log_line(LOG_INFO, __VA_ARGS__)
#define log_debug(...)	log_line(LOG_DEBUG, __VA_ARGS__)

/* Calls `fn` for each line in the ring buffer, oldest first. `line` is valid only during the call. */
void log_ring_walk(void (*fn)(void *arg, const char *line), void *arg);

#endif
