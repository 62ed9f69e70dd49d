/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections to the supervisors of this node's applications (protocol: lib/keeper.h). netd discovers
 * supervisors by their sockets in KEEPER_DIR, both at startup and as they appear, so applications survive a
 * restart of netd.
 *
 * A struct keeper is valid from the `hello` callback until `gone` returns.
 */
#ifndef SSI_KEEPERS_H
#define SSI_KEEPERS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "userland/lib/keeper.h"

struct keeper;
struct keepers;
struct netd;

#define KEEPER_MS 10000 /* timeout for requests that the supervisor answers immediately */

struct keeper_events {
	void (*hello)(void *arg, struct keeper *k);
	void (*event)(void *arg, struct keeper *k, enum keeper_event what, json_t *event);
	/* The connection closed. The supervisor is gone, and so is its local application. */
	void (*gone)(void *arg, struct keeper *k);
	/*
	 * A supervisor exited before it sent its hello (it may have been stopped by a signal), and no other
	 * supervisor has taken over its socket.
	 */
	void (*unheard)(void *arg, const char *name);
};

int keepers_start(struct netd *n, const struct keeper_events *events, void *arg, struct keepers **out);
/*
 * Close all connections. Pending requests are dropped without calling their callbacks, so that nothing is
 * decided during shutdown.
 */
void keepers_stop(struct keepers *ks);

/* Connect now instead of waiting for the directory change notification. Returns 0 or -errno. */
int keepers_connect(struct keepers *ks, const char *name);
struct keeper *keepers_find(struct keepers *ks, const char *name);

void keepers_each(struct keepers *ks, struct netd *n, void (*fn)(struct netd *n, const char *name));

/*
 * Start a supervisor that waits for the images of an application. `desc` is the hello of the source's
 * supervisor. The new supervisor connects like any other. Returns 0 or -errno.
 */
int keepers_spawn(struct keepers *ks, json_t *desc);

const char *keeper_name(const struct keeper *k);

/* Latest result of the health check (`ssi-run --health`). */
enum keeper_health { KEEPER_UNASKED /* no result yet, or no check */, KEEPER_SERVES, KEEPER_FAILS };

/*
 * The supervisor's most recently reported status; see lib/keeper.h. Missing strings are "". The structure
 * and its strings are borrowed.
 */
struct keeper_said {
	enum keeper_state state;
	enum keeper_health health;
	uint32_t pid;
	uint64_t cgroup_id;
	const char *origin, *data_node;
	bool data;	  /* the application has --data directories, which migrate with it */
	bool source_node; /* outgoing connections use the node's address */
	bool undecided;
	/* Protocol features that the supervisor supports. A supervisor may be older than netd. */
	bool rounds, conns, early, awaits, share, still, alone, permits, groups, program, streams;
};
/* Returns an empty status if `k` is NULL. */
const struct keeper_said *keeper_said(const struct keeper *k);
enum keeper_state keeper_state(const struct keeper *k);
const char *keeper_state_name(enum keeper_state state);
/*
 * Returns the status as raw JSON, from which another node can spawn a supervisor, or NULL if `k` is NULL.
 * The reference is borrowed.
 */
json_t *keeper_hello(const struct keeper *k);

/*
 * Completion callback of keeper_call(). It runs exactly once, unless keepers_stop() is called first. With
 * status 0, either `ok` or `error` ({"error","code","remedy"}) is set. With -ETIMEDOUT or -ENOTCONN, both
 * are NULL.
 */
typedef void keeper_done_fn(void *arg, int status, json_t *ok, json_t *error);
/*
 * Signal the supervisor. SIGCONT resumes a supervisor that was stopped and is blocking its application.
 * SIGKILL removes one that is unresponsive and no longer needed.
 */
void keeper_signal(struct keeper *k, int sig);
/* A `done` callback for requests whose reply is irrelevant. */
void keeper_ignore(void *arg, int status, json_t *ok, json_t *error);
/* Send `request` (stolen) to the supervisor, with `fd` unless it is -1. The caller still owns `fd`. */
void keeper_call(struct keeper *k, json_t *request, int fd, unsigned int timeout_ms, keeper_done_fn *done,
		 void *arg);

#endif
