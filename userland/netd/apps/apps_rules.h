/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Rules for application names: which request may start a program under a name, which must wait, and what
 * happens to the name when the program exits or its node fails. These are pure functions of a state and an
 * event, without I/O or side effects.
 */
#ifndef SSI_APPS_RULES_H
#define SSI_APPS_RULES_H

#include <stdint.h>

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/netd/tables/records/objects.h"

/* ---- application start: a local supervisor requests a name ---- */

/* A valid name has 1 to 63 letters, digits, '.', '_' and '-', and does not start with '-' or '.'. */
bool app_name_is_valid(const char *name);
/*
 * Check for the form NAME@NODE, used by load-balanced backends. Backends with the same NAME share their
 * ports.
 */
bool app_name_is_balanced_backend(const char *name, const char *node);

struct app_start_preconditions {
	bool may_wait;	       /* the request is a restart */
	bool witness, drained; /* state of this node */
	bool pending;	       /* another local start requests the same name */
};

enum start_verdict {
	START_MAY,
	START_ON_WITNESS,
	START_ON_DRAINED,
	START_TWICE,
};

enum start_verdict app_start_check_preconditions(const struct app_start_preconditions *f);

/*
 * States of an application start.
 *
 *   AWAITS_HELLO --TRIES--> CLAIMS --GRANTED--> PREPARES --PREPARED--> LAUNCHES
 *
 * A restart, or a start whose data a suspended application has:
 *   CLAIMS --POSTPONED--> WAITS --TRIES--> CLAIMS_AGAIN --POSTPONED--> WAITS
 *
 * The client disconnects:
 *   CLAIMS --LEFT--> CLAIM_ABANDONED --GRANTED--> RELEASES
 */
enum start_state {
	START_AWAITS_HELLO,    /* waiting for the supervisor's hello */
	START_CLAIMS,	       /* claiming the name */
	START_WAITS,	       /* waiting for the name, a quorum or `netctl resume` */
	START_CLAIMS_AGAIN,    /* repeating the claim */
	START_CLAIM_ABANDONED, /* the claim is pending, but the client has disconnected */
	START_PREPARES,	       /* name granted; the supervisor creates the cgroup */
	START_LAUNCHES,	       /* the supervisor starts the program */
	START_RELEASES,	       /* name granted, but the client disconnected before the program started */
	START_ENDED,
};

enum start_event {
	START_TRIES,	 /* claim the name: the supervisor connected, or the name may be free */
	START_GRANTED,	 /* the claim succeeded */
	START_POSTPONED, /* the claim failed, and the start keeps waiting */
	START_REFUSED,	 /* the claim failed, and the start may not wait */
	START_PREPARED,
	START_LEFT, /* the client disconnected */
};

/* Returns the next state, or -1 if the event is invalid in this state. */
int app_start_next_state(enum start_state state, enum start_event event);
/* True if a start in this state owns the name. */
bool app_start_state_owns_name(enum start_state state);

/* The situation when the result of a name claim arrives. */
struct app_start_name_claim_result {
	int status;    /* 0: granted; -EEXIST: taken; otherwise the outcome is unknown */
	bool may_wait; /* the start waits after a failed claim */
	bool ours;     /* this node owns the name, and no program runs under it yet */
};

enum start_event app_start_event_from_claim_result(const struct app_start_name_claim_result *c);

/* ---- names owned by this node ---- */

enum name_event {
	NAME_GRANTED,	      /* the cluster granted the name, possibly long after the request */
	NAME_EXITED,	      /* the supervisor reported that the program exited */
	NAME_SUPERVISOR_GONE, /* the supervisor is gone */
	NAME_NO_HELLO,	      /* the supervisor exited before it sent its hello */
	NAME_FORGOTTEN	      /* a restarted netd found no supervisor */
};

struct app_name_claim_state {
	bool moves;    /* a migration record exists */
	bool restores; /* a restore from a checkpoint is waiting for its supervisor */
	bool wanted;   /* a local start requests the name */
	bool waits;    /* that start is waiting for the name */
	bool has;      /* that start owns the name */
};

enum name_does {
	NAME_STAYS,
	NAME_STARTS, /* the waiting start proceeds */
	NAME_ENDS,   /* the name is released */
};

enum name_does app_name_decide_keep_start_or_release(enum name_event event,
						     const struct app_name_claim_state *f);

/* ---- applications that ran on another node ---- */

/*
 * Returns the node that has taken over one of this node's applications, or 0 if none is known. `m` and `v`
 * are the migration record and the application record; either may be NULL.
 */
uint32_t app_find_node_that_took_over(uint32_t self, const struct migration_record *m,
				      const struct app_record *v);

/* How the supervisor that stayed on this node reports the end of its migrated application. */
enum name_loss {
	LOSS_UNREPORTED, /* no report: there is no supervisor, or its application is local */
	LOSS_ELSEWHERE,
	LOSS_ENDED, /* the application exited on a live node */
	LOSS_DIED,  /* the application's node failed */
};

/* `node` is the node where the application last ran, or 0 if unknown. */
enum name_loss app_classify_remote_exit(enum supervisor_state left, uint32_t node, bool alive);

#endif
