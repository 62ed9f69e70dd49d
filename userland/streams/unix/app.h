/* SPDX-License-Identifier: GPL-2.0 */
/* The proxy endpoints that concern an application, and its processes on this node. */
#ifndef SSI_STREAMS_APP_H
#define SSI_STREAMS_APP_H

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/queue.h>

#include "userland/lib/proto/relay/streams.h"

struct endpoint;

struct app {
	LIST_ENTRY(app) entry;
	char name[STREAMS_APP_MAX];
	LIST_HEAD(, endpoint) owned;   /* it is their local program */
	LIST_HEAD(, endpoint) facing;  /* it is their remote program */
	char node[STREAMS_NODE_MAX];   /* from which it was last heard, or "" */
	char target[STREAMS_NODE_MAX]; /* of the migration that is about to freeze it here, or "" */
	json_t *sockets;	       /* see app_has_socket(); owned */
	bool here;   /* the application has arrived on this node, or netd has said that it runs here */
	bool leaves; /* the application is frozen or about to be; see endpoint_rests() */
};

struct app_name {
	char text[STREAMS_APP_MAX];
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
/* Return the application of a process, which is "" if it has none. */
struct app_name app_of_process(pid_t pid);
/* Does the application have this socket? Its descriptors are read once for each `target`. */
bool app_has_socket(struct app *a, uint32_t inode);
/* An empty name means that no migration is about to freeze the application. */
void app_set_target(struct app *a, const char *node);

#endif
