/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections to the supervisors of this node's applications (protocol: lib/proto/supervisor/supervisor.h). netd
 * discovers supervisors by their sockets in SUPERVISOR_DIR, both at startup and as they appear, so
 * applications survive a restart of netd.
 *
 * A struct supervisor is valid from the `hello` callback until `gone` returns.
 */
#ifndef SSI_SUPERVISORS_H
#define SSI_SUPERVISORS_H

#include <jansson.h>
#include <stdint.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/supervisor/supervisor.h"

struct supervisor;
struct supervisors;
struct netd;

#define SUPERVISOR_MS 10000 /* timeout for requests that the supervisor answers immediately */

struct supervisor_event_callbacks {
	void (*hello)(void *arg, struct supervisor *k);
	void (*event)(void *arg, struct supervisor *k, enum supervisor_event what, json_t *event);
	/* The connection closed. The supervisor is gone, and so is its local application. */
	void (*gone)(void *arg, struct supervisor *k);
	/*
	 * A supervisor exited before it sent its hello (it may have been stopped by a signal), and no other
	 * supervisor has taken over its socket.
	 */
	void (*unheard)(void *arg, const char *name);
};

int supervisors_start_discovery(struct netd *n, const struct supervisor_event_callbacks *events, void *arg,
				struct supervisors **out);
/*
 * Close all connections. Pending requests are dropped without calling their callbacks, so that nothing is
 * decided during shutdown.
 */
void supervisors_close_all_connections(struct supervisors *ks);

/* Connect now instead of waiting for the directory change notification. Returns 0 or -errno. */
int supervisors_connect_by_app_name(struct supervisors *ks, const char *name);
struct supervisor *supervisors_find_by_app_name(struct supervisors *ks, const char *name);

/* Returns false if each supervisor has answered all requests, and only waits for an application on another node. */
bool supervisors_any_is_busy(const struct supervisors *ks);
void supervisors_for_each_app_name(struct supervisors *ks, struct netd *n,
				   void (*fn)(struct netd *n, const char *name));

typedef void supervisor_start_failed_fn(struct netd *n, const char *app);

/*
 * Start a supervisor that waits for the images of an application. `desc` is the hello of the source's
 * supervisor. The new supervisor connects like any other, or else `failed` is called. Returns 0 or -errno.
 */
int supervisors_spawn_for_restore(struct netd *n, const char *app, json_t *desc,
				  supervisor_start_failed_fn *failed);

const char *supervisor_get_app_name(const struct supervisor *k);
pid_t supervisor_get_pid(const struct supervisor *k); /* 0 if it is unknown, or `k` is NULL */

/* Latest result of the health check (`ssi-run --health`). */
enum supervisor_health {
	SUPERVISOR_UNASKED /* no result yet, or no check */,
	SUPERVISOR_SERVES,
	SUPERVISOR_FAILS
};

/*
 * The supervisor's most recently reported status; see lib/proto/supervisor/supervisor.h. Missing strings are "". The
 * structure and its strings are borrowed.
 */
struct supervisor_status {
	enum supervisor_state state;
	enum supervisor_health health;
	uint32_t pid;
	uint64_t cgroup_id;
	const char *origin, *data_node, *health_why;
	const char *source_vip; /* the address in --source, or NULL */
	int weight;
	bool uncertain;	  /* the start record was reconstructed and may be incomplete */
	bool data;	  /* the application has --data directories, which migrate with it */
	bool source_node; /* outgoing connections use the node's address */
	bool undecided;
	struct shadow_status shadow;
	struct supervisor_features can; /* a supervisor may be older than netd */
};
/* Returns an empty status if `k` is NULL. */
const struct supervisor_status *supervisor_get_status(const struct supervisor *k);
/*
 * Returns true for a supervisor that is older than release 0.6, and false for NULL. netd keeps its application running
 * with its name and ports, but must not ask it to dump or restore anything.
 */
static inline bool supervisor_is_too_old(const struct supervisor *k)
{
	return k && !supervisor_get_status(k)->can.options;
}
#define SUPERVISOR_TOO_OLD	  "the application's supervisor is older than release 0.6"
#define SUPERVISOR_TOO_OLD_REMEDY "stop the application, and start it again with the installed ssi-run"
enum supervisor_state supervisor_get_lifecycle_state(const struct supervisor *k);
/* Returns true if the application is on this node, and no migration or checkpoint has frozen it. */
static inline bool supervisor_runs_app(const struct supervisor *k)
{
	const enum supervisor_state state = supervisor_get_lifecycle_state(k);

	return state == SUPERVISOR_RUNNING || state == SUPERVISOR_FROZEN_BY_USER;
}
const char *supervisor_state_name(enum supervisor_state state);
/*
 * Returns the status as raw JSON, from which another node can spawn a supervisor, or NULL if `k` is NULL.
 * The reference is borrowed.
 */
json_t *supervisor_get_status_json(const struct supervisor *k);
/* Returns the identity of a data directory that the last restore has put in place, or 0 if it is unknown. */
uint64_t supervisor_get_restored_dir_identity(const struct supervisor *k, const char *dir);

/*
 * Completion callback of supervisor_send_request(). It runs exactly once, unless supervisors_close_all_connections() is called first.
 * With status 0, either `ok` or `error` ({"error","code","remedy"}) is set. With -ETIMEDOUT or -ENOTCONN,
 * both are NULL.
 */
typedef void supervisor_done_fn(void *arg, int status, json_t *ok, json_t *error);
/*
 * Signal the supervisor. SIGCONT resumes a supervisor that was stopped and is blocking its application.
 * SIGKILL removes one that is unresponsive and no longer needed.
 */
void supervisor_send_signal(struct supervisor *k, int sig);
/* A `done` callback for requests whose reply is irrelevant. */
void supervisor_ignore_reply(void *arg, int status, json_t *ok, json_t *error);
/* Sends `request` (stolen), with `fd` (borrowed) unless it is -1. If `k` is NULL, `done` gets -ENOTCONN at once. */
void supervisor_send_request(struct supervisor *k, json_t *request, int fd, unsigned int timeout_ms,
			     supervisor_done_fn *done, void *arg);

#endif
