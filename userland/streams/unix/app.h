/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Per-application state: its proxy endpoints on this node, and the carriers that connect them to their peer
 * endpoints.
 */
#ifndef SSI_STREAMS_APP_H
#define SSI_STREAMS_APP_H

#include <stddef.h>
#include <sys/queue.h>

#include "userland/lib/proto/relay/streams.h"

struct endpoint;
struct carrier;

struct app {
	LIST_ENTRY(app) entry;
	char name[STREAMS_APP_MAX];
	LIST_HEAD(, endpoint) endpoints;
	LIST_HEAD(, carrier) carriers;
	uint64_t home,
		/* away from home: the last home instance that connected, and its carrier's serial number */
		carrier;
	size_t undecided; /* number of endpoints awaiting the outcome of a migration */
	bool here;	  /* the application has migrated to this node and runs here */
	bool leaves;	  /* the application is frozen or about to be; see endpoint_rests() */
};

LIST_HEAD(apps, app);
extern struct apps apps;

/* Return NULL if this node has no state for the application. */
struct app *app_find(const char *name);
/*
 * Like app_find(), but create the entry if needed. An unused entry is freed only when the next one is
 * created.
 */
struct app *app_get(const char *name);

#endif
