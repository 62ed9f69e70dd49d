// SPDX-License-Identifier: GPL-2.0
/*
 * The `apps`, `signal` and `logs` commands. The last two are forwarded to the node that runs the
 * application.
 */
#include "apps_int.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "app_health.h"
#include "app_log.h"
#include "app_weight.h"
#include "ask.h"
#include "job_key.h"
#include "job_key.h"
#include "supervisors.h"
#include "outdated.h"
#include "userland/netd/apps/app_localhost.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define LOG_LINES	 1000
#define OUTDATED_MS	 10000 /* a node may have to checksum gigabytes */
#define OUTDATED_SOON_MS 500
#define LOG_LINES_MAX	 100000

/* ---- apps -------------------------------------------------------------------- */

void apps_fail_unknown(struct netd *n, struct ctl_request *r, const char *name)
{
	char remedy[APP_NAME_MAX + 64] = "`netctl apps` lists the applications", other[APP_NAME_MAX];
	const size_t len = strlen(name);
	const struct kddm_object *obj;

	if (job_entry(n, name)) {
		ctl_fail(r, CTL_FAILED, "`netctl jobs` shows the queue", "%s: the job has not started yet",
			 name);
		return;
	}
	kddm_for_each(n->sets.apps, obj)
	{
		objects_name(obj, other);
		if (len && !strncmp(other, name, len) && other[len] == '@')
			snprintf(remedy, sizeof(remedy), "name one of its backends, such as %s", other);
	}
	ctl_fail(r, CTL_FAILED, remedy, "%s: no such application", name);
}

/* Append without duplicates, because a port is claimed once per VIP. */
static void append_unique(json_t *list, const char *text)
{
	json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
	{
		if (!strcmp(json_string_value(o), text))
			return;
	}
	json_array_append_new(list, json_string(text));
}

json_t *app_json(struct netd *n, const struct kddm_object *obj)
{
	static const char *const states[] = {"?", "starting", "running", "moving"};
	const char *state;
	struct app_value v;
	json_t *o, *flags, *ports = json_array();
	const struct kddm_object *p;
	struct passwd *pw;
	char user[16];

	object_read(obj, &v, sizeof(v));
	kddm_for_each(n->sets.ports, p)
	{
		const struct port_key *pk = p->key;
		struct port_value pv;
		char text[32];

		object_read(p, &pv, sizeof(pv));
		if (strlen(pv.app) != obj->key_len || memcmp(pv.app, obj->key, obj->key_len))
			continue;
		snprintf(text, sizeof(text), "%u/%s", pk->port, pk->proto == 17 ? "udp" : "tcp");
		append_unique(ports, text);
	}
	pw = getpwuid(v.uid);
	snprintf(user, sizeof(user), "%u", v.uid);
	flags = json_array();
	if (v.flags & APP_DETACHED)
		json_array_append_new(flags, json_string("detached"));
	if (v.flags & APP_STANDBY)
		json_array_append_new(flags, json_string("standby"));
	if (v.share)
		json_array_append_new(flags, json_string("shares"));
	if (v.flags & APP_UNCERTAIN)
		json_array_append_new(flags, json_string("uncertain-restart"));
	state = v.state == APP_RUNNING && v.flags & APP_FROZEN ? "frozen" : states[v.state & 3];
	o = json_pack("{s:s% s:s s:s s:s s:i s:s s:s s:o s:o s:I}", "app", obj->key, obj->key_len, "node",
		      member_name(n->member, v.node), "origin", member_name(n->member, v.origin), "state",
		      state, "pid", (int)v.pid, "user", pw ? pw->pw_name : user, "cmd", v.cmd, "ports", ports,
		      "flags", flags, "epoch", (json_int_t)obj->epoch);
	app_localhost_json(n, &v, o);
	if (app_health_state(&v))
		json_object_set_new(o, "health", json_string(app_health_state(&v)));
	json_object_set_new(o, "health_reason", app_health_reason(&v));
	if (v.share)
		json_object_set_new(o, "weight", json_integer(v.share - 1));
	ctl_time_set(o, "since", v.since_ms);
	return o;
}

static void apps_listed(void *request, json_t *apps)
{
	ctl_ok(request, apps);
}

/*
 * With "outdated", wait for all nodes to report their outdated applications. Without it, wait only briefly,
 * so that an unresponsive node does not delay the list.
 */
static void ctl_apps(void *arg, struct ctl_request *r, json_t *args)
{
	bool bad = false, outdated = ctl_arg_bool(args, "outdated", &bad);
	struct netd *n = arg;
	json_t *list = json_array();
	const struct kddm_object *obj;

	kddm_for_each(n->sets.apps, obj) json_array_append_new(list, app_json(n, obj));
	if (json_array_size(list))
		outdated_ask(n, list, outdated ? OUTDATED_MS : OUTDATED_SOON_MS, apps_listed, r);
	else
		ctl_ok(r, list);
}

/* ---- signal and logs: forwarded to the application's node ---- */

static void relay_answer(void *arg, int status, json_t *ok, json_t *error)
{
	struct peer_call *call = arg;

	if (status < 0)
		peer_call_answer(call, answer_error(NULL, "the supervisor disconnected"));
	else
		peer_call_answer(call, json_incref(ok ? ok : error));
}

static void peer_app_op(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const char *name = json_string_value(json_object_get(request, "app"));
	struct supervisor *k = name ? supervisors_find(n->apps->supervisors, name) : NULL;
	const char *op = json_string_value(json_object_get(request, "op"));

	(void)from;
	if (!k || !op || (strcmp(op, "signal") && strcmp(op, "logs"))) {
		peer_call_answer(call, answer_error(NULL, "the application is not running on this node"));
		return;
	}
	supervisor_call(k, json_copy(request), -1, SUPERVISOR_MS, relay_answer, call);
}

static void ctl_app_op(struct netd *n, struct ctl_request *r, json_t *args, const char *op)
{
	const char *name = json_string_value(json_object_get(args, "app"));
	const struct kddm_object *queued = name ? job_entry(n, name) : NULL;
	struct app_value v = {.node = queued ? (uint16_t)queued->owner : 0};
	json_t *request;

	if (!name || (!objects_app(&n->sets, name, &v, NULL) && !queued)) {
		apps_fail_unknown(n, r, name ?: "");
		return;
	}
	request = json_copy(args);
	json_object_set_new(request, "op", json_string(op));
	ask_node(n, r, v.node, "app-op", request, ASK_MS);
}

static void ctl_signal(void *arg, struct ctl_request *r, json_t *args)
{
	if (!json_is_integer(json_object_get(args, "sig")))
		ctl_fail(r, CTL_USAGE, "`kill -l` lists the signals", "no signal was specified");
	else
		ctl_app_op(arg, r, args, "signal");
}

static void ctl_logs(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	const char *app = ctl_arg_string(args, "app", "", &bad);
	int64_t lines = ctl_arg_int(args, "lines", LOG_LINES, 0, LOG_LINES_MAX, &bad);

	if (bad) {
		ctl_fail(r, CTL_USAGE, "usage: netctl logs APP [--lines 0..100000]", "logs: bad arguments");
		return;
	}
	if (objects_app(&n->sets, app, NULL, NULL))
		ctl_app_op(n, r, args, "logs");
	else if (job_entry(n, app))
		apps_fail_unknown(n, r, app);
	else
		app_log_answer(n, r, app, lines);
}

int apps_cmd_start(struct netd *n)
{
	ctl_register(n->ctl, "apps", CTL_MEMBER, ctl_apps, n);
	ctl_register(n->ctl, "signal", CTL_ROOT | CTL_MEMBER, ctl_signal, n);
	ctl_register(n->ctl, "logs", CTL_MEMBER, ctl_logs, n);
	app_weight_start(n);
	return peer_handle(n->peers, "app-op", peer_app_op, n) ?: app_log_start(n) ?: outdated_start(n);
}
