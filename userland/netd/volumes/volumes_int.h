/* SPDX-License-Identifier: GPL-2.0 */
/* Shared by the files of this folder. Times are from uv_now(). */
#ifndef SSI_VOLUMES_INT_H
#define SSI_VOLUMES_INT_H

#include <errno.h>

#include "userland/lib/kernel/storage/disk_progress.h"
#include "userland/lib/proto/messages/volumes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "volume_rules.h"
#include "volumes.h"

#define SEE_VOLUMES "see `netctl volumes`"

enum volume_activity {
	VOLUME_UNCHECKED, /* an ssi-volume of the previous netd may still be running */
	VOLUME_IDLE,
	VOLUME_RUNS,	 /* ssi-volume */
	VOLUME_PROPOSES, /* a change to the record */
};

enum volume_setback {
	SETBACK_DISK,	   /* the copy was detached */
	SETBACK_REBUILD,   /* a mirror that was created again has been attached */
	SETBACK_LINK,	   /* a connection has broken while both nodes were up */
	SETBACK_HANDSHAKE, /* a session has timed out */
	SETBACK_FSCK,
	SETBACK_WATCHER,
	SETBACK_SCAN,
	SETBACK_SURVEY,
	SETBACKS
};

/* What this node knows about the soundness of its attached copy. */
struct volume_health_monitor {
	struct child *watcher;
	uint64_t started_ms, bytes;	 /* of the watcher */
	struct volume_gaps gaps;	 /* in its order */
	struct volume_evidence evidence; /* valid if `examined` */
	bool examined, is_fresh;	 /* `is_fresh`: the evidence is from the latest watcher */
	bool hangs;
	uint64_t sampled_ms;
	struct {
		struct disk_progress progress;
		uint64_t waits_since_ms[DISK_DIRECTIONS]; /* 0: no request is waiting */
	} disks[2];
};

/* The owner's search for data outside the volume. */
struct volume_search {
	struct child *child;
	uint64_t subject, begun_ms, due_ms;
	struct volume_outside found;
};

/* This node's copy of a volume. The object is never freed, but is reused for the next volume with its number. */
struct volume_local_copy {
	struct netd *netd;
	uint32_t number;
	uint64_t id;
	char name[VOLUME_NAME_SIZE];
	enum volume_activity activity;
	enum volume_step step; /* the last one begun, and the record's version at that time */
	uint64_t version, begun_ms;
	struct volume_order order;     /* the last one for ssi-volume */
	enum volume_step delayed_step; /* has failed, and is not repeated before `retry_ms` */
	uint64_t retry_ms, delay_ms;
	unsigned int failures; /* of that step, in a row */
	struct {
		unsigned int count;
		uint64_t at_ms;
	} setbacks[SETBACKS];
	uint32_t retries;     /* as in the record */
	const char *obstacle; /* the reason for a back-off, or NULL */
	bool has_given_up;
	bool isolated, tried, publishes, resolves;
	struct {
		struct child *child;
		bool connects;
		uint64_t session;
		struct volume_verification
			of; /* without a cause, unless this node is the mirror in a current scan */
		struct volume_order order;
		struct volume_scan_result result;
	} scan;
	struct {
		struct child *child;
		enum { SURVEY_NONE, SURVEY_ENDED, SURVEY_RECORDED } state;
		bool is_due;	   /* before the next session */
		bool meets_gaps;   /* that session would read one */
		bool was_attached; /* since the copies were last equal */
		uint64_t ended_ms;
		struct volume_survey_result result;
	} survey;
	struct volume_verification
		compared; /* as it was when this session's last comparison began, or without a cause */
	uint64_t fsck_ms; /* for the record; 0 once it is there */
	char damage[VOLUME_REASON_SIZE];
	struct volume_health_monitor watch;
	struct volume_search search;
	uint64_t arrival; /* the ID of the migration whose source has finished writing */
	struct volume_copy_status report;
	uint64_t reported_ms, generation_ms, measured_ms;
	uint64_t survey_ms;	/* the earliest time of the next search for a mirror's node */
	uint64_t unmirrored_ms; /* since when the mirror has been unusable, or 0 */
	struct {
		uint64_t offer;
		struct volume_ends ends;
		char secret[VOLUME_SECRET_SIZE];
		bool is_filtered, rewrites;
		enum { LINK_MAY_END, LINK_SHOULD_LAST, LINK_HAS_BROKEN } link;
		uint32_t mirror;		 /* the node to which the setbacks of sessions refer */
		uint64_t begun_ms;		 /* 0 unless the handshake is awaited */
		uint64_t linked_ms;		 /* when the link was last seen up, or the session began */
		unsigned int timeouts, refusals; /* consecutive sessions that ended in this way */
	} session;
};

/* ---- volumes.c ---- */

/* Examines all volumes within `ms`. */
void volumes_schedule_reconcile(uint64_t ms);
/* Returns NULL unless this node has a copy and can trust its tables. Fills in `f` with the current facts. */
struct volume_local_copy *volume_find_local_copy(const struct volume_table_record *v,
						 struct volume_decision_inputs *f);
/* Returns the record of the copy's volume, or NULL. */
const struct kddm_object *volume_find_record_of_local_copy(const struct volume_local_copy *l);
/* Returns true if this node is the owner of a volume whose verification is running. */
bool volumes_any_is_being_verified(void);
/* Reads the migration of the application that uses the volume. */
bool volume_read_app_migration(struct netd *n, const struct volume_table_record *v,
			       struct migration_record *m);

/* ---- volume_watch.c ---- */

/* Keeps a watcher running for an attached copy, and updates `l->watch` and `l->damage`. `v` may be NULL. */
void volume_health_monitor_update(struct volume_local_copy *l, const struct volume_table_record *v,
				  bool is_attached);
/* Ends the watcher. The next one examines the copy again. */
void volume_health_monitor_stop(struct volume_local_copy *l);
/* Returns true if the evidence says whether this copy's bitmap marks the gaps in the record. */
bool volume_evidence_covers_gaps(const struct volume_local_copy *l, const struct volume_table_record *v);
bool volume_disk_is_hung(const struct volume_local_copy *l);
enum volume_health volume_local_copy_health(const struct volume_local_copy *l, const struct volume_copy *own);
void volume_mark_copy_damaged(struct volume_local_copy *l, const char *why);

/* ---- volume_publish.c ---- */

/* Returns true if it has proposed a change to the record. */
bool volume_publish_copy_status(struct volume_local_copy *l, const struct kddm_object *obj,
				const struct volume_decision_inputs *f);
/* Also works while a step or a migration is in progress, which may be waiting for the same disk. */
void volume_publish_fault(struct volume_local_copy *l, const struct kddm_object *obj,
			  const struct volume_decision_inputs *f);
void volume_publish_erase_error(struct volume_local_copy *l, const struct kddm_object *obj);

/* ---- volume_steps.c ---- */

struct volume_order volume_build_helper_request(const struct volume_local_copy *l,
						const struct volume_table_record *v, enum volume_step step);
/* Starts ssi-volume with an order in memory, outside the sequence of steps. Returns 0 or -errno. */
struct spawn_options;
int volume_spawn_helper(struct netd *n, const struct volume_order *order, struct spawn_options how,
			struct child **child);
/* Makes the copy count as failed, so that it is detached and attached again. */
void volume_mark_disk_failed(struct volume_local_copy *l, const char *why);
/* Returns the locked order file, or -errno while ssi-volume runs. */
int volume_lock_helper_request_file(uint32_t number);
/* Returns false if the step has failed too recently. */
bool volume_begin_step(struct volume_local_copy *l, enum volume_step step,
		       const struct volume_decision_inputs *f);
/* Ends the step without success. `why` is NULL for a momentary obstacle, which is not reported. */
void volume_on_step_failed(struct volume_local_copy *l, const char *why);
void volume_submit_change_and_mark_busy(struct volume_local_copy *l, const struct kddm_object *obj,
					const struct volume_table_record *v);
void volume_submit_record_change(struct netd *n, const struct kddm_object *obj,
				 const struct volume_table_record *v, kddm_done_fn *done, void *arg);
/* Returns the first line of ssi-volume's output as printable text, which is valid until the next call. */
struct spawn_result;
const char *volume_helper_error_text(const struct spawn_result *result);

/* ---- volume_retry.c ---- */

void volume_count_setback(struct volume_local_copy *l, enum volume_setback kind);
/* Call before each decision. Forgets old setbacks, or all after `netctl volume retry`. `v` may be NULL. */
void volume_forget_setbacks(struct volume_local_copy *l, const struct volume_table_record *v);
/* Returns true if the step must not begin, and notes the reason in `l`. */
bool volume_must_back_off(struct volume_local_copy *l, enum volume_step step);

/* ---- volume_scan.c ---- */

int volume_scan_register(struct netd *n);
void volume_scan_begin(struct volume_local_copy *l, const struct volume_table_record *v);
/* Terminates a scan whose session or verification has ended. `v` may be NULL. */
void volume_scan_update(struct volume_local_copy *l, const struct volume_table_record *v,
			const struct drbd_state *drbd);

/* ---- volume_survey.c ---- */

/* Begins or ends a survey, and updates its facts in `f`. `v` may be NULL. */
void volume_survey_update(struct volume_local_copy *l, const struct volume_table_record *v,
			  struct volume_decision_inputs *f);
/* Examines the mirror's answer to an offer. Returns false if the rules must decide again, with new facts. */
bool volume_survey_allows_session(struct volume_local_copy *l, const struct volume_table_record *v,
				  const struct session_answer *answer);

/* ---- volume_session.c ---- */

int volume_register_key_offer_handler(struct netd *n);
/* Carries out VOLUME_PAIR. */
void volume_session_offer_keys_to_mirror(struct volume_local_copy *l, const struct volume_table_record *v);
/* Counts a session that ends before its handshake. */
void volume_session_count_handshake_failure(struct volume_local_copy *l,
					    const struct volume_decision_inputs *f);
/* Counts a connection that breaks although the mirror's node works. */
void volume_session_watch_link(struct volume_local_copy *l, const struct volume_table_record *v,
			       const struct volume_decision_inputs *f);
/* Filters the plaintext of a session that an earlier netd has begun. */
void volume_session_restore_nftables_filter(struct volume_local_copy *l);
uint64_t volume_random_id(void);

/* ---- volume_apps.c ---- */

bool volume_app_is_running(struct netd *n, const char *app);
void volume_complete_ready_waiters(struct netd *n);
/* Kills the application that has mounted the copy, unless a migration has made sure that it never runs. */
void volume_kill_app_using_it(struct volume_local_copy *l, const struct volume_decision_inputs *f,
			      const char *why);
void volume_request_fs_usage_measurement(struct volume_local_copy *l, const struct volume_table_record *v);

/* ---- volume_outside.c ---- */

/* Begins or ends a search, which leaves its result in `l->search.found`. `v` may be NULL. */
void volume_outside_search(struct volume_local_copy *l, const struct volume_table_record *v,
			   const struct volume_decision_inputs *f);
/* Adds the recorded result to a row of `netctl volumes`. */
void volume_outside_describe(struct netd *n, const struct volume_table_record *v, json_t *row);

/* ---- volume_place.c ---- */

void volume_publish_driver(struct netd *n);
bool volume_driver_is_untested(struct netd *n, uint32_t node);
void volume_append_driver_warnings(struct netd *n, json_t *problems);
int volume_space_probe_handler_register(struct netd *n);
/* Returns the best node for a further copy among the answers to a probe, or 0. */
uint32_t volume_best_node_for_new_copy(struct netd *n, const char *name, const struct volume_table_record *v,
				       json_t *answers);
/* Says whether the application or service that uses the volume could start on `node`. */
enum rules_verdict volume_check_app_placement_on_node(struct netd *n, const char *name,
						      const struct volume_table_record *v, uint32_t node);
/* Lets the owner replace a mirror that has been unusable for too long, or on which its user may not start. */
void volume_replace_unusable_mirror(struct volume_local_copy *l, const struct volume_table_record *v);
/* Lets the leader stop waiting for nodes that have left the cluster to erase their copies. */
void volume_skip_erase_on_departed_nodes(struct netd *n);

/* ---- volume_cmd.c, volume_revert.c, volume_resolve.c, volume_report.c ---- */

void volume_commands_register(struct netd *n);
int volume_revert_command_register(struct netd *n);
int volume_resolve_register(struct netd *n);
void volume_status_commands_register(struct netd *n);
/* Says for how long the volume is without its mirror if `bytes` have to be compared. */
json_t *volume_resync_duration_warning(uint64_t bytes);

/* Returns NULL, or an answer_error() if the mirror must not be given up. */
json_t *volume_refuse_new_mirror(struct netd *n, const struct volume_table_record *v);

static inline uint64_t volume_get_cluster_generation(struct netd *n)
{
	struct member_cluster_status cluster;

	member_get_cluster_status(n->member, &cluster);
	return cluster.generation;
}

/* Only `netctl volume revert` can say which copy of such a volume is current. */
static inline bool volume_record_predates_recovery(struct netd *n, const struct volume_table_record *v)
{
	return v->phase != VOLUME_DELETING && v->generation != volume_get_cluster_generation(n);
}

static inline bool volume_copy_is_usable(struct netd *n, const struct volume_copy *c)
{
	return c->node && member_node_is_alive(n->member, c->node) && !c->report.failed;
}

#endif
