/* SPDX-License-Identifier: GPL-2.0 */
/* The state of one drain. Each step ends with drain_next(), directly or through the timer. */
#ifndef SSI_DRAIN_INT_H
#define SSI_DRAIN_INT_H

#include <jansson.h>
#include <uv.h>

#include "userland/netd/netd.h"
#include "userland/lib/util/json/error_kind.h"

struct ctl_request;
struct placement_snapshot;

struct drain {
	struct netd *netd;
	struct ctl_request *request;
	uint32_t node, target, origin;
	char app[APP_NAME_MAX]; /* the application being migrated */
	json_t *busy;		/* {APP: true if postponed until the others are done} */
	json_t *told;		/* {APP: NODE}: targets already announced to the client */
	json_t *unconfirmed;	/* {APP: [origin, target]}: migrations without a report of success */
	enum error_kind
		last_resort; /* a loss whose acceptance would give the application a target, or KIND_NONE */
	bool changed;	     /* the node was not drained before */
	bool until_boot;
	bool dry_run;		 /* the node is not marked, and `moved` has the results of dry runs */
	bool keep;		 /* an administrator has asked for the drain, which is not yet recorded */
	bool closed;		 /* the client disconnected */
	json_t *moved;		 /* results of the migrations */
	json_t *movable;	 /* {APP: its target}: applications whose dry run has passed */
	json_t *partners;	 /* see partners.h */
	json_t *stayed;		 /* {APP: {"app","reason","remedy"}} */
	json_t *tried;		 /* {"APP NODE": true}: targets that refused an application */
	json_t *refusal;	 /* {APP: {"reason","remedy"}}: the last target's refusal */
	json_t *idle;		 /* {APP: APP}: backends that stay, with no clients left */
	json_t *timed_out;	 /* {APP: APP}: backends that stay, with clients after --drain-timeout */
	json_t *awaited;	 /* {APP: true}: backends for whose clients the drain has waited */
	json_t *shadows;	 /* {APP: the last notice about its shadow} */
	json_t *second_shadows;	 /* see second_shadow.h */
	int64_t timeout_s;	 /* --drain-timeout, or -1 */
	bool is_shutdown;	 /* systemd limits the time, so the timeouts of the services do not apply */
	uint64_t share_until_ms; /* uv_now() deadline for SHARE_MS, 0 until first needed */
	uint64_t since_ms;	 /* uv_now() at the start */
	uint64_t emptied_ms;	 /* uv_now() when only the routers were left to wait for, or 0 */
	uint64_t closed_ms;	 /* uv_now() when the wait for closed connections began, or 0 */
	int max_pause_ms;	 /* limit for each estimated freeze, or 0 */
	loss_set accept;
	uv_timer_t retry;
};

/* ---- drain.c ---- */

struct drain *drain_new(struct netd *n, bool dry_run);
void drain_free(struct drain *d);
/* `name` is that of an application or a VIP. */
void drain_set_stayed(struct drain *d, const char *name, const char *reason, const char *remedy);
bool drain_is_called_off(const struct drain *d);
void drain_send_event(struct drain *d, const char *what);
/* The application is busy, so handle the others first. */
void drain_postpone(struct drain *d);
/* Leave the application on the node, and continue with the others. */
void drain_skip(struct drain *d, const char *reason, const char *remedy);
void drain_next(struct drain *d);
/* Finds the partners of the applications, and then starts the loop. */
void drain_run(struct drain *d);

/* ---- drain_migration.c ---- */

/* A migration can complete after its source has failed. Returns true if the origin of such a one is being recorded. */
bool drain_record_unconfirmed(struct drain *d);
void drain_choose(struct drain *d);

/* ---- drain_plan.c ---- */

/* Applies the migrations that a dry run has chosen so far. */
void drain_account_for_forecast(struct drain *d, struct placement_snapshot *p);
/* Closes the nodes that would needlessly separate the current application from its partners. */
void drain_close_for_partners(struct drain *d, struct placement_snapshot *p);

/* ---- drain_rules.c ---- */

/* Considers the command's --accept and that of the application's service. */
bool drain_accepts(const struct drain *d, const char *app, enum error_kind kind);
/* Closes the nodes on which the current application would break --apart or exceed the reservations. */
void drain_close_for_rules(struct drain *d, struct placement_snapshot *p);
/* Like drain_skip(), for an application that only such nodes could take. */
void drain_refuse_last_resort(struct drain *d);
/* Adds an event to the history if their loss is accepted, as at a shutdown. netctl refuses it otherwise. */
void drain_record_waiting_jobs(struct drain *d);

/* ---- drain_clients.c ---- */

/* Counts the remaining connections of the current application, which is a backend. */
void drain_count(struct drain *d);
int drain_clients_start(struct netd *n);

/* ---- drain_waits.c ---- */

bool drain_may_wait_for_shadows(struct drain *d);
/* Steals `notice`, and omits a repetition. */
void drain_tell_about_shadow(struct drain *d, const char *app, json_t *notice);
/* Lists the shadows that cannot be replaced with the applications that stay. */
void drain_list_last_shadows(struct drain *d);
/* True while the drain must wait for an earlier incoming migration, a director handover, a shadow, the routers or closed connections. */
bool drain_awaits(struct drain *d);

#endif
