// SPDX-License-Identifier: GPL-2.0
/*
 * The hello, the table of requests, and the handlers of the requests that start and control an application.
 */
#include "userland/run/requests.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/localhost/home.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/app/start/node_setup.h"
#include "userland/run/app/run.h"
#include "userland/run/system/logfile.h"
#include "userland/run/claim.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/migrate/migrate.h"
#include "userland/run/remote.h"
#include "userland/run/shadow/inbox.h"
#include "userland/run/shadow/rounds.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/enter.h"
#include "ckpt/root/app_volume.h"

#define LOGS_LINES 1000

/* ---- Hello message ---- */

/*
 * An older supervisor sends no start record. Its ssi-init may still have the original environment, so that
 * process must be migrated too if a health check will need it.
 */
static bool may_omit_init(void)
{
	return run.state != RUN_WAITING || run.opts.recorded || !run.opts.health.what;
}

static json_t *run_hello(const char *name)
{
	json_auto_t *hello = NULL, *health = health_json(), *shadow = rounds_status();
	struct supervisor_features can = current_features;

	if (run.ns.init > 0 && !run.main_pid && run.state == RUN_RUNNING)
		app_find_pids();
	can.without_init = may_omit_init();
	hello = ENCODE(supervisor_hello, .name = name, .state = run_state_name(run.state), .pid = run.pid,
		       .main_pid = run.main_pid, .cgroup = run.ns.cgroup, .cgroup_id = run.ns.cgroup_id,
		       .origin = run.origin, .home = run.home, .submission = run.submission,
		       .since_ms = run.since_ms, .health = health, .starting = lifecycle_may_be_unready(),
		       .undecided = run.state == RUN_KILLED, .shadow = shadow, .can = can);
	if (json_object_update_new(hello, opts_to_json(&run.opts)) < 0)
		return NULL;
	return json_pack("{sO}", "hello", hello);
}

/* ---- Requests other than migration and checkpoint ---- */

static void op_prepare(struct supervisor_request rq, json_t *args, int fd)
{
	if (node_setup() < 0) /* not earlier, because the name might have been taken */
		supervisor_error(rq, "see the supervisor's messages", "cannot prepare this node");
	else if (app_prepare() < 0)
		supervisor_error(rq, "see the supervisor's messages",
				 "cannot create the application's namespaces");
	else
		supervisor_ok(rq, json_pack("{ss sI sb}", "cgroup", run.ns.cgroup, "cgroup_id",
					    (json_int_t)run.ns.cgroup_id, "takes_data_node", true));
}

static void op_go(struct supervisor_request rq, json_t *args, int fd)
{
	const char *node = field_string(args, "node");
	int err;

	if (run.state == RUN_RUNNING) {
		supervisor_ok(rq, json_pack("{si}", "pid", run.pid));
		return;
	}
	if (run.state != RUN_STARTING) {
		supervisor_error(rq, NULL, "the application is not waiting to start");
		return;
	}
	if (run.opts.standby)
		supervisor_close_after_reply(rq);
	if (node) {
		if (!run.user_away)
			snprintf(run.origin, sizeof(run.origin), "%s", node);
		snprintf(run.here, sizeof(run.here), "%s", node);
		snprintf(run.home, sizeof(run.home), "%s", field_string(args, "home") ?: node);
	}
	run.opts.data_located = field_string(args, "data_node");
	if (run.opts.data_located)
		snprintf(run.opts.data_node, sizeof(run.opts.data_node), "%s", field_text(args, "data_node"));
	run.opts.follows = field_true(args, "streams");
	if (run.opts.follows || json_object_get(args, "home_up"))
		home_begin(run.opts.follows || field_true(args, "home_up"));
	if (run.opts.local_tcp == LOCAL_TCP_DEFAULT && field_true(args, "local_tcp"))
		run.opts.local_tcp = LOCAL_TCP_AUTO;
	err = run.opts.standby ? supervisor_take_name() : 0;
	/* Other instances may have run on this node and replaced the log file. */
	if (err == 0 && run.opts.standby && run.opts.detach)
		logfile_open(run.opts.name, 0);
	if (err == 0)
		err = app_start();
	if (err < 0) {
		supervisor_error(rq, "see the supervisor's messages", "cannot start: %s", strerror(-err));
		if (err != -ECANCELED) /* the cause has been printed */
			run_say("cannot start %s: %s", run.opts.name, strerror(-err));
		run_end(RUN_EXIT);
		return;
	}
	supervisor_ok(rq, json_pack("{si si ss sI ss ss so}", "pid", run.pid, "main", run.main_pid, "cgroup",
				    run.ns.cgroup, "cgroup_id", (json_int_t)run.ns.cgroup_id, "origin",
				    run.origin, "home", run.home, "flags", opts_to_flags(&run.opts)));
	claim_started(field_true(args, "ports_full"));
}

static void op_say(struct supervisor_request rq, json_t *args, int fd)
{
	const char *text = field_string(args, "text");

	if (text)
		run_say("%s", text);
	supervisor_ok(rq, NULL);
}

static void op_weight(struct supervisor_request rq, json_t *args, int fd)
{
	json_int_t weight = field_int(args, "weight");

	if (weight >= 0 && weight <= OPTS_WEIGHT_MAX)
		run.opts.weight = (int)weight;
	supervisor_ok(rq, json_pack("{si}", "weight", run.opts.weight));
}

/* Deleting the node's own directory detaches the mount. The program must not then store its data on the node. */
static void op_volume(struct supervisor_request rq, json_t *args, int fd)
{
	const int used = app_volume.name && run.state == RUN_RUNNING ? app_volume_used_percent(run.ns.init)
								     : -ESRCH;

	if (used == -ENXIO && !app_signals_held()) {
		run_say("error: terminating %s, because the mount point %s of its volume was removed",
			run.opts.name, app_volume.place);
		app_terminate();
	}
	supervisor_ok(rq, json_pack("{si}", "used_percent", used < 0 ? 0 : used));
}

static void op_probe(struct supervisor_request rq, json_t *args, int fd)
{
	supervisor_ok(rq,
		      json_pack("{sb}", "passed", health_has_passed_within(field_int(args, "within_ms"))));
}

static void op_rules(struct supervisor_request rq, json_t *args, int fd)
{
	json_t *rules = json_object_get(args, "rules");

	if (json_is_object(rules)) {
		json_decref(run.opts.rules);
		run.opts.rules = json_incref(rules);
	}
	supervisor_ok(rq, json_pack("{sO*}", "rules", run.opts.rules));
}

static void op_refuse(struct supervisor_request rq, json_t *args, int fd)
{
	if (run.state == RUN_RUNNING && !run.refused) {
		run_say("error: %s", field_string(args, "text") ?: "netd refused a port");
		run.refused = true;
		app_terminate();
	}
	supervisor_ok(rq, NULL);
}

static void op_stop(struct supervisor_request rq, json_t *args, int fd)
{
	if ((run.state != RUN_RUNNING && run.state != RUN_FROZEN_BY_USER) || app_signals_held()) {
		supervisor_refuse(rq, KIND_BUSY, "try again", "the application is not running at the moment");
		return;
	}
	freeze_over();
	health_end_wanted();
	app_terminate();
	supervisor_ok(rq, NULL);
}

static void op_signal(struct supervisor_request rq, json_t *args, int fd)
{
	json_int_t sig = field_int(args, "sig");

	if (sig < 1 || sig > 64)
		supervisor_error(rq, "`kill -l` lists the signals", "invalid signal number %lld",
				 (long long)sig);
	else if (run.opts.job && run.state == RUN_STARTING && !(run.opts.detach && app_signals_held()))
		submit_signal(rq, (int)sig);
	else if ((run.state != RUN_RUNNING && run.state != RUN_FROZEN_BY_USER) || app_signals_held())
		supervisor_refuse(rq, KIND_BUSY, "try again", "the application is not running at the moment");
	else {
		app_signal((int)sig);
		if (sig == SIGKILL)
			freeze_over();
		supervisor_ok(rq, json_pack("{ss sI}", "app", run.opts.name, "signal", sig));
	}
}

static void op_logs(struct supervisor_request rq, json_t *args, int fd)
{
	json_t *lines = json_object_get(args, "lines");
	json_int_t max = json_is_integer(lines) ? json_integer_value(lines) : LOGS_LINES;

	if (!*logfile_path())
		supervisor_error(
			rq, "start it with --detach, or read the output of its ssi-run",
			"the application has no log file, because its output goes to the terminal or service "
			"that started it");
	else
		supervisor_ok(rq, json_pack("{so}", "lines", logfile_lines(max > 0 ? (size_t)max : 0)));
}

#define SUPERVISOR_OP(id, name, type, ...)                                          \
	static void decode_##id(struct supervisor_request rq, json_t *args, int fd) \
	{                                                                           \
		migrate_##id(rq, &DECODE(type, args), fd);                          \
	}
#include "userland/lib/proto/supervisor/message_list.h"

static const struct {
	const char *op;
	supervisor_op_fn *fn;
} ops[] = {
	{"prepare", op_prepare}, {"go", op_go},
	{"say", op_say},	 {"volume", op_volume},
	{"weight", op_weight},	 {"probe", op_probe},
	{"rules", op_rules},	 {"admit", submit_admit},
	{"refuse", op_refuse},	 {"stop", op_stop},
	{"signal", op_signal},	 {"reload", lifecycle_reload},
	{"logs", op_logs},	 {"enter", enter_request},
	{"pause", freeze_app},	 {"unpause", freeze_thaw},
#define SUPERVISOR_OP(id, name, ...) {name, decode_##id},
#include "userland/lib/proto/supervisor/message_list.h"
};

static bool is_for_shadow(const char *op, json_t *line)
{
	return !strncmp(op, "shadow-", strlen("shadow-")) ||
	       (!strcmp(op, "check") && DECODE(check_request, line).shadow);
}

static void dispatch(struct supervisor_request rq, json_t *line, int fd)
{
	const char *op = field_string(line, "op");
	json_auto_t *malformed = message_error(message_find_call(MESSAGE_TO_SUPERVISOR, op)->request, line);

	if (malformed)
		supervisor_error(rq, field_text(malformed, "remedy"), "%s", field_text(malformed, "error"));
	if (malformed || (op && (lifecycle_refuses(rq, op) || rounds_intercept(rq, op)))) {
		close_fd(&fd);
		return;
	}
	for (size_t i = 0; op && i < sizeof(ops) / sizeof(ops[0]); i++) {
		if (strcmp(op, ops[i].op) == 0) {
			if (!is_for_shadow(op, line)) {
				health_request(op);
				enter_before(op, line);
			}
			inbox_before(op);
			ops[i].fn(rq, line, fd);
			rounds_report();
			return;
		}
	}
	if (fd >= 0)
		close(fd);
	supervisor_error(rq, "use the same version of netd and ssi-run", "unknown operation '%s'",
			 op ? op : "");
}

static void on_closed(unsigned int conn)
{
	migrate_requester_gone(conn);
	submit_netd_gone();
}

const struct supervisor_handlers request_handlers = {
	.hello = run_hello,
	.request = dispatch,
	.closed = on_closed,
	.own_reply = rounds_take_reply,
};
