// SPDX-License-Identifier: GPL-2.0
/*
 * Detects failures of libraft's background file operations: renaming a finished segment, and truncating
 * entries that conflict with the leader's. libraft ignores these failures and reports them only to its
 * tracer. The next start would then find gaps between segments, or entries at the wrong index. A test
 * checks the matched strings against the library.
 */
#include <string.h>

#include "kddm_log.h"

static bool starts_with(const char *text, const char *with)
{
	return !strncmp(text, with, strlen(with));
}

/*
 * New entries would be appended after the ones that should have been truncated, so mark the log as
 * unusable, also across a restart.
 */
static void mark_log_damaged(struct kddm_log *log)
{
	kddm_log_fail(log, "cannot truncate entries that conflict with the leader's log");
	log->damaged = true;
	kddm_mark_acked(log->mark, UINT64_MAX);
}

void kddm_log_trace(struct kddm_log *log, const char *text)
{
	if (starts_with(text, "truncate segment "))
		__atomic_store_n(&log->unnamed, true, __ATOMIC_RELAXED);
	else if (!strcmp(text, "uv truncate work cb"))
		__atomic_store_n(&log->cutting, true, __ATOMIC_RELAXED);
	else if (!strcmp(text, "uv truncate work cb ok"))
		__atomic_store_n(&log->cutting, false, __ATOMIC_RELAXED);
	else if (starts_with(text, "uv truncate after work cb") &&
		 __atomic_load_n(&log->cutting, __ATOMIC_RELAXED))
		mark_log_damaged(log); /* this message comes from the event loop thread */
}
