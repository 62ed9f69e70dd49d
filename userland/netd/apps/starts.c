// SPDX-License-Identifier: GPL-2.0
/*
 * Application starts on this node. netd claims the name in the `apps` table and then lets the supervisor
 * start the program. A restart after a failed health check
 * waits while this node is drained or has no quorum, and is dropped if another node takes the name.
 * A start waits in the same way while a suspended application has its name and its data.
 */
#include "apps_int.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/netd.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/netd/tables/records/app_vips_table.h"

#define PREPARE_MS 70000 /* systemd may take a minute to create the cgroup; see run/system/cgroup.c */

/*
 * A supervisor that may start its program does so however late it is, so only its reply or its exit can release the
 * name. After a timeout, the program would run without the name, and another node could start a second instance.
 */
#define LAUNCH_MS UINT_MAX

#define SUPERVISOR_GONE "the supervisor disconnected"

/* A pending `app-start` request. */
struct start {
	struct start *next;
	struct netd *netd;
	struct ctl_request *request;
	enum start_state state;
	char name[APP_NAME_MAX];
	bool homed; /* the user specified the home node */
	bool restart;
	uint64_t exited_ms; /* when the run before a restart ended, or 0 */
	bool is_located;    /* the table `data` has given `data_node`; see data_claim_fn */
	char data_node[NODE_NAME_MAX];
	bool awaited_data; /* it has waited for the node of a suspended application */
	struct app_record value;
};

/* Such a start still ends if another node has the name. */
static bool may_wait(const struct start *s)
{
	return s->restart || s->awaited_data;
}

static enum start_state start_step(struct start *s, enum start_event event)
{
	int next = app_start_next_state(s->state, event);

	assert(next >= 0);
	return s->state = (enum start_state)next;
}

/* ---- waiting restarts, published for `netctl status` on every node ---- */

#define NO_RESTARTS "-"

static const char *restarts_key(char key[32], uint32_t node)
{
	snprintf(key, 32, "restarts/%u", node);
	return key;
}

const char *apps_list_restarts_awaiting_node_resume(struct netd *n, uint32_t node,
						    char names[APPS_WAITING_SIZE])
{
	char key[32];

	return member_get_setting(n->member, restarts_key(key, node), names, APPS_WAITING_SIZE) &&
			       strcmp(names, NO_RESTARTS)
		       ? names
		       : nullptr;
}

static void on_restarts_published(void *arg, const struct member_error *error)
{
	struct netd *n = arg;

	if (n->apps)
		n->apps->publishing = false;
}

/* A write that fails or is overtaken is corrected after the next log entry, by pending_starts_retry(). */
static void publish_restarts(struct netd *n)
{
	char names[APPS_WAITING_SIZE] = "", old[APPS_WAITING_SIZE], key[32];
	uint32_t self = member_own_node_number(n->member);
	size_t len = 0;

	if (!apps_initial_reconcile_is_done(n) || !self || n->apps->publishing)
		return;
	for (struct start *s = n->apps->starts; s && member_node_is_drained(n->member, self); s = s->next)
		if (s->restart && s->state == START_WAITS && len + strlen(s->name) + 2 < sizeof(names))
			len += (size_t)snprintf(names + len, sizeof(names) - len, "%s%s", len ? ", " : "",
						s->name);
	if (!strcmp(names, apps_list_restarts_awaiting_node_resume(n, self, old) ?: ""))
		return;
	n->apps->publishing = true;
	member_set_setting(n->member, restarts_key(key, self), len ? names : NO_RESTARTS,
			   on_restarts_published, n);
}

/* ---- ending a start ---- */

static void start_free(struct start *s)
{
	struct start **p = &s->netd->apps->starts;

	while (*p && *p != s)
		p = &(*p)->next;
	if (*p)
		*p = s->next;
	free(s);
}

static void start_fail(struct start *s, int code, const char *remedy, const char *text)
{
	ctl_fail(s->request, code, remedy, "%s: %s", s->name, text);
	start_free(s);
}

static const char *name_owner(struct start *s)
{
	struct app_record v;

	return tables_read_app_record(&s->netd->sets, s->name, &v, nullptr)
		       ? member_node_name(s->netd->member, v.node)
		       : "another node";
}

static void start_refuse(struct start *s, int status)
{
	char text[160];

	if (status != -EEXIST) {
		ctl_reply_table_write_error(s->request, status, s->name);
		start_free(s);
		return;
	}
	snprintf(text, sizeof(text), "an application with this name is already running on %s", name_owner(s));
	start_fail(s, KIND_NAME_TAKEN,
		   "choose another name with --name, or use `netctl service add` for failover", text);
}

/* Ends a start that has got the name. A suspended application may have taken the name back since. */
static void start_abort(struct start *s, int code, const char *remedy, const char *text)
{
	struct app_record v;

	if (s->state == START_PREPARES && tables_read_app_record(&s->netd->sets, s->name, &v, nullptr) &&
	    v.node != member_own_node_number(s->netd->member)) {
		start_refuse(s, -EEXIST);
	} else {
		apps_release_name_claim(s->netd, s->name);
		start_fail(s, code, remedy, text);
	}
}

/* ---- name granted: the supervisor starts the program ---- */

static void on_start_reply(void *arg, int status, json_t *ok, json_t *error)
{
	struct start *s = arg;

	if (status < 0 || error) {
		start_abort(s, error_cause(error), REMEDY_NETD_LOG,
			    rpc_reply_describe_failure(status, error));
		return;
	}
	s->value.modes = app_localhost_modes_from_supervisor_hello(ok);
	apps_publish_running_record(s->netd, s->name, &s->value, (uint32_t)DECODE(go_reply, ok).pid);
	ctl_reply_ok(s->request,
		     json_pack("[{ssss}]", "app", s->name, "node",
			       member_node_name(s->netd->member, member_own_node_number(s->netd->member))));
	start_free(s);
}

static struct supervisor *start_supervisor(const struct start *s)
{
	return supervisors_find_by_app_name(s->netd->apps->supervisors, s->name);
}

static void start_call_supervisor(struct start *s, json_t *request, unsigned int ms, supervisor_done_fn *done)
{
	supervisor_send_request(s->state == START_RELEASES ? nullptr : start_supervisor(s), request, -1, ms,
				done, s);
}

/* COMPAT(0.6): only its supervisors distinguish true from false. */
static message_maybe home_up(const struct start *s)
{
	uint32_t home = member_find_node_by_name(s->netd->member, s->value.home);

	if (node_localhost_mode(s->netd) == STREAMS_STAY)
		return MAYBE_ABSENT;
	return home && member_node_is_alive(s->netd->member, home) ? MAYBE_TRUE : MAYBE_FALSE;
}

static void start_launch(void *arg, int status)
{
	struct start *s = arg;
	struct netd *n = s->netd;

	if (status < 0) {
		start_abort(s, CTL_FAILED, REMEDY_APP_STATE,
			    status == -ESRCH ? SUSPENSION_RESUMED
					     : rpc_reply_describe_failure(status, nullptr));
		return;
	}
	start_step(s, START_PREPARED);
	start_call_supervisor(
		s,
		REQUEST(go, .data_node = s->is_located ? s->data_node : nullptr,
			.node = member_own_node_name(n->member), .home = s->value.home, .streams = s->homed,
			.home_up = home_up(s), .local_tcp = !strcmp(n->conf.local_tcp, "auto"),
			.ports_full = s->value.share && claims_lb_port_limit_is_reached(n->claims)),
		LAUNCH_MS, on_start_reply);
}

static void start_has_data(void *arg, const char *data_node, json_t *error)
{
	struct start *s = arg;

	s->is_located = data_node;
	snprintf(s->data_node, sizeof(s->data_node), "%s", data_node ?: "");
	if (error)
		start_abort(s, error_cause(error), field_string(error, "remedy"), field_text(error, "error"));
	else if (s->state == START_RELEASES)
		on_start_reply(s, -ENOTCONN, nullptr, nullptr);
	else if (data_node && supervisor_is_too_old(start_supervisor(s)) &&
		 strcmp(data_node, supervisor_get_status(start_supervisor(s))->data_node) != 0)
		start_abort(s, CTL_FAILED, SUPERVISOR_TOO_OLD_REMEDY,
			    SUPERVISOR_TOO_OLD); /* it may use another copy */
	else
		suspension_end_for_successor(s->netd, s->name, start_launch, s);
}

static void start_has_volume(void *arg, json_t *error)
{
	struct start *s = arg;

	if (error)
		start_has_data(s, nullptr, error);
	else
		data_dirs_claim_for_app(s->netd, s->name, supervisor_get_status_json(start_supervisor(s)),
					start_has_data, s);
}

static void start_prepared(void *arg, int status, json_t *ok, json_t *error)
{
	struct start *s = arg;

	apps_apply_source_option(s->netd, start_supervisor(s), true);
	if (status < 0 || error) {
		on_start_reply(s, status, ok, error);
		return;
	}
	if (!s->netd->apps->events->await_volume(s->netd, s->name, start_has_volume, s))
		start_has_volume(s, nullptr);
}

/* Returns the node with the --data directories, or 0 if there are none or that is unknown. */
static uint32_t start_data_node(const struct start *s)
{
	const struct supervisor *k = start_supervisor(s);
	const char *name =
		data_dirs_find_node_with_current_copy(s->netd, s->name, supervisor_get_status_json(k))
			?: supervisor_get_status(k)->data_node;

	return *name ? member_find_node_by_name(s->netd->member, name) : 0;
}

static void start_prepare(struct start *s)
{
	const uint32_t self = member_own_node_number(s->netd->member);
	const bool checks = suspended_find_app(&s->netd->sets, s->name, nullptr) &&
			    (start_data_node(s) ?: self) == self;

	start_call_supervisor(s, REQUEST(prepare, .checks_command = checks), PREPARE_MS, start_prepared);
}

/* ---- placement rules ---- */

/* A restart stays on its node whatever the rules say. `entry` is as for placement_rules_check_node(). */
static enum rules_verdict rules_verdict(struct start *s, uint64_t entry)
{
	struct netd *n = s->netd;
	struct app_rules rules = s->value.rules;

	if (s->restart)
		return RULES_ALLOW;
	if (s->value.flags & APP_SERVICE && placement_may_break_apart(n, s->name))
		*rules.apart = '\0'; /* services/assign.c has looked for a better node */
	return placement_rules_check_node(n, s->name, &rules, RULES_START,
					  start_data_node(s) ?: member_own_node_number(n->member), entry);
}

static void start_forbid(struct start *s, enum rules_verdict verdict)
{
	/* A job that meets another one of its group returns to the queue, as from a drained node. */
	start_fail(s, verdict == RULES_NOT_APART ? KIND_DRAINED : CTL_FAILED,
		   "start it on another node, for example with --node auto", app_rules_text(verdict));
}

/* ---- claiming the name ---- */

static struct app_start_name_claim_result claim_facts(struct start *s, int status)
{
	struct app_start_name_claim_result c = {.status = status, .may_wait = may_wait(s)};
	struct app_record v;

	c.ours = status == -EEXIST && tables_read_app_record(&s->netd->sets, s->name, &v, nullptr) &&
		 v.node == member_own_node_number(s->netd->member) && v.state == APP_STARTING;
	return c;
}

/*
 * Decide about a waiting restart whose name is in the table. A record of this node belongs to the instance
 * that was terminated, because the restart's supervisor holds the name's lock here.
 */
static void restart_meets_name(struct start *s)
{
	struct app_record v;

	if (!tables_read_app_record(&s->netd->sets, s->name, &v, nullptr))
		return;
	if (v.node != member_own_node_number(s->netd->member))
		start_refuse(s, -EEXIST);
	else if (s->restart && v.state == APP_RUNNING)
		apps_release_name_claim(s->netd, s->name);
}

static void start_claimed(void *arg, const struct kddm_batch_result *result)
{
	struct start *s = arg;
	int status = kddm_result_error(result);
	const struct app_start_name_claim_result c = claim_facts(s, status);
	enum start_state was = s->state;

	switch (start_step(s, app_start_event_from_claim_result(&c))) {
	case START_PREPARES:
		if (rules_verdict(s, result->index) == RULES_NOT_APART) {
			apps_release_name_claim(s->netd, s->name);
			start_forbid(s, RULES_NOT_APART);
			break;
		}
		[[fallthrough]];
	case START_RELEASES:
		start_prepare(s);
		break;
	case START_WAITS:
		restart_meets_name(s);
		break;
	default:
		if (was == START_CLAIM_ABANDONED)
			start_fail(s, CTL_FAILED, REMEDY_APP_STATE, SUPERVISOR_GONE);
		else
			start_refuse(s, status);
	}
}

/* Such a start could only wait with the name, and the node's return would then find the name taken. May free `s`. */
static bool start_awaits_data(struct start *s)
{
	const uint32_t node = suspended_node(&s->netd->sets, OBJECT_APPS, s->name, strlen(s->name));
	const bool is_new = !s->awaited_data;

	if (!node || node != start_data_node(s))
		return false;
	s->awaited_data = true;
	start_step(s, START_POSTPONED);
	if (is_new)
		ctl_send_event_to_client(s->request, json_pack("{ss}", "suspended",
							       member_node_name(s->netd->member, node)));
	return true;
}

/* No table has the name of a restart that waits, so a VIP that was added meanwhile has not been withheld from it yet. */
static void start_declare_vips(const struct start *s, struct kddm_batch *b)
{
	struct netd *n = s->netd;

	if (!s->restart && !s->value.rules.job) {
		vips_declare_app(n, b, s->name, nullptr);
	} else if (s->exited_ms && !app_vips_find(&n->sets, s->name) &&
		   member_all_have_feature_level(n->member, LEVEL_0_7)) {
		json_auto_t *vips = vips_added_until(n, s->exited_ms);

		vips_declare_app(n, b, s->name, vips);
	}
}

static void start_claim(struct start *s)
{
	enum rules_verdict verdict = rules_verdict(s, 0);
	struct netd *n = s->netd;
	struct kddm_batch *b;

	if (verdict != RULES_ALLOW) {
		start_forbid(s, verdict);
		return;
	}
	if (s->state == START_WAITS && app_successor(n, s->name) == SUCCESSOR_SHADOW)
		return;
	if (start_awaits_data(s))
		return;
	if (may_wait(s) && member_node_refuses_apps(n->member, member_own_node_number(n->member))) {
		bool tell = s->restart && s->state == START_AWAITS_HELLO;

		start_step(s, START_POSTPONED); /* until `netctl resume` */
		publish_restarts(n);
		if (tell) /* if the client is gone, this frees `s` */
			ctl_send_event_to_client(s->request, json_pack("{sb}", "drained", 1));
		return;
	}
	b = kddm_batch_new(n->kddm, true);
	s->value.node = (uint16_t)member_own_node_number(n->member);
	s->value.origin = s->value.origin ?: s->value.node;
	s->value.since_ms = realtime_ms();
	if (!*s->value.home)
		snprintf(s->value.home, sizeof(s->value.home), "%s", member_own_node_name(n->member));
	start_declare_vips(s, b);
	suspension_announce_successor(n, b, s->name, s->value.since_ms);
	if (kddm_put_and_take_ownership(b, n->sets.apps, s->name, strlen(s->name), &s->value,
					sizeof(s->value), KDDM_ABSENT, s->value.node) < 0) {
		kddm_batch_free(b);
		start_fail(s, CTL_USAGE, "see ssi-run(1)", "the description of the application is invalid");
		return;
	}
	start_step(s, START_TRIES);
	kddm_batch_set_note(b, ctl_request_note(s->request));
	kddm_batch_submit(b, start_claimed, s);
}

/* ---- events for pending starts ---- */

bool pending_starts_on_supervisor_hello(struct netd *n, struct supervisor *k)
{
	for (struct start *s = n->apps->starts; s; s = s->next) {
		if (s->state == START_AWAITS_HELLO && strcmp(s->name, supervisor_get_app_name(k)) == 0) {
			start_claim(s);
			return true;
		}
	}
	return false;
}

static struct start *start_find(struct netd *n, const char *name)
{
	struct start *s = n->apps->starts;

	while (s && strcmp(s->name, name))
		s = s->next;
	return s;
}

void pending_starts_fill_app_name_claim_state(struct netd *n, const char *name,
					      struct app_name_claim_state *f)
{
	const struct start *s = start_find(n, name);
	struct app_record v;

	if (!s)
		return;
	f->wanted = true;
	f->waits = s->state == START_WAITS;
	/* The table may show the grant before the result of the claim arrives. */
	f->has = app_start_state_owns_name(s->state) ||
		 (tables_read_app_record(&n->sets, name, &v, nullptr) && v.since_ms == s->value.since_ms);
}

void pending_starts_on_app_name_granted(struct netd *n, const char *name)
{
	struct start *s = start_find(n, name);

	start_step(s, START_GRANTED);
	start_prepare(s);
}

void pending_starts_retry(struct netd *n)
{
	for (struct start *s = n->apps->starts, *next; s; s = next) {
		next = s->next;
		if (s->state != START_WAITS)
			continue;
		if (!kddm_find_object(n->sets.apps, s->name, strlen(s->name)))
			start_claim(s);
		else
			restart_meets_name(s);
	}
	publish_restarts(n);
}

json_t *pending_starts_waiting_to_json(struct netd *n)
{
	json_t *list = json_array();

	for (struct start *s = n->apps->starts; s; s = s->next) {
		struct app_record v = s->value;

		v.node = v.origin = (uint16_t)member_own_node_number(n->member);
		if (s->state == START_WAITS || s->state == START_CLAIMS_AGAIN)
			json_array_append_new(list, app_basic_fields_to_json(n, s->name, &v, "waiting"));
	}
	return list;
}

static void on_client_closed(void *arg)
{
	struct start *s = arg;
	struct netd *n = s->netd;

	if (start_step(s, START_LEFT) == START_ENDED)
		start_fail(s, CTL_FAILED, REMEDY_APP_STATE, SUPERVISOR_GONE);
	publish_restarts(n);
}

/* ---- app-start ---------------------------------------------------------------------------- */

static bool refuse_start(struct netd *n, struct ctl_request *r, const char *name, bool restart, bool courier)
{
	const struct app_start_preconditions f = {
		.may_wait = restart,
		.witness = member_node_is_witness(n->member, member_own_node_number(n->member)),
		.drained = !courier && member_node_refuses_apps(n->member, member_own_node_number(n->member)),
		.pending = start_find(n, name),
	};

	switch (app_start_check_preconditions(&f)) {
	case START_MAY:
		return false;
	case START_ON_WITNESS:
		ctl_fail(r, CTL_FAILED, "start it on another node",
			 "this node is a witness and does not run applications");
		break;
	case START_ON_DRAINED:
		if (member_cluster_is_shut_down(n->member))
			ctl_fail(r, KIND_DRAINED, "boot the nodes again, or run `netctl shutdown --cancel`",
				 "%s: the cluster is shut down", name);
		else
			ctl_fail(r, KIND_DRAINED,
				 "start it on another node, or run `netctl resume` on this node first",
				 "%s: this node is drained", name);
		break;
	case START_TWICE:
		ctl_fail(r, CTL_FAILED, "wait for that start to finish, or choose another name with --name",
			 "%s: already being started on this node", name);
		break;
	}
	return true;
}

/*
 * A backend that is restarted, or is an instance of a service, keeps its name, whose suffix is the node where
 * it first ran.
 */
static const char *backend_origin(struct netd *n, const struct start_arguments *a)
{
	const char *at = strchr(a->name, '@');

	return (a->again || a->service) && at ? at + 1 : member_own_node_name(n->member);
}

static bool has_valid_names(struct netd *n, const struct start_arguments *a)
{
	return a->name && (!a->home || !*a->home || app_name_is_valid(a->home)) &&
	       (a->share ? app_name_is_balanced_backend(a->name, backend_origin(n, a))
			 : app_name_is_valid(a->name));
}

/*
 * A service was checked when it was defined, and the nodes of a job when it was submitted. A restart must not fail because
 * a node or a VIP has been removed since.
 */
static bool refuse_options(struct netd *n, struct ctl_request *r, const struct start_arguments *a,
			   const struct app_record *v)
{
	if (!a->again && !a->service &&
	    ((apps_initial_reconcile_is_done(n) && !v->rules.job && !a->courier &&
	      !placement_rules_validate_node_names(n, r, &v->rules)) ||
	     !claims_check_listen_option(n, r, a->listen, nullptr) ||
	     !claims_check_source_option(n, r, a->source, nullptr)))
		return true;
	if (!*v->home || node_localhost_mode(n) != STREAMS_STAY)
		return false;
	ctl_fail(r, CTL_FAILED, "run `netctl set streams auto`, and remove streams from netd.conf",
		 "%s: a home node cannot be set: with streams = stay, an application uses the "
		 "localhost of its current node",
		 a->name);
	return true;
}

/* The record lacks the rules, and the fields that the claim sets. */
static struct app_record record_of(struct netd *n, const struct start_arguments *a)
{
	struct app_record v = {.state = APP_STARTING, .uid = (uint32_t)a->uid, .share = (uint16_t)a->share};

	snprintf(v.cmd, sizeof(v.cmd), "%s", a->cmd ?: "");
	/* The home node of a restart may have been set on another node, or before `streams` was changed. */
	if (a->home && !(a->again && node_localhost_mode(n) == STREAMS_STAY))
		snprintf(v.home, sizeof(v.home), "%s", a->home);
	v.flags = (a->detach ? APP_DETACHED : 0) | (a->by_client ? APP_CLIENT : 0) |
		  (a->service ? APP_SERVICE : 0);
	if (a->share && a->checked) /* no clients until a check passes */
		v.flags |= APP_FAILING;
	v.caller = (uint16_t)member_find_node_by_name(n->member, a->origin ?: "");
	v.origin = a->detach ? 0 : v.caller; /* --detach leaves no supervisor on the caller's node */
	if (a->share)
		v.origin = (uint16_t)member_find_node_by_name(n->member, backend_origin(n, a));
	return v;
}

static void start_begin(struct netd *n, struct ctl_request *r, const struct start_arguments *a,
			const struct app_record *value)
{
	const int err = supervisors_connect_by_app_name(n->apps->supervisors, a->name);
	struct start *s;

	if (err < 0) {
		ctl_fail(r, CTL_FAILED, "start programs with ssi-run",
			 "%s: cannot connect to the supervisor: %s", a->name, strerror(-err));
		return;
	}
	s = must(malloc(sizeof(*s)));
	*s = (struct start){.next = n->apps->starts,
			    .netd = n,
			    .request = r,
			    .homed = *value->home,
			    .restart = a->again,
			    .exited_ms = a->exited_ms,
			    .value = *value};
	snprintf(s->name, sizeof(s->name), "%s", a->name);
	if (!s->homed && a->former_home && app_name_is_valid(a->former_home))
		snprintf(s->value.home, sizeof(s->value.home), "%s", a->former_home);
	n->apps->starts = s;
	ctl_set_disconnect_callback(r, on_client_closed, s);
	if (start_supervisor(s))
		start_claim(s); /* otherwise the name is claimed when the hello arrives */
}

static void ctl_app_start(struct netd *n, struct ctl_request *r, json_t *args)
{
	const struct start_arguments a = DECODE(start_arguments, args);
	struct app_record value;
	const char *wrong;

	if (!has_valid_names(n, &a)) {
		ctl_fail(r, CTL_USAGE, "use 1 to 63 letters, digits, '.', '_' and '-'",
			 "invalid application name");
		return;
	}
	value = record_of(n, &a);
	wrong = placement_rules_from_json(args, &value.rules);
	/* COMPAT(0.6): its ssi-run may be a standby that has not started yet. */
	if (field_true(args, "standby"))
		ctl_fail(r, CTL_USAGE, "use `netctl service add` for failover",
			 "%s: --standby has been removed", a.name);
	else if (wrong)
		ctl_fail(r, CTL_USAGE, "see ssi-run(1)", "%s", wrong);
	else if (!refuse_start(n, r, a.name, a.again, a.courier) && !refuse_options(n, r, &a, &value))
		start_begin(n, r, &a, &value);
}

struct early_start {
	struct netd *netd;
	struct ctl_request *request;
	json_t *args;
};

static void continue_start(void *arg)
{
	struct early_start *e = arg;

	ctl_app_start(e->netd, e->request, e->args);
	json_decref(e->args);
	free(e);
}

/* A socket that is created before the data path has loaded would never use the VIP as its source address. */
static void start_when_loaded(void *arg, struct ctl_request *r, json_t *args)
{
	struct early_start *e = must(malloc(sizeof(*e)));

	*e = (struct early_start){arg, r, json_incref(args)};
	if (!datapath_defer_call_if_loading(e->netd->datapath, continue_start, e))
		continue_start(e);
}

void pending_starts_init_and_register_command(struct netd *n)
{
	ctl_register_command(n->ctl, "app-start", CTL_ROOT | CTL_MEMBER | CTL_EARLY, start_when_loaded, n);
}

void pending_starts_cleanup(struct netd *n)
{
	while (n->apps->starts)
		start_free(n->apps->starts);
}
