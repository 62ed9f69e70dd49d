/* SPDX-License-Identifier: GPL-2.0 */
/* The proxy endpoints that concern an application, and its processes on this node. */
#ifndef SSI_STREAMS_APP_H
#define SSI_STREAMS_APP_H

#include <stdio.h>
#include <sys/queue.h>

#include "userland/lib/proto/relay/streams.h"

struct endpoint;

struct app {
	LIST_ENTRY(app) entry;
	char name[STREAMS_APP_MAX];
	LIST_HEAD(, endpoint) owned;  /* it is their local program */
	LIST_HEAD(, endpoint) facing; /* it is their remote program */
	char node[STREAMS_NODE_MAX];  /* from which it was last heard, or "" */
	bool here;   /* the application has arrived on this node, or netd has said that it runs here */
	bool leaves; /* the application is frozen or about to be; see endpoint_rests() */
};

LIST_HEAD(apps, app);
extern struct apps apps;

/* Return NULL if this node has no state for the application. */
struct app *app_find(const char *name);
/* Like app_find(), but create the entry if needed. Return NULL for an empty name. */
struct app *app_get(const char *name);
/* Free the entries that have no endpoints and await no outcome. */
int64_t apps_turn(int64_t now_ms);
/* Open the list of the application's PIDs. Return NULL if it has no cgroup here. */
FILE *app_open_processes(const char *name);

#endif
