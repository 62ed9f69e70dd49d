// SPDX-License-Identifier: GPL-2.0
/* The hello, the handlers of the requests that start and control an application, and the dispatch of all requests. */
#include "userland/run/requests.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/supervisor/feature_flags.h"
#include "userland/lib/proto/supervisor/workers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/localhost/home.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/app/start/command_check.h"
#include "userland/run/app/start/node_setup.h"
#include "userland/run/app/run.h"
#include "userland/run/system/logfile.h"
#include "userland/run/claim.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/migrate/migrate.h"
#include "userland/lib/proto/options/option_table.h"
#include "userland/run/remote.h"
#include "userland/run/request_rules.h"
#include "userland/run/shadow/inbox.h"
#include "userland/run/shadow/loan.h"
#include "userland/run/shadow/rounds.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/enter.h"
#include "ckpt/root/app_volume.h"

#define LOGS_LINES 1000

/* ---- Hello message ---- */

static json_t *run_hello(void)
{
	json_auto_t *hello = nullptr, *health = health_json(), *shadow = rounds_status();
	const struct supervisor_features can = {.options = option_table_release(), .workers = WORKERS_FORMAT};

	if (run.ns.init > 0 && !run.main_pid && run.state == RUN_RUNNING)
		app_find_pids();
	hello = ENCODE(supervisor_hello, .name = run.opts.name, .state = run_state_name(run.state),
		       .pid = run.pid, .main_pid = run.main_pid, .cgroup = run.ns.cgroup,
		       .cgroup_id = run.ns.cgroup_id, .origin = run.origin, .home = run.home,
		       .submission = run.submission, .since_ms = run.since_ms, .health = health,
		       .starting = lifecycle_may_be_unready(), .undecided = run.state == RUN_KILLED,
		       .shadow = shadow, .can = can);
	if (json_object_update_new(hello, opts_to_json(&run.opts)) < 0)
		return nullptr;
	return json_pack("{sO}", "hello", feature_flags_add_to_hello(hello));
}

/* ---- Requests other than migration and checkpoint ---- */

void op_prepare(struct supervisor_request rq, const struct namespaces_request *args, int fd)
{
	int status;

	if (node_setup() < 0) { /* not earlier, because the name might have been taken */
		supervisor_error(rq, "see the supervisor's messages", "cannot prepare this node");
		return;
	}
	status = args->checks_command ? command_check() : 0;
	if (status) {
		supervisor_error(rq, "see the supervisor's messages", "cannot run the command");
		run_end(status);
		return;
	}
	if (app_prepare() < 0)
		supervisor_error(rq, "see the supervisor's messages",
				 "cannot create the application's namespaces");
	else
		supervisor_ok(rq, ENCODE(namespaces_reply, .cgroup = run.ns.cgroup,
					 .cgroup_id = run.ns.cgroup_id, .takes_data_node = true));
}

void op_go(struct supervisor_request rq, const struct go_request *args, int fd)
{
	const char *node = args->node;
	json_auto_t *flags = nullptr;
	int err;

	if (run.state == RUN_RUNNING) {
		supervisor_ok(rq, json_pack("{si}", "pid", run.pid));
		return;
	}
	if (node) {
		if (!run.user_away)
			snprintf(run.origin, sizeof(run.origin), "%s", node);
		snprintf(run.here, sizeof(run.here), "%s", node);
		snprintf(run.home, sizeof(run.home), "%s", args->home ?: node);
	}
	if (args->data_node)
		snprintf(run.opts.data_node, sizeof(run.opts.data_node), "%s", args->data_node);
	run.opts.follows = args->streams;
	err = args->home_up == MAYBE_ABSENT ? 0 : home_begin();
	if (run.opts.local_tcp == LOCAL_TCP_DEFAULT && args->local_tcp)
		run.opts.local_tcp = LOCAL_TCP_AUTO;
	err = err ?: app_start();
	if (err < 0) {
		supervisor_error(rq, "see the supervisor's messages", "cannot start: %s", strerror(-err));
		if (err != -ECANCELED) /* the cause has been printed */
			run_say("cannot start %s: %s", run.opts.name, strerror(-err));
		run_end(RUN_EXIT);
		return;
	}
	flags = opts_to_flags(&run.opts);
	supervisor_ok(rq, ENCODE(go_reply, .pid = run.pid, .main_pid = run.main_pid, .cgroup = run.ns.cgroup,
				 .cgroup_id = run.ns.cgroup_id, .origin = run.origin, .home = run.home,
				 .flags = flags));
	claim_started(args->ports_full);
}

void op_say(struct supervisor_request rq, const struct text_request *args, int fd)
{
	if (args->text)
		run_say("%s", args->text);
	supervisor_ok(rq, nullptr);
}

void op_weight(struct supervisor_request rq, const struct weight_value *args, int fd)
{
	if (args->weight >= 0 && args->weight <= OPTS_WEIGHT_MAX)
		run.opts.weight = args->weight;
	supervisor_ok(rq, ENCODE(weight_value, .weight = run.opts.weight));
}

/* Deleting the node's own directory detaches the mount. The program must not then store its data on the node. */
void op_volume(struct supervisor_request rq, const struct empty *args, int fd)
{
	const int used = app_volume.name && run.state == RUN_RUNNING ? app_volume_used_percent(run.ns.init)
								     : -ESRCH;

	if (used == -ENXIO && !app_signals_held()) {
		run_say("error: terminating %s, because the mount point %s of its volume was removed",
			run.opts.name, app_volume.place);
		app_terminate();
	}
	supervisor_ok(rq, ENCODE(usage_reply, .used_percent = used < 0 ? 0 : used));
}

void op_probe_health(struct supervisor_request rq, const struct passed_request *args, int fd)
{
	supervisor_ok(rq, ENCODE(passed_reply, .passed = health_has_passed_within((int64_t)args->within_ms)));
}

void op_rules(struct supervisor_request rq, const struct rules_value *args, int fd)
{
	if (json_is_object(args->rules)) {
		json_decref(run.opts.rules);
		run.opts.rules = json_incref(args->rules);
	}
	supervisor_ok(rq, ENCODE(rules_value, .rules = run.opts.rules));
}

void op_refuse_app(struct supervisor_request rq, const struct text_request *args, int fd)
{
	if (run.state == RUN_RUNNING && !run.refused) {
		run_say("error: %s", args->text ?: "netd refused a port");
		run.refused = true;
		app_terminate();
	}
	supervisor_ok(rq, nullptr);
}

void op_stop(struct supervisor_request rq, const struct empty *args, int fd)
{
	if (app_signals_held()) {
		supervisor_refuse(rq, KIND_BUSY, "try again", REQUEST_NOT_LIVE);
		return;
	}
	freeze_over();
	health_end_wanted();
	app_terminate();
	supervisor_ok(rq, nullptr);
}

void op_signal(struct supervisor_request rq, const struct signal_request *args, int fd)
{
	const int64_t sig = (int64_t)args->sig;

	if (sig < 1 || sig > 64)
		supervisor_error(rq, "`kill -l` lists the signals", "invalid signal number %lld",
				 (long long)sig);
	else if (run.opts.job && run.state == RUN_STARTING && !(run.opts.detach && app_signals_held()))
		submit_signal(rq, (int)sig);
	else if (!run_is_live() || app_signals_held())
		supervisor_refuse(rq, KIND_BUSY, "try again", REQUEST_NOT_LIVE);
	else {
		app_signal((int)sig);
		if (sig == SIGKILL)
			freeze_over();
		supervisor_ok(rq, ENCODE(signal_reply, .app = run.opts.name, .sig = (int)sig));
	}
}

void op_logs(struct supervisor_request rq, const struct logs_request *args, int fd)
{
	const int64_t max = json_object_get(args->json, "lines") ? (int64_t)args->lines : LOGS_LINES;
	json_auto_t *lines = *logfile_path() ? logfile_lines(max > 0 ? (size_t)max : 0) : nullptr;

	if (!*logfile_path())
		supervisor_error(
			rq, "start it with --detach, or read the output of its ssi-run",
			"the application has no log file, because its output goes to the terminal or service "
			"that started it");
	else
		supervisor_ok(rq, ENCODE(logs_reply, .lines = lines,
					 .file = logfile_is_of_job() ? logfile_path() : nullptr,
					 .bytes = logfile_is_of_job() ? (int64_t)logfile_size() : 0));
}

/* ---- Dispatch ---- */

#define SUPERVISOR_OP(id, name, type, ...)                                          \
	static void decode_##id(struct supervisor_request rq, json_t *args, int fd) \
	{                                                                           \
		op_##id(rq, &DECODE(type, args), fd);                               \
	}
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/supervisor/message_list.h"

static supervisor_op_fn *find_handler(const char *op)
{
#define SUPERVISOR_OP(id, name, ...) \
	if (!strcmp(op, name))       \
		return decode_##id;
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/supervisor/message_list.h"
	return nullptr;
}

static void refuse_in_state(struct supervisor_request rq, const struct request_needs *needs)
{
	const char *state = needs->names_state ? run_state_name(run.state) : "";

	if (needs->is_step && migrate_refuses_step(rq))
		return;
	if (needs->is_transient)
		supervisor_refuse(rq, KIND_BUSY, "try again", "%s%s", needs->text, state);
	else
		supervisor_error(rq, nullptr, "%s%s", needs->text, state);
}

/* Returns false after answering a request that must not reach its handler. Such a request has no effects. */
static bool admit(struct supervisor_request rq, const struct request_rules *rules)
{
	const char *obstacle =
		rules->effects & OP_NEEDS_PROGRAM ? lifecycle_obstacle(rules->effects & OP_FREEZES) : nullptr;

	if (rules->effects & OP_ABORTS)
		loan_withdraw();
	if (obstacle)
		supervisor_refuse(rq, KIND_INTERRUPTED, "try again when it has finished", "%s", obstacle);
	else if (rules->effects & OP_ABORTS && rounds_have_tracking())
		supervisor_ok(rq, nullptr);
	else if (rules->effects & OP_AVOIDS_ROUND && rounds_are_dumping())
		supervisor_refuse(rq, KIND_BUSY, "try again",
				  "a round of the application's shadow is in progress");
	else if (!(rules->needs.states & RUN_SET(run.state)))
		refuse_in_state(rq, &rules->needs);
	else
		return true;
	return false;
}

static void apply_effects(unsigned int effects)
{
	if (effects & OP_TAKES_TRACKING)
		rounds_yield();
	if (effects & OP_PAUSES_CHECKS)
		health_pause();
	if (effects & OP_INSPECTS)
		health_pause_briefly();
	if (effects & OP_ENDS_SESSIONS)
		enter_end_sessions();
	if (effects & OP_ENDS_SHADOW)
		inbox_end();
}

static void dispatch(struct supervisor_request rq, json_t *line, int fd)
{
	const char *op = field_text(line, "op");
	json_auto_t *malformed = message_error(message_find_call(MESSAGE_TO_SUPERVISOR, op)->request, line);
	const struct request_rules rules = request_rules_of(line);
	supervisor_op_fn *handler = find_handler(op);
	_close_ int passed = fd;

	if (malformed) {
		supervisor_error(rq, field_text(malformed, "remedy"), "%s", field_text(malformed, "error"));
	} else if (!handler) {
		supervisor_error(rq, "use the same version of netd and ssi-run", "unknown operation '%s'",
				 op);
	} else if (admit(rq, &rules)) {
		apply_effects(rules.effects);
		handler(rq, line, take_fd(passed));
		rounds_report();
	}
}

static void on_closed(unsigned int conn)
{
	loan_requester_gone(conn);
	inbox_requester_gone(conn);
	migrate_requester_gone(conn);
	submit_netd_gone();
}

const struct supervisor_handlers request_handlers = {
	.hello = run_hello,
	.request = dispatch,
	.closed = on_closed,
	.own_reply = rounds_take_reply,
};
