/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Watchdog for local applications that are frozen for a migration, checkpoint or restore (a "pause"). If
 * the operation makes no progress for `pause_ms` (a cluster setting), its owner is told to abort it. This
 * is unrelated to `netctl freeze` (freeze_cmd.h). Runs on the event loop thread.
 */
#ifndef SSI_FREEZE_WATCH_H
#define SSI_FREEZE_WATCH_H

#include <jansson.h>
#include <stdint.h>

struct netd;
struct freeze_watch;

/*
 * Factor by which a local or network disk may be slower than memory. Disk I/O reports no progress, so it
 * gets a longer timeout.
 */
#define FREEZE_DISK_FACTOR 50

enum freeze_for {
	FREEZE_FOR_MOVE,
	FREEZE_FOR_CHECKPOINT,
	FREEZE_FOR_RESTORE,
	FREEZE_NONE, /* the application is running; the timeout covers background work */
};

/*
 * Called once when the timeout expires. `why` describes the timeout without naming the application and is
 * valid only during the call.
 */
typedef void freeze_watch_timeout_fn(void *arg, const char *why);

unsigned int pause_watchdog_timeout_ms(struct netd *n);

/* Start the watchdog. Growth of the directory `images` counts as progress; the string is copied. */
struct freeze_watch *pause_watchdog_start(struct netd *n, const char *app, enum freeze_for what,
					  const char *images, freeze_watch_timeout_fn *over, void *arg);
/*
 * Set the condition that the operation waits for next, phrased to follow "waiting until". Restarts the
 * timeout and extends it by the time needed to restore `bytes`.
 */
__attribute__((format(printf, 3, 4))) void
pause_watchdog_set_wait_condition(struct freeze_watch *p, uint64_t bytes, const char *fmt, ...);
/* Like pause_watchdog_set_wait_condition(), but the operation can no longer be aborted on this node, so no timeout applies. */
__attribute__((format(printf, 2, 3))) void pause_watchdog_wait_without_timeout(struct freeze_watch *p,
									       const char *fmt, ...);
/* Record that the application is now frozen, or running again (FREEZE_NONE). */
void pause_watchdog_set_pause_reason(struct freeze_watch *p, enum freeze_for what);
/* The supervisor reported progress; restart the timeout. */
void pause_watchdog_note_progress(const char *app);
/* Stop the watchdog because the application is running or gone. *p may be NULL, and is set to NULL. */
void pause_watchdog_stop(struct freeze_watch **p);

/*
 * List the pauses that have lasted several seconds, including migrations on other nodes:
 * [{"app","node","for","ms","until","remedy"}].
 */
json_t *pause_watchdog_list_long_pauses(struct netd *n);

#endif
