/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Application management: keeps the replicated `apps` table consistent with the supervisors on this node. A
 * name must be claimed in the table before the supervisor may start the program. The name is released when
 * the supervisor reports the exit or disappears. Commands: app-start, apps, signal, logs, freeze, thaw.
 */
#ifndef SSI_APPS_H
#define SSI_APPS_H

#include <jansson.h>
#include <stdint.h>

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/netd/tables/records/objects.h"

struct apps_subsystem;
struct ctl_request;
struct supervisor;
struct supervisors;
struct netd;

/* Callbacks that pass events from this node's supervisors (supervisors.h) to higher subsystems. */
struct apps_supervisor_callbacks {
	/* A supervisor connected that no pending app-start request is waiting for. */
	void (*hello)(struct netd *n, struct supervisor *k);
	void (*event)(struct netd *n, struct supervisor *k, enum supervisor_event what, json_t *event);
	void (*gone)(struct netd *n, struct supervisor *k);
	void (*unheard)(struct netd *n, const char *name);
	/*
	 * Called by apps_reconcile_with_supervisors() after it releases the names of exited applications and before waiting starts
	 * claim them.
	 */
	void (*reconcile)(struct netd *n);
	/* Returns true if the start has to wait for `done`, which gets NULL or a borrowed answer_error(). */
	bool (*await_volume)(struct netd *n, const char *app, void (*done)(void *arg, json_t *error),
			     void *arg);
};

int apps_subsystem_start(struct netd *n, const struct apps_supervisor_callbacks *events);
void apps_subsystem_stop(struct netd *n);

/* Reconcile the `apps` table with the local supervisors after netd starts or rejoins the cluster. */
void apps_reconcile_with_supervisors(struct netd *n);
/* Stops acting on the tables until the next apps_reconcile_with_supervisors(), because a join replays their history. */
void apps_suspend_until_next_reconcile(struct netd *n);
/* True once apps_reconcile_with_supervisors() has run. From then on the replicated tables can be trusted. */
bool apps_initial_reconcile_is_done(const struct netd *n);

/* Release the name if this node still owns it. */
void apps_release_name_claim(struct netd *n, const char *name);
/*
 * Release the name of an exited application, unless a migration is in progress or a local start already owns
 * the name.
 */
void apps_release_name_claim_after_exit(struct netd *n, const char *name);

/* Applies `--source node` or `--source VIP` to the application's cgroup if it has one, or undoes that. */
void apps_apply_source_option(struct netd *n, struct supervisor *k, bool on);

/*
 * Change a local application from starting to running, retrying until the change is committed. Does nothing
 * in any other state.
 */
void apps_mark_running(struct netd *n, const char *name, uint32_t pid);

/*
 * Tell the local supervisor, if there is one, that its migrated application is gone from `node` (0 if
 * unknown). The supervisor has no other way to find out.
 */
void apps_notify_supervisor_app_lost(struct netd *n, const char *name, uint32_t node);

/*
 * Like tables_read_app_record(), but matches only applications that were started on this node. Their original
 * supervisor stays here wherever they run. If netd does not know its own node number yet, any application
 * matches.
 */
bool apps_lookup_if_started_here(struct netd *n, const char *name, struct app_record *out);
struct supervisors *apps_get_supervisor_connections(struct apps_subsystem *a);

/*
 * Returns the application's home node, whose localhost the application sees wherever it runs. This is the
 * node where it was first started, unless `ssi-run --home` named another. The string is valid as long as
 * `v`.
 */
const char *app_home_node(const struct netd *n, const struct app_record *v);

/*
 * Fail a request that names an unknown application. If load-balanced backends called NAME@NODE exist, the
 * remedy suggests one of them.
 */
void apps_reply_unknown_app_error(struct netd *n, struct ctl_request *r, const char *name);

/*
 * Show a one-time message to the application's user, for example a warning that it listens only on
 * loopback.
 */
void apps_show_message_to_user(struct netd *n, const char *name, const char *text);

/*
 * Tell the application's user why it does not get a port. An application that has only just
 * started is terminated, so that its ssi-run fails, and so is one that believes that it has the port.
 */
void apps_warn_or_kill_on_port_refusal(struct netd *n, const char *name, const char *text, bool is_unaware);

#define APPS_WAITING_SIZE 256
/* Returns the names of the applications whose restart waits for `netctl resume` of `node`, or NULL. */
const char *apps_list_restarts_awaiting_node_resume(struct netd *n, uint32_t node,
						    char names[APPS_WAITING_SIZE]);

#endif
