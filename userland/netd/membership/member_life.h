/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The membership state machines, as pure functions of state and event. An invalid transition returns -1,
 * and callers assert that this does not happen.
 */
#ifndef SSI_MEMBER_LIFE_H
#define SSI_MEMBER_LIFE_H

#include "member.h"

/*
 * The engine consists of Raft, the connections and the lease.
 *
 *   OUT --BELONGS--> STOPPED --START--> RUNS --HALT--> STOPPING --HALTED--> STOPPED --LEFT--> OUT
 *   OUT --START--> RUNS          the machine creates or joins a cluster
 *   STOPPED --HALT--> STOPPING   the engine failed to start
 */
enum member_engine {
	ENGINE_OUT,	/* this machine is not in a cluster */
	ENGINE_STOPPED, /* a member, but stopped: waiting for its disk or address, or excluded */
	ENGINE_RUNS,
	ENGINE_STOPPING, /* the connections are being closed */
};
enum member_engine_event { ENGINE_BELONGS, ENGINE_START, ENGINE_HALT, ENGINE_HALTED, ENGINE_LEFT };
int member_engine_next(enum member_engine engine, enum member_engine_event event);

/*
 * An incarnation of this node lasts until the cluster declares it dead or is rebuilt without it.
 *
 *   COMES_UP --GRANTED--> CATCHES_UP --CAUGHT_UP--> ACTIVE
 *   any state --BEGINS--> COMES_UP
 */
enum member_life {
	LIFE_COMES_UP,	 /* no lease has been granted yet */
	LIFE_CATCHES_UP, /* a lease was granted; the replicated tables are still stale */
	LIFE_ACTIVE,	 /* the tables have reached the log index of the first grant */
};
enum member_life_event { LIFE_BEGINS, LIFE_GRANTED, LIFE_CAUGHT_UP };
int member_life_next(enum member_life life, enum member_life_event event);

/* The inputs that determine the node's externally visible status. */
struct member_facts {
	enum member_engine engine;
	enum member_life life;
	bool leased;	/* the node holds a valid lease */
	bool wants_out; /* a leave was requested, so the node releases its lease */
	bool out;	/* the leave is committed */
};
enum member_status member_status_next(enum member_status status, const struct member_facts *f);

/*
 * Failure state of this node's Raft log or of the engine's start. Only one is reported at a time. The two
 * stall states never replace another failure, and no other failure replaces TROUBLE_DIVERGED.
 */
enum member_trouble {
	TROUBLE_NONE,
	TROUBLE_STALLED,     /* log writes to the local disk are stalled */
	TROUBLE_UNCOMMITTED, /* most voters are not storing entries */
	TROUBLE_WAITS,	     /* the engine failed to start and will be retried */
	TROUBLE_BROKEN,	     /* a write failed; netd restarts */
	TROUBLE_DAMAGED,     /* the log is damaged and is never used again */
	TROUBLE_DIVERGED,    /* the log contradicts the cluster's history */
};
bool member_trouble_may(enum member_trouble trouble, enum member_trouble next);

/* Steps of a planned netd shutdown: STOP_NOT --(request)--> HOLDS --> TRANSFERS --> HALTS. */
enum member_stop {
	STOP_NOT,
	STOP_HOLDS,	/* waiting for a lease that covers the restart */
	STOP_TRANSFERS, /* transferring leadership */
	STOP_HALTS,	/* stopping the engine */
};
struct member_stop_facts {
	bool held;	/* all nodes that are stopping together have their extended lease */
	bool alone;	/* there is no leader left to grant the lease */
	bool handed_on; /* another node is the leader, or there is no other node */
	bool late;	/* this step has timed out */
	bool broken;	/* the log has failed, so the engine cannot make progress */
};
enum member_stop member_stop_next(enum member_stop stop, const struct member_stop_facts *f);

#endif
