// SPDX-License-Identifier: GPL-2.0
/*
 * Each examination compares an application's record with its supervisor's status, and takes one step. A restart of netd
 * loses only the delays and the list of nodes that have refused.
 */
#include "primary.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/failure/shadow_verdict.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/history/history.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/source/shadow_setup.h"
#include "userland/netd/placement/place.h"
#include "userland/netd/placement/shadow_node.h"
#include "userland/netd/placement/load/survey.h"

#define CHECK_MS       250u
#define CONNECT_MAX_MS 8000u /* the longest delays after failures */
#define SEARCH_MAX_MS  60000u
#define PATIENCE_MS    30000 /* with a node that cannot be connected; this covers a restart of its netd */
#define REPORT_MS      3000  /* a shorter problem is not published */
#define REWRITE_MS     30000 /* between log entries that only reword the problem or reduce the size */
#define RECHECK_MS     2000  /* between two checks of the same round */
#define STARTUP_MS     1000  /* the first check is to see the files and mappings that the program opens */
#define LATE_INTERVALS 3
#define AGE_SLACK_MS   30000 /* in the default limit, for a restart of netd or a short obstacle */
#define SIZE_STEP      (16u << 20)
#define NOTES_MAX      8
#define RUN_NOTES_MAX  32 /* in the history; the names of temporary files can vary without end */
#define PROBLEM_SIZE   sizeof(((struct shadow_record *)0)->problem)
#define NO_NODE \
	"no other node can keep the shadow; start or resume a node that the application's rules permit"
#define TOO_SHORT "the interval plus the lease exceeds --shadow-max-age; raise that limit"
#define TOO_SLOW                                                                                         \
	"long freezes have extended the interval, which with the lease exceeds --shadow-max-age; raise " \
	"that limit or shadow_freeze_percent"

struct backoff {
	uint64_t due_ms;
	unsigned int delay_ms;
};

/* The cluster's settings that the supervisor receives with a stream. */
struct round_settings {
	unsigned int freeze_percent, memory, workers, verify;
};

/* All times are those of now_ms(), or 0. */
struct primary {
	LIST_ENTRY(primary) link;
	char app[APP_NAME_MAX];
	uint64_t run; /* since_ms of the application */
	bool is_writing, awaits_reply, has_noted;
	uint64_t found_ms, written_ms;
	json_int_t generation;		/* of the options, when the pending request began */
	struct round_settings settings; /* when that request began, or zero if they have changed since */
	struct connection {
		struct shadow_place place;
		struct backoff retry;
		uint64_t rounds;
		struct round_settings settings;
		json_int_t generation; /* of the options that the shadow has */
		uint64_t chosen_ms;    /* since when the rounds go to `place` */
		uint64_t failing_ms;   /* since when the shadow's node has not accepted a stream */
		uint64_t troubled_ms;  /* since when there is a reason for missing rounds */
		bool is_refused;
		char failure[PROBLEM_SIZE];
	} to;
	uint64_t frozen_ms,
		gaps_ms[2]; /* the freeze of the last round, and the last two times between freezes */
	unsigned int notes;
	struct round_checks {
		uint64_t id, rounds; /* of the supervisor's status */
		uint64_t round;	     /* the new round that was checked last, or 0 for the confirmed one */
		uint64_t answered;   /* the last round that was approved or refused */
		uint64_t recheck_ms;
		struct backoff retry;
		char delay[PROBLEM_SIZE]; /* why the last check of `round` had no result */
		uint64_t blocked_id;	  /* the shadow whose confirmed round has failed its check, or 0 */
		char blocker[PROBLEM_SIZE];
	} checks;
	struct search {
		struct backoff retry;
		json_t *refused; /* the set of the names of nodes */
		char refusal[PROBLEM_SIZE];
		char failure[PROBLEM_SIZE]; /* set once all nodes have been tried */
	} search;
};

static struct {
	struct netd *netd; /* NULL after shadow_primary_stop() */
	LIST_HEAD(, primary) all;
	struct later *timer;
	struct beat check;
	uint64_t open_nodes; /* a hash of the nodes that accept shadows */
	bool must_discover;
} primaries;

static uint64_t now_ms(void)
{
	return (uint64_t)boottime_ms();
}

static bool has_lasted(uint64_t since_ms, uint64_t ms)
{
	return since_ms && now_ms() >= since_ms + ms;
}

static void back_off(struct backoff *b, unsigned int max_ms)
{
	b->delay_ms = MIN(2 * b->delay_ms ?: CHECK_MS, max_ms);
	b->due_ms = now_ms() + b->delay_ms;
}

/* Pads with zeros, because records are compared as bytes. A truncated text stays valid UTF-8, and omits a last remedy that does not fit. */
static void set_text(char to[PROBLEM_SIZE], const char *text)
{
	size_t len = strnlen(text, PROBLEM_SIZE - 1);
	const char *comma = len == PROBLEM_SIZE - 1 ? memrchr(text, ',', len) : nullptr;

	if (comma && !strncmp(comma, ", or ", strlen(", or ")))
		len = (size_t)(comma - text);
	while (len == PROBLEM_SIZE - 1 || (len && (text[len] & 0xc0) == 0x80))
		len--;
	memmove(to, text, len);
	memset(to + len, 0, PROBLEM_SIZE - len);
}

static struct supervisor *supervisor_of(const char *app)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(primaries.netd->apps), app);
}

/* Returns NULL unless the record is this node's to write. */
static const struct shadow_record *record_of(const struct primary *p)
{
	struct netd *n = primaries.netd;
	const struct shadow_record *v = n ? shadow_record_of(&n->sets, p->app) : nullptr;

	return v && v->state == SHADOW_FOLLOWS && v->app.since_ms == p->run &&
			       v->app.node == member_own_node_number(n->member)
		       ? v
		       : nullptr;
}

/* A later examination repeats a write that has failed. */
static void on_written(void *arg, const struct kddm_batch_result *result)
{
	((struct primary *)arg)->is_writing = false;
	if (!kddm_result_error(result))
		shadow_primary_wake();
}

/* NULL removes the record. */
static void write_record(struct primary *p, const struct shadow_record *v)
{
	struct netd *n = primaries.netd;
	const struct kddm_object *old = shadow_find(&n->sets, p->app);
	const uint64_t version = old ? old->version : KDDM_ABSENT;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);

	if (v)
		kddm_require(b, kddm_put(b, n->sets.shadows, p->app, strlen(p->app), v, sizeof(*v), version));
	else
		kddm_require(b, kddm_remove(b, n->sets.shadows, p->app, strlen(p->app), version));
	p->is_writing = true;
	p->written_ms = now_ms();
	kddm_batch_submit(b, on_written, p);
}

/* ---- the search for a node ---- */

static void reset_search(struct primary *p)
{
	json_object_clear(p->search.refused);
	p->search = (struct search){.refused = p->search.refused};
}

static void exclude_node(struct primary *p, uint32_t node)
{
	json_object_set_new(p->search.refused, member_node_name(primaries.netd->member, node), json_true());
}

static bool must_leave(const struct primary *p, const struct shadow_record *v, struct shadow_place place)
{
	return !shadow_node_is_permitted(primaries.netd, p->app, &v->app, place.node) ||
	       (place.id == p->to.place.id && has_lasted(p->to.failing_ms, PATIENCE_MS));
}

static bool needs_node(const struct primary *p, const struct shadow_record *v)
{
	return !v->filling.node && (!v->usable.node || must_leave(p, v, v->usable));
}

static void on_samples(void *arg, json_t *samples)
{
	struct primary *p = arg;
	char why[2 * PROBLEM_SIZE];
	struct shadow_record v;

	p->awaits_reply = false;
	if (!samples || !record_of(p) || p->is_writing || !needs_node(p, record_of(p)))
		return;
	v = *record_of(p);
	if (v.usable.node)
		exclude_node(p, v.usable.node);
	if (shadow_node_choose(primaries.netd, p->app, samples, p->search.refused, &v)) {
		write_record(p, &v);
		return;
	}
	snprintf(why, sizeof(why), "%s%s", v.usable.node ? SHADOW_STAYS : "",
		 *p->search.refusal ? p->search.refusal : NO_NODE);
	set_text(p->search.failure, why);
	*p->search.refusal = '\0';
	json_object_clear(p->search.refused);
	back_off(&p->search.retry, SEARCH_MAX_MS);
}

/* ---- the connection ---- */

static bool names(const struct shadow_record *v, uint64_t id)
{
	return id == v->usable.id || id == v->filling.id;
}

/* The IDs keep a note from being repeated in one run of the application. */
static void publish_notes(struct primary *p, const struct app_record *app, json_t *notes)
{
	for (size_t i = 0; i < MIN(json_array_size(notes), NOTES_MAX); i++) {
		json_t *note = json_array_get(notes, i);
		const char *path = field_text(note, "path");
		json_auto_t *text =
			json_sprintf("%s%s%s", path, *path ? ": " : "", field_text(note, "reason"));
		const char *cause = json_string_value(text) ?: "";
		const uint64_t id = event_id(cause, p->app, p->run);

		if (p->notes == RUN_NOTES_MAX || history_find(id))
			continue;
		p->notes++;
		log_notice("the shadow of %s: %s", p->app, cause);
		history_record(&(struct event){.id = id,
					       .group = EVENTS_ROUTINE,
					       .type = app->flags & APP_SERVICE ? "service" : "app",
					       .object = p->app,
					       .event = "shadow-note",
					       .node = member_own_node_name(primaries.netd->member),
					       .cause = cause,
					       .detail = field_text(note, "remedy")});
	}
}

/* Only a confirmed round resets the delay, because a new stream may end at once. */
static void on_connected(void *arg, enum connect_outcome outcome, const char *why, json_t *notes)
{
	struct primary *p = arg;

	p->awaits_reply = false;
	if (outcome == CONNECT_OBSOLETE || !record_of(p))
		return;
	back_off(&p->to.retry, CONNECT_MAX_MS);
	set_text(p->to.failure, why);
	p->to.is_refused = outcome == CONNECT_REFUSED;
	p->to.failing_ms = p->to.is_refused || outcome == CONNECT_DELAYED ? p->to.failing_ms ?: now_ms() : 0;
	if (outcome != CONNECT_DONE) {
		log_info("cannot connect %s to its shadow: %s", p->app, why);
		return;
	}
	p->to.settings = p->settings;
	p->to.generation = p->generation;
	if (p->to.place.id == record_of(p)->filling.id)
		*p->search.failure = '\0';
	if (!p->has_noted)
		publish_notes(p, &record_of(p)->app, notes);
	p->has_noted = true;
}

static struct round_settings read_settings(void)
{
	struct member *m = primaries.netd->member;

	return (struct round_settings){member_get_setting_uint(m, "shadow_freeze_percent"),
				       member_get_setting_uint(m, "memory"),
				       member_get_setting_uint(m, "workers"),
				       member_get_setting_uint(m, "verify")};
}

static bool are_current(const struct round_settings *settings)
{
	const struct round_settings now = read_settings();

	return memcmp(settings, &now, sizeof(now)) == 0;
}

static bool needs_stream(const struct primary *p, const struct shadow_status *status)
{
	return p->to.place.node && (status->id != p->to.place.id || status->needs_stream ||
				    p->to.generation != p->generation || !are_current(&p->to.settings));
}

static const char *why_no_round(const struct primary *p, const struct shadow_record *v,
				const struct shadow_status *status)
{
	if (v->app.flags & APP_FROZEN)
		return "the application is frozen";
	if (*p->to.failure)
		return p->to.failure;
	if (status->unchecked && status->unchecked == p->checks.round && *p->checks.delay)
		return p->checks.delay;
	return status->id == p->to.place.id && status->problem ? status->problem : "";
}

static void follow_place(struct primary *p, const struct shadow_record *v, const struct shadow_status *status)
{
	const struct shadow_place old = p->to.place;

	if (old.node && !names(v, old.id) && member_node_is_alive(primaries.netd->member, old.node)) {
		exclude_node(p, old.node);
		set_text(p->search.refusal, *p->to.failure ? p->to.failure : v->problem);
	}
	if (old.id != shadow_newest_place(v).id)
		p->to = (struct connection){.place = shadow_newest_place(v), .chosen_ms = now_ms()};
	if (status->rounds != p->to.rounds && !needs_stream(p, status)) {
		p->to.retry = (struct backoff){0};
		p->to.failing_ms = 0;
		*p->to.failure = '\0';
	}
	p->to.rounds = status->rounds;
	p->to.troubled_ms = *why_no_round(p, v, status) ? p->to.troubled_ms ?: now_ms() : 0;
}

/* ---- the checks of the rounds ---- */

static void on_round_checked(void *arg, enum connect_outcome outcome, const char *why, json_t *notes)
{
	struct primary *p = arg;
	struct round_checks *c = &p->checks;
	char text[2 * PROBLEM_SIZE];

	p->awaits_reply = false;
	set_text(c->delay, outcome == CONNECT_DELAYED && c->round ? why : "");
	if (outcome == CONNECT_OBSOLETE || !record_of(p))
		return;
	if (!c->round)
		c->recheck_ms = now_ms() + RECHECK_MS;
	if (outcome == CONNECT_DELAYED) {
		back_off(&c->retry, RECHECK_MS);
		return;
	}
	c->retry = (struct backoff){0};
	if (c->round) {
		c->answered = c->round;
		publish_notes(p, &record_of(p)->app, outcome == CONNECT_DONE ? notes : nullptr);
		return;
	}
	c->blocked_id = outcome == CONNECT_DONE ? 0 : c->id;
	snprintf(text, sizeof(text), SHADOW_FAILS "%s", why);
	set_text(c->blocker, text);
	shadow_primary_wake();
}

/* A newly confirmed round has passed its check. A restarted netd keeps the recorded result until its own check. */
static void follow_rounds(struct round_checks *c, const struct shadow_record *v,
			  const struct shadow_status *status)
{
	if (!c->id && shadow_has_failed_check(v)) {
		c->blocked_id = v->usable.id;
		set_text(c->blocker, v->problem);
	}
	if (status->id == c->id && status->rounds != c->rounds) {
		c->blocked_id = c->blocked_id == c->id ? 0 : c->blocked_id;
		c->recheck_ms = now_ms() + RECHECK_MS;
	}
	c->id = status->id;
	c->rounds = status->rounds;
}

static bool has_unchecked_round(const struct primary *p, const struct shadow_status *status)
{
	return status->unchecked && status->unchecked != p->checks.answered &&
	       now_ms() >= p->checks.retry.due_ms;
}

static bool needs_recheck(const struct primary *p, const struct shadow_status *status)
{
	return status->usable && now_ms() >= p->checks.recheck_ms;
}

static void check_round(struct primary *p, const struct shadow_record *v, uint64_t round)
{
	p->checks.round = round;
	move_shadow_check_round(primaries.netd, p->app, p->checks.id == v->usable.id ? v->usable : v->filling,
				round, on_round_checked, p);
}

static bool is_blocked(const struct primary *p, const struct shadow_record *v)
{
	return v->usable.node && p->checks.blocked_id == v->usable.id;
}

/* ---- the record ---- */

/*
 * A takeover discards synced writes in the data of a service, so its shadow has a limit by default. A single gap between
 * rounds does not raise that limit. The interval is rounded up, because each change needs a log entry.
 */
static uint64_t find_max_age(struct primary *p, const struct shadow_record *v,
			     const struct shadow_status *status, unsigned int lease_ms)
{
	json_t *hello = supervisor_get_status_json(supervisor_of(p->app));
	uint64_t interval_ms = status->wanted_ms;

	if (status->usable && status->frozen_boot_ms > p->frozen_ms) {
		p->gaps_ms[1] = p->gaps_ms[0];
		p->gaps_ms[0] = p->frozen_ms ? status->frozen_boot_ms - p->frozen_ms : 0;
		p->frozen_ms = status->frozen_boot_ms;
	}
	/* COMPAT(0.6): its netctl would wait for a record without a limit. */
	if (json_object_get(json_object_get(hello, "settings"), "shadow-max-age") ||
	    !(v->app.flags & APP_SERVICE) ||
	    !data_dirs_find_node_with_current_copy(primaries.netd, p->app, hello) ||
	    !member_all_have_feature_level(primaries.netd->member, LEVEL_0_7))
		return status->max_age_ms;
	while (interval_ms + AGE_SLACK_MS / 10 < MAX(status->interval_ms, MIN(p->gaps_ms[0], p->gaps_ms[1])))
		interval_ms *= 2;
	return LATE_INTERVALS * interval_ms + 2 * lease_ms + AGE_SLACK_MS;
}

/* The interval is judged too, so that the warning lasts while the shadow is too old for a part of each interval. */
static const char *find_age_problem(const struct shadow_record *v, const struct shadow_status *status,
				    const char *why_no_round)
{
	const int64_t age_ms = MAX((int64_t)(now_ms() - status->frozen_boot_ms), 0);
	const struct shadow_verdict now = shadow_judge(primaries.netd, v, age_ms);

	if (shadow_judge(primaries.netd, v, (int64_t)status->interval_ms).fitness == SHADOW_TOO_OLD)
		return status->interval_ms > status->wanted_ms ? TOO_SLOW : TOO_SHORT;
	return now.fitness != SHADOW_TOO_OLD ? "" : *why_no_round ? why_no_round : now.why;
}

/* The supervisor does not know the age of a round from before a migration, so the judgement uses a lower bound. */
static const char *find_inherited_problem(const struct primary *p, const struct shadow_record *v,
					  const struct shadow_status *status)
{
	const struct shadow_verdict is =
		shadow_judge(primaries.netd, v, (int64_t)(now_ms() - p->to.chosen_ms));

	return !status->usable && !v->filling.node && is.fitness == SHADOW_TOO_OLD ? is.why : "";
}

static const char *find_problem(const struct primary *p, const struct shadow_record *v,
				const struct shadow_status *status)
{
	const char *why = why_no_round(p, v, status);

	if (is_blocked(p, v))
		return p->checks.blocker;
	if (*p->search.failure)
		return p->search.failure;
	if (needs_node(p, v)) /* a drain takes any problem as the end of the search */
		return "";
	/* A takeover may also fail if the rounds continue although the checks no longer pass. */
	if (status->id != p->to.place.id || !status->usable || p->to.is_refused)
		return has_lasted(p->to.troubled_ms, REPORT_MS) ? why : find_inherited_problem(p, v, status);
	if (!has_lasted(status->frozen_boot_ms, MAX(LATE_INTERVALS * status->interval_ms, REPORT_MS)))
		return find_age_problem(v, status, why);
	return *why ? why : "the current round is not complete yet";
}

static void revise(struct primary *p, struct shadow_record *v, const struct shadow_status *status)
{
	const bool may_rewrite = !p->written_ms || has_lasted(p->written_ms, REWRITE_MS);
	const uint64_t step = MAX(v->bytes / 4, SIZE_STEP);
	const bool is_filled = v->filling.node && status->id == v->filling.id && status->usable;
	struct member_cluster_status cluster;
	const char *problem;

	member_get_cluster_status(primaries.netd->member, &cluster);
	v->generation = cluster.generation;
	v->interval_ms = status->wanted_ms;
	v->max_age_ms = find_max_age(p, v, status, cluster.lease_ms);
	if (status->memory && (is_filled || status->memory > v->bytes + step ||
			       (may_rewrite && status->memory + step < v->bytes)))
		v->bytes = status->memory;
	if (is_filled)
		v->usable = v->filling;
	if (v->filling.node && (is_filled || p->to.is_refused || must_leave(p, v, v->filling)))
		v->filling = (struct shadow_place){0};
	if (!v->filling.node && !needs_node(p, v) && status->usable && !needs_stream(p, status))
		reset_search(p);
	problem = find_problem(p, v, status);
	if (!*problem || !*v->problem || may_rewrite || *p->search.failure ||
	    is_blocked(p, v) != shadow_has_failed_check(v))
		set_text(v->problem, problem);
}

/* ---- examinations ---- */

static void on_stopped(void *arg, int status, json_t *ok, json_t *error)
{
	((struct primary *)arg)->awaits_reply = false;
}

static void take_step(struct primary *p, const struct shadow_record *v, struct supervisor *k)
{
	const struct shadow_status *status = &supervisor_get_status(k)->shadow;
	struct netd *n = primaries.netd;
	const bool may_set_up = app_operation_is_admitted(n, p->app, APP_OP_SHADOW_SETUP);

	if (p->awaits_reply || (!may_set_up && !has_unchecked_round(p, status)))
		return;
	p->awaits_reply = true;
	p->generation = field_int(supervisor_get_status_json(k), "generation");
	p->settings = read_settings();
	if (!may_set_up) /* a migration to the shadow's node waits for this round */
		check_round(p, v, status->unchecked);
	else if (status->id && !names(v, status->id))
		supervisor_send_request(k, REQUEST(shadow_stop), -1, SUPERVISOR_MS, on_stopped, p);
	else if (needs_node(p, v) && now_ms() >= p->search.retry.due_ms)
		load_survey_request_samples(n, PLACE_START_AGE_MS, SURVEY_RECENT_MS, on_samples, p);
	else if (has_unchecked_round(p, status))
		check_round(p, v, status->unchecked);
	else if (needs_stream(p, status) && now_ms() >= p->to.retry.due_ms && !(v->app.flags & APP_FROZEN))
		move_shadow_connect(n, p->app, p->to.place, on_connected, p);
	else if (needs_recheck(p, status))
		check_round(p, v, 0);
	else
		p->awaits_reply = false;
}

static bool may_create_record(const struct primary *p, const struct app_record *app, struct supervisor *k)
{
	return app->state == APP_RUNNING && !shadow_find(&primaries.netd->sets, p->app) &&
	       (app->moved_ms || has_lasted(p->found_ms, STARTUP_MS)) &&
	       !field_true(supervisor_get_status_json(k), "starting") &&
	       !*supervisor_get_status(k)->data_node && !app_is_being_restored(p->app);
}

/* Returns false if the application no longer needs this node's attention. */
static bool examine(struct primary *p)
{
	struct supervisor *k = supervisor_of(p->app);
	const struct shadow_status *status = &supervisor_get_status(k)->shadow;
	const struct shadow_record *old = record_of(p);
	struct shadow_record v = {.state = SHADOW_FOLLOWS};

	if (!tables_read_app_record(&primaries.netd->sets, p->app, &v.app, nullptr) ||
	    v.app.since_ms != p->run || v.app.node != member_own_node_number(primaries.netd->member) ||
	    (!old && !status->wanted_ms))
		return false;
	if (p->awaits_reply && !are_current(&p->settings)) /* the request may use either value */
		p->settings = (struct round_settings){0};
	if (p->is_writing || !supervisor_runs_app(k) || (!old && !may_create_record(p, &v.app, k)))
		return true;
	if (!status->wanted_ms) { /* the supervisor has ended its rounds */
		write_record(p, nullptr);
		return true;
	}
	if (old)
		memcpy(&v, old, sizeof(v));
	follow_place(p, &v, status);
	follow_rounds(&p->checks, &v, status);
	revise(p, &v, status);
	if (!old || memcmp(&v, old, sizeof(v)))
		write_record(p, &v);
	else
		take_step(p, old, k);
	return true;
}

static void discover(const struct kddm_object *obj)
{
	char name[APP_NAME_MAX];
	struct app_record app;
	struct primary *p;

	tables_key_to_app_name(obj, name);
	tables_copy_value_zero_padded(obj, &app, sizeof(app));
	if (app.node != member_own_node_number(primaries.netd->member) ||
	    (!supervisor_get_status(supervisor_of(name))->shadow.wanted_ms &&
	     !shadow_find(&primaries.netd->sets, name)))
		return;
	for (p = LIST_FIRST(&primaries.all); p; p = LIST_NEXT(p, link))
		if (p->run == app.since_ms && !strcmp(p->app, name))
			return;
	p = must(malloc(sizeof(*p)));
	*p = (struct primary){.run = app.since_ms, .found_ms = now_ms(), .search.refused = json_object()};
	strcpy(p->app, name);
	LIST_INSERT_HEAD(&primaries.all, p, link);
}

/* A node that has come back or was resumed ends the delays. */
static bool have_nodes_changed(struct netd *n)
{
	const uint64_t before = primaries.open_nodes;
	const struct kddm_object *obj;

	primaries.open_nodes = 0;
	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		if (!member_node_refuses_apps(n->member, ((const struct node_info *)obj->value)->number))
			primaries.open_nodes = 31 * primaries.open_nodes + obj->version;
	}
	return primaries.open_nodes != before;
}

static void examine_all(void *arg)
{
	struct netd *n = primaries.netd;
	const struct kddm_object *obj;
	bool retries;

	if (!n || !apps_initial_reconcile_is_done(n) || member_get_own_status(n->member) != MEMBER_LIVE)
		return;
	if (primaries.must_discover)
		kddm_for_each(n->sets.apps, obj) discover(obj);
	primaries.must_discover = false;
	retries = !LIST_EMPTY(&primaries.all) && have_nodes_changed(n);
	for (struct primary *p = LIST_FIRST(&primaries.all), *next; p; p = next) {
		next = LIST_NEXT(p, link);
		if (retries)
			p->search.retry = p->to.retry = (struct backoff){0};
		if (examine(p) || p->is_writing || p->awaits_reply)
			continue;
		LIST_REMOVE(p, link);
		json_decref(p->search.refused);
		free(p);
	}
}

static void on_woken(void *arg)
{
	primaries.timer = nullptr;
	examine_all(nullptr);
}

void shadow_primary_wake(void)
{
	primaries.must_discover = true;
	if (primaries.netd && !primaries.timer)
		primaries.timer = deferred_call_schedule(primaries.netd->loop, 0, on_woken, nullptr);
}

static void on_entry_done(void *arg, uint64_t index)
{
	primaries.must_discover = true;
}

static void on_reset(void *arg)
{
	shadow_primary_wake();
}

int shadow_primary_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {.reset = on_reset, .entry_done = on_entry_done};

	primaries.netd = n;
	primaries.check = (struct beat){.every_ms = CHECK_MS, .due = examine_all};
	beat_start(&primaries.check);
	return kddm_add_observer(n->sets.apps, &observer, nullptr);
}

/* Pending callbacks may still refer to the entries. */
void shadow_primary_stop(void)
{
	beat_stop(&primaries.check);
	primaries.netd = nullptr;
}
