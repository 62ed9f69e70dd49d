/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Applications: the set `apps` and the keepers of this node brought together.
 * A name is claimed in the set before its keeper may start it; when the keeper
 * reports the end, or vanishes, the claim goes. Commands: app-start, apps,
 * signal, logs, freeze, thaw.
 */
#ifndef SSI_APPS_H
#define SSI_APPS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "userland/lib/keeper.h"
#include "userland/netd/sets/objects.h"

struct apps;
struct ctl_request;
struct keeper;
struct keepers;
struct netd;

/* What those who build on applications hear of this node's supervisors (keepers.h). */
struct apps_events {
	/* One that nobody starts here. */
	void (*hello)(struct netd *n, struct keeper *k);
	void (*event)(struct netd *n, struct keeper *k, enum keeper_event what, json_t *event);
	void (*gone)(struct netd *n, struct keeper *k);
	void (*unheard)(struct netd *n, const char *name);
	/* apps_reconcile(): after the names of those that ended, before standbys take them. */
	void (*reconcile)(struct netd *n);
};

int apps_start(struct netd *n, const struct apps_events *events);
void apps_stop(struct netd *n);

/* After a rejoin or a start: bring set and keepers in line. */
void apps_reconcile(struct netd *n);
/* That was done: from then on the sets are to be trusted. */
bool apps_settled(const struct netd *n);
/* This node was declared dead: its applications may have been taken over, so
 * they end here before the node speaks again. */
void apps_fence(struct netd *n);

/* Give the name back if it is still this node's; another's is left alone. */
void apps_release(struct netd *n, const char *name);
/* Its program is no more: the same, unless a move decides on the name, or a standby has it by now. */
void apps_release_ended(struct netd *n, const char *name);

/* Its programs call from the node's address (`node`), or no more, when it was started so and has a control group. */
void apps_tell_source(struct netd *n, struct keeper *k, bool node);

/* An application of this node runs: sets it from starting to running, and tries until the cluster has agreed. Else does nothing. */
void apps_publish(struct netd *n, const char *name, uint32_t pid);

/* It was on that node (0: not known) and is no more: its supervisor here, if it has one, will hear nothing else. */
void apps_lost(struct netd *n, const char *name, uint32_t node);

/*
 * As objects_app(), but only if it was started on this node: its supervisor is here, wherever it runs. A netd that does not know its
 * own number yet takes any.
 */
bool apps_started_here(struct netd *n, const char *name, struct app_value *out);
struct keepers *apps_keepers(struct apps *a);

/*
 * The home of an application: whose localhost it knows, wherever it runs. The node where it was first started, unless `ssi-run --home` said
 * another name. Good as long as `v`.
 */
const char *app_home(const struct netd *n, const struct app_value *v);

/* Ends a command about a name that no application has. One of several servers has its node in its name: that is said. */
void apps_fail_unknown(struct netd *n, struct ctl_request *r, const char *name);

/* Tell the user of an application something once (for instance: it listens on
 * the loopback only). */
void apps_say(struct netd *n, const char *name, const char *text);

#endif
