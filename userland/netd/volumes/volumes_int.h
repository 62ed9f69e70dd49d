/* SPDX-License-Identifier: GPL-2.0 */
/* Shared by the files of this folder. Times are from uv_now(). */
#ifndef SSI_VOLUMES_INT_H
#define SSI_VOLUMES_INT_H

#include <errno.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "volume_rules.h"
#include "volumes.h"

enum volume_activity {
	VOLUME_UNCHECKED, /* an ssi-volume of the previous netd may still be running */
	VOLUME_IDLE,
	VOLUME_RUNS,	 /* ssi-volume */
	VOLUME_PROPOSES, /* a change to the record */
};

/* This node's copy of a volume. The object is never freed, but is reused for the next volume with its number. */
struct volume_local {
	struct netd *netd;
	uint32_t number;
	uint64_t id;
	char name[VOLUME_NAME_SIZE];
	enum volume_activity activity;
	enum volume_step step; /* the last one begun, and the record's version at that time */
	uint64_t version;
	enum volume_step delayed_step; /* has failed, and is not repeated before `retry_ms` */
	uint64_t retry_ms, delay_ms;
	bool isolated;
	uint64_t arrival; /* the ID of the migration whose source has finished writing */
	struct volume_report report;
	uint64_t reported_ms, measured_ms, surveyed_ms;
	struct {
		uint64_t offer;
		struct volume_ends ends;
		char secret[VOLUME_SECRET_SIZE];
		uint64_t begun_ms;		 /* 0 unless the handshake is awaited */
		uint64_t linked_ms;		 /* when the link was last seen up, or the session began */
		unsigned int timeouts, refusals; /* consecutive sessions that ended in this way */
	} session;
};

/* ---- volumes.c ---- */

/* Examines all volumes within `ms`. */
void volumes_wake(uint64_t ms);
/* Returns NULL unless this node has a copy and can trust its tables. Fills in `f` with the current facts. */
struct volume_local *volume_local(const struct volume_value *v, struct volume_facts *f);
/* Returns the record of the copy's volume, or NULL. */
const struct kddm_object *volume_record(const struct volume_local *l);
/* Reads the migration of the application that uses the volume. */
bool volume_move(struct netd *n, const struct volume_value *v, struct move_value *m);

/* ---- volume_steps.c ---- */

/* Returns the locked order file, or -errno while ssi-volume runs. */
int volume_lock(uint32_t number);
/* Returns false if the step has failed too recently. */
bool volume_begin(struct volume_local *l, enum volume_step step, const struct volume_facts *f);
/* Ends the step without success. `why` is NULL for a momentary obstacle, which is not reported. */
void volume_step_failed(struct volume_local *l, const char *why);
void volume_propose(struct volume_local *l, const struct kddm_object *obj, const struct volume_value *v);
void volume_submit(struct netd *n, const struct kddm_object *obj, const struct volume_value *v,
		   kddm_done_fn *done, void *arg);
/* Returns the first line of ssi-volume's output as printable text, which is valid until the next call. */
struct spawn_result;
const char *volume_failure(const struct spawn_result *result);

/* ---- volume_session.c ---- */

int volume_session_start(struct netd *n);
/* Carries out VOLUME_PAIR. */
void volume_session_offer(struct volume_local *l, const struct volume_value *v);
/* Counts a session that ends before its handshake. */
void volume_session_end(struct volume_local *l, const struct volume_facts *f);
uint64_t volume_random_id(void);

/* ---- volume_apps.c ---- */

bool volume_app_runs(struct netd *n, const char *app);
void volume_waiters_check(struct netd *n);
/* Kills the application that has mounted the copy, unless a migration has made sure that it never runs. */
void volume_kill_user(struct volume_local *l, const struct volume_facts *f);
void volume_measure(struct volume_local *l, const struct volume_value *v);

/* ---- volume_place.c ---- */

int volume_place_start(struct netd *n);
/* Returns the best node for a further copy among the answers to a probe, or 0. */
uint32_t volume_best_node(struct netd *n, const struct volume_value *v, json_t *answers);
/* Lets the owner replace a mirror that has been unusable for too long. */
void volume_repair(struct volume_local *l, const struct volume_value *v);
/* Lets the leader stop waiting for nodes that have left the cluster to erase their copies. */
void volume_forget_left_nodes(struct netd *n);

/* ---- volume_cmd.c, volume_report.c ---- */

int volume_cmd_start(struct netd *n);
void volume_report_start(struct netd *n);

static inline uint64_t volume_generation(struct netd *n)
{
	struct member_cluster cluster;

	member_cluster(n->member, &cluster);
	return cluster.generation;
}

/* Only `netctl volume revert` can say which copy of such a volume is current. */
static inline bool volume_is_doubtful(struct netd *n, const struct volume_value *v)
{
	return v->phase != VOLUME_DELETING && v->generation != volume_generation(n);
}

static inline bool volume_copy_usable(struct netd *n, const struct volume_copy *c)
{
	return c->node && member_alive(n->member, c->node) && !c->report.failed;
}

#endif
