// SPDX-License-Identifier: GPL-2.0
/*
 * The `apps`, `signal` and `logs` commands. The last two are forwarded to the node that runs the
 * application.
 */
#include "userland/netd/apps/apps_int.h"

#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/app_health.h"
#include "app_history.h"
#include "app_log.h"
#include "userland/netd/apps/options/app_weight.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/apps/failure/pending_signals.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/cleanup.h"
#include "outdated.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/commands/app_shadow.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/service_table.h"

#define HELLO_MS	 2000 /* the caller repeats its request */
#define LOG_LINES	 1000
#define OUTDATED_MS	 10000 /* a node may have to checksum gigabytes */
#define OUTDATED_SOON_MS 500
#define WAITING_MS	 1000

/* ---- apps -------------------------------------------------------------------- */

static bool find_backend(struct netd *n, const char *name, char backend[APP_NAME_MAX])
{
	const size_t len = strlen(name);
	const struct kddm_object *obj;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_key_to_app_name(obj, backend);
		if (len && !strncmp(backend, name, len) && backend[len] == '@')
			return true;
	}
	return false;
}

/* Fails the request and returns true if the cluster knows the name, although no such application runs. */
static bool explain_absence(struct netd *n, struct ctl_request *r, const char *name)
{
	const struct app_status status = app_status(n, name);
	char remedy[APP_NAME_MAX + 80], backend[APP_NAME_MAX];

	if (status.queued) {
		ctl_fail(r, CTL_FAILED, "`netctl jobs` shows the queue", "%s: the job has not started yet",
			 name);
	} else if (status.state == APP_IS_SUSPENDED) {
		snprintf(remedy, sizeof(remedy),
			 "wait for that node, or end the application with `netctl signal %s KILL`", name);
		ctl_fail(r, KIND_BUSY, remedy, "%s is suspended on the dead node %s, and may still continue",
			 name, member_node_name(n->member, status.node));
	} else if (find_backend(n, name, backend)) {
		snprintf(remedy, sizeof(remedy), "name one of its backends, such as %s", backend);
		ctl_fail(r, KIND_NO_SUCH_APP, remedy, "%s: no such application", name);
	} else if (service_find(&n->sets, name)) {
		snprintf(remedy, sizeof(remedy), "see `netctl service show %s`", name);
		ctl_fail(r, KIND_NO_SUCH_APP, remedy, "service %s is not running", name);
	} else {
		return false;
	}
	return true;
}

void apps_reply_unknown_app_error(struct netd *n, struct ctl_request *r, const char *name)
{
	if (!explain_absence(n, r, name))
		ctl_fail(r, KIND_NO_SUCH_APP, "`netctl apps` lists the applications",
			 "%s: no such application", name);
}

/* netctl sends this request if the reply to `apps` lacks a name. */
static void ctl_app_absent(void *arg, struct ctl_request *r, json_t *args)
{
	if (!explain_absence(arg, r, DECODE(app_arguments, args).app ?: ""))
		ctl_reply_ok(r, nullptr);
}

/* Append without duplicates, because a port is claimed once per VIP. */
static void append_port(json_t *list, const struct port_claim_key *key)
{
	char text[32];
	json_t *o;
	size_t i;

	snprintf(text, sizeof(text), "%u/%s", key->port, key->proto == 17 ? "udp" : "tcp");
	json_array_foreach(list, i, o)
	{
		if (!strcmp(json_string_value(o), text))
			return;
	}
	json_array_append_new(list, json_string(text));
}

json_t *app_basic_fields_to_json(struct netd *n, const char *name, const struct app_record *v,
				 const char *state)
{
	const struct passwd *pw = getpwuid(v->uid);
	json_t *flags = json_array();
	char user[16];

	snprintf(user, sizeof(user), "%u", v->uid);
	if (v->flags & APP_DETACHED)
		json_array_append_new(flags, json_string("detached"));
	if (v->share)
		json_array_append_new(flags, json_string("shares"));
	if (v->flags & APP_UNCERTAIN)
		json_array_append_new(flags, json_string("uncertain-restart"));
	return json_pack("{ss ss ss ss ss ss so}", "app", name, "node", member_node_name(n->member, v->node),
			 "origin", member_node_name(n->member, v->caller ?: v->origin), "state", state,
			 "user", pw ? pw->pw_name : user, "cmd", v->cmd, "flags", flags);
}

static json_t *ports_json(struct netd *n, const char *name)
{
	const struct kddm_object *p;
	json_t *ports = json_array();

	kddm_for_each(n->sets.ports, p)
	{
		struct port_claim_record pv;

		tables_copy_value_zero_padded(p, &pv, sizeof(pv));
		if (!strcmp(pv.app, name))
			append_port(ports, p->key);
	}
	return ports;
}

json_t *app_record_to_json(struct netd *n, const struct kddm_object *obj)
{
	enum app_life_state state;
	char name[APP_NAME_MAX];
	struct app_record v;
	json_t *o;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	tables_key_to_app_name(obj, name);
	/* A watcher also gets a record that the same log entry has replaced, so the table is not read again. */
	state = app_status_derive(
			&(struct app_entries){.app = &v, .shadow = shadow_record_of(&n->sets, name)})
			.state;
	o = app_basic_fields_to_json(n, name, &v, app_state_word(state, APP_WORDS_APPS));
	json_object_update_new(o, json_pack("{si so sI}", "pid", (int)v.pid, "ports", ports_json(n, name),
					    "epoch", (json_int_t)obj->epoch));
	app_localhost_add_json_fields(n, &v, o);
	if (app_health_state(&v))
		json_object_set_new(o, "health", json_string(app_health_state(&v)));
	if (app_health_state(&v))
		json_object_set_new(o, "health_action",
				    json_string(v.modes & APP_MODE_WITHHOLDS ? "withhold" : "restart"));
	json_object_set_new(o, "health_reason", app_health_failure_reason_to_json(&v));
	if (v.share)
		json_object_set_new(o, "weight", json_integer(v.share - 1));
	ctl_json_set_time_field(o, "since", v.since_ms);
	return o;
}

static json_t *suspended_ports_json(struct netd *n, const char *name)
{
	const struct kddm_object *obj;
	json_t *ports = json_array();
	struct port_claim_key key;

	kddm_for_each(n->sets.suspended, obj)
	{
		if (suspended_port(obj, &key) &&
		    !strcmp(((const struct suspended_record *)obj->value)->app, name))
			append_port(ports, &key);
	}
	return ports;
}

static json_t *signals_json(uint64_t mask)
{
	json_t *list = json_array();

	for (int sig = 1; mask; sig++, mask >>= 1)
		if (mask & 1)
			json_array_append_new(list, json_integer(sig));
	return list;
}

/* A successor that is starting already has a row with the name. */
static void append_suspended(struct netd *n, json_t *rows)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.suspended, obj)
	{
		const struct kddm_object original = suspended_original(obj);
		const char *name = ((const struct suspended_record *)obj->value)->app;
		json_t *row;

		if (suspended_origin(obj) != OBJECT_APPS || app_status(n, name).state != APP_IS_SUSPENDED)
			continue;
		row = app_record_to_json(n, &original);
		json_object_del(row, "health");
		json_object_del(row, "health_reason");
		json_object_update_new(row, json_pack("{ss so so}", "state", "suspended", "ports",
						      suspended_ports_json(n, name), "pending_signals",
						      signals_json(suspended_signals(obj))));
		json_array_append_new(rows, row);
	}
}

/* The reply to `apps`, while the nodes are asked what only they know. */
struct listing {
	struct netd *netd;
	struct ctl_request *request;
	json_t *apps, *waiting;
	unsigned int pending;
};

static void listing_put(struct listing *l)
{
	if (--l->pending)
		return;
	json_array_extend(l->apps, l->waiting);
	app_shadow_reply(l->netd, l->request, l->apps);
	json_decref(l->waiting);
	free(l);
}

static void on_outdated(void *listing, json_t *apps)
{
	listing_put(listing);
}

static void on_waiting(void *arg, json_t *answers)
{
	struct listing *l = arg;
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
		json_array_extend(l->waiting, DECODE(waiting_starts, answer).rows);
	listing_put(l);
}

static void peer_waiting(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	json_auto_t *rows = pending_starts_waiting_to_json(arg);

	peer_call_send_reply(call, ENCODE(waiting_starts, .rows = rows));
}

/* Without `outdated`, this waits only briefly, so that an unresponsive node does not delay the list. */
static void ctl_apps(void *arg, struct ctl_request *r, json_t *args)
{
	const struct apps_arguments wants = DECODE(apps_arguments, args);
	struct listing *l = must(malloc(sizeof(*l)));
	const struct kddm_object *obj;
	struct netd *n = arg;

	*l = (struct listing){n, r, json_array(), json_array(), 1};
	kddm_for_each(n->sets.apps, obj) json_array_append_new(l->apps, app_record_to_json(n, obj));
	if (json_array_size(l->apps)) {
		l->pending++;
		outdated_ask(n, l->apps, wants.outdated ? OUTDATED_MS : OUTDATED_SOON_MS, on_outdated, l);
	}
	if (wants.suspended)
		append_suspended(n, l->waiting);
	if (wants.waiting) {
		l->pending++;
		datapath_ask(n->datapath, 0, "apps-waiting", args, WAITING_MS, on_waiting, l);
	}
	listing_put(l);
}

/* ---- signal and logs: forwarded to the application's node ---- */

static void relay_answer(void *arg, int status, json_t *ok, json_t *error)
{
	struct peer_call *call = arg;

	if (status < 0)
		peer_call_send_reply(call, answer_error(REMEDY_APP_STATE, "the supervisor disconnected"));
	else
		peer_call_send_reply(call, json_incref(ok ? ok : error));
}

static json_t *hello_with_node(struct netd *n, struct supervisor *k)
{
	json_t *hello = json_copy(supervisor_get_status_json(k));

	json_object_set_new(hello, "node", json_string(member_own_node_name(n->member)));
	return hello;
}

static void relay_app_op(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct app_op_request asked = DECODE(app_op_request, request);
	struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, asked.app ?: "");
	const char *op = asked.op ?: "";

	if (k && !strcmp(op, "hello")) {
		peer_call_send_reply(call, hello_with_node(n, k));
		return;
	}
	if (!k || (strcmp(op, "signal") && strcmp(op, "logs") && strcmp(op, "probe"))) {
		peer_call_send_reply(call, answer_error(REMEDY_APP_STATE,
							"the application is not running on this node"));
		return;
	}
	supervisor_send_request(k, json_copy(request), -1, SUPERVISOR_MS, relay_answer, call);
}

static void peer_app_op(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	job_await_supervisor_then_handle_peer_request(arg, from, request, call, relay_app_op);
}

static void ctl_app_op(struct netd *n, struct ctl_request *r, json_t *args, const char *op)
{
	const char *name = field_string(args, "app");
	const struct app_status status = app_status(n, name ?: "");
	json_t *request;

	if (!status.holds_name && !status.queued) {
		apps_reply_unknown_app_error(n, r, name ?: "");
		return;
	}
	request = json_copy(args);
	json_object_set_new(request, "op", json_string(op));
	ask_node(n, r, status.holds_name ? status.node : status.queued->owner, "app-op", request, ASK_MS);
}

/* A signal for a suspended application, while it is being written. */
struct stored_signal {
	struct netd *netd;
	struct ctl_request *request;
	json_t *args;
	int sig;
};

static void ctl_signal(void *arg, struct ctl_request *r, json_t *args);

/* After a conflict, the application may have continued or got another signal. */
static void on_signal_stored(void *arg, const struct kddm_batch_result *result)
{
	_free_ struct stored_signal *s = arg;
	const char *app = field_text(s->args, "app");
	const int status = kddm_result_error(result);

	if (s->netd->apps && (status == -ESTALE || status == -ENOENT))
		ctl_signal(s->netd, s->request, s->args);
	else if (status)
		ctl_reply_table_write_error(s->request, status, app);
	else
		ctl_reply_ok(s->request, json_pack("[{ss si ss*}]", "app", app, "signal", s->sig, "state",
						   s->sig == SIGKILL ? nullptr : "suspended"));
	json_decref(s->args);
}

static void signal_suspended(struct netd *n, struct ctl_request *r, json_t *args, int sig)
{
	const char *name = field_text(args, "app");
	struct stored_signal *s;

	if (sig != SIGKILL && app_successor(n, name) == SUCCESSOR_SHADOW) {
		ctl_fail(r, KIND_BUSY, "try again", "%s is suspended, and its shadow is taking over", name);
		return;
	}
	s = must(malloc(sizeof(*s)));
	*s = (struct stored_signal){n, r, json_incref(args), sig};
	if (sig == SIGKILL)
		suspension_release(n, name, on_signal_stored, s);
	else
		pending_signal_add(n, suspended_find_app(&n->sets, name, nullptr), sig, on_signal_stored, s);
}

/* A waiting job with the name of a suspended one gets the signals other than SIGKILL. */
static void ctl_signal(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct signal_arguments given = DECODE(signal_arguments, args);
	const struct app_status status = app_status(n, given.app ?: "");
	const int64_t sig = given.sig.value;

	if (!given.sig.given)
		ctl_fail(r, CTL_USAGE, "`kill -l` lists the signals", "no signal was specified");
	else if (status.state == APP_IS_SUSPENDED && sig >= 1 && sig <= 64 &&
		 (sig == SIGKILL || !status.queued))
		signal_suspended(n, r, args, (int)sig);
	else
		ctl_app_op(n, r, args, "signal");
}

static void ctl_app_hello(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct hello_arguments given = DECODE(hello_arguments, args);
	const uint32_t node = member_find_node_by_name(n->member, given.node ?: "");
	const char *app = given.app ?: "";
	struct app_record v;

	if (node)
		ask_node(n, r, node, "app-op", ENCODE(app_op_request, .app = app, .op = "hello"), HELLO_MS);
	else if (apps_lookup_if_started_here(n, app, &v) && !(v.flags & APP_DETACHED) && !v.rules.job &&
		 v.state != APP_STARTING)
		ctl_app_op(n, r, args, "hello");
	else
		ctl_reply_ok(r, nullptr);
}

static void ctl_logs(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct logs_arguments given = DECODE(logs_arguments, args);
	const char *app = given.app ?: "";
	const int64_t lines = given_or(given.lines, LOG_LINES);
	_free_ char *service = must(strndup(app, strcspn(app, "@/")));

	if (ctl_caller_uid(r) && service_has_private_output(service_find(&n->sets, service)))
		ctl_fail(r, CTL_FAILED, "run netctl as root",
			 "the unit of %s keeps its output out of the journal", service);
	else if (service_log_name_is_service_or_instance(n, app))
		service_log_reply_with_merged_lines(n, r, app, lines, given.after, given.stamps);
	else if (app_status(n, app).holds_name)
		ctl_app_op(n, r, args, "logs");
	else if (app_status(n, app).queued || app_status(n, app).state == APP_IS_SUSPENDED)
		apps_reply_unknown_app_error(n, r, app);
	else
		app_log_reply_for_exited_app(n, r, app, lines);
}

int apps_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "apps", CTL_MEMBER, ctl_apps, n);
	ctl_register_command(n->ctl, "app-absent", CTL_MEMBER, ctl_app_absent, n);
	ctl_register_command(n->ctl, "signal", CTL_ROOT | CTL_MEMBER, ctl_signal, n);
	ctl_register_command(n->ctl, "logs", CTL_MEMBER, ctl_logs, n);
	ctl_register_command(n->ctl, "app-hello", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, ctl_app_hello, n);
	app_weight_start(n);
	return peer_register_call_handler(n->peers, "app-op", peer_app_op, n) ?: peer_register_call_handler(n->peers, "apps-waiting", peer_waiting, n) ?: app_log_register_peer_handler(n) ?: service_log_register_peer_handler(n) ?: outdated_start(n);
}
