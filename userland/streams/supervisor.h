/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Watches the process that must report the outcome of a frozen application's migration, in case that
 * process is killed. On the source node it is the supervisor. On the target node it is the restore worker or
 * the CRIU process that first requests a socket; both die with their supervisor.
 */
#ifndef SSI_STREAMS_SUPERVISOR_H
#define SSI_STREAMS_SUPERVISOR_H

#include "userland/lib/proto/relay/streams.h"
#include "userland/streams/loop.h"

struct supervisor {
	struct supervisor *next;
	char app[STREAMS_APP_MAX];
	struct watch watch; /* a pidfd, readable once the process has exited */
};

/*
 * Watch the peer process of `sock` for `app`. If the process exits before supervisor_forget(), `ended` is
 * called with the struct supervisor.
 */
void supervisor_note(const char *app, int sock, void (*ended)(void *supervisor, uint32_t events));
bool supervisor_is_known(const char *app);
bool supervisors_any(void);
/* Stop watching, because the outcome has been reported or never will be. */
void supervisor_forget(const char *app);

#endif
