// SPDX-License-Identifier: GPL-2.0
/*
 * Starts an application on the node that has the current copy of its --data directories.
 *
 * The application's first process starts here and waits (app/start/data_gate.h). It is then migrated to that node,
 * where it continues. The supervisor stays here and relays stdio, signals and the exit status, as after any
 * migration. While that node is down the application waits, so a service comes back when its data does, or
 * when the operator returns to an old copy.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/run/app/start/data_gate.h"
#include "userland/run/app/run.h"
#include "userland/run/claim.h"
#include "userland/run/system/worker.h"
#include "userland/run/app/setup/app_image.h"

#define POLL_US	     50000
#define SLOW_POLL_S  1	/* poll interval in seconds during a long wait */
#define REPORT_EVERY 10 /* report waiting once per this many polls */
#define TRIES	     30 /* one per second; the cluster may be about to detect a node failure or recovery */

static struct worker worker;

/* ---- Child process, needed because the supervisor takes part in the migration ---- */

/*
 * Returns a new reference to the entry of `list` ("apps" or "nodes") whose `key` is `name`. Returns NULL if
 * there is none or netd is unreachable.
 */
static json_t *find_entry(const char *list, const char *key, const char *name)
{
	json_t *out = nullptr, *o, *found = nullptr;
	size_t i;

	if (netdclient_call(list, nullptr, nullptr, nullptr, &out) < 0)
		return nullptr;
	json_array_foreach(json_object_get(out, "result"), i, o)
	{
		const char *its = field_string(o, key);

		if (its && strcmp(its, name) == 0)
			found = json_incref(o);
	}
	json_decref(out);
	return found;
}

/*
 * Updates "node" in the order and tells the supervisor of a change; "" is this node. Returns NULL, or a new
 * reference to netd's error.
 */
static json_t *locate(json_t *order)
{
	json_t *args = ARGUMENTS(data_locate, .app = run.opts.name), *out = nullptr;
	const char *node;

	netdclient_call("data-locate", args, nullptr, nullptr, &out);
	json_decref(args);
	if (json_object_get(out, "error"))
		return out;
	node = field_string(json_array_get(json_object_get(out, "result"), 0), "node");
	if (node && !field_equals(order, "node", node)) {
		json_object_set_new(order, "node", json_string(node));
		REPORT(.data_node = node);
	}
	json_decref(out);
	return nullptr;
}

/* Waits until the application runs, and the directories are here or on a node that is up. Returns as locate(). */
static json_t *await_data_node(json_t *order)
{
	for (unsigned int waited = 0;;) {
		json_t *error = locate(order), *its, *there;
		bool runs, down;

		if (error || !*field_text(order, "node"))
			return error;
		its = find_entry("apps", "app", run.opts.name);
		there = find_entry("nodes", "node", field_text(order, "node"));
		runs = field_equals(its, "state", "running");
		down = runs && !field_equals(there, "state", "up");
		json_decref(its);
		json_decref(there);
		if (runs && !down)
			return nullptr;
		if (down && waited++ % REPORT_EVERY == 0)
			REPORT(.waits = waited == 1 ? MAYBE_TRUE : MAYBE_FALSE);
		if (waited)
			sleep(SLOW_POLL_S);
		else
			usleep(POLL_US);
	}
}

/*
 * Returns NULL on success, or a new reference to {"error","remedy"}. If *err is set to -errno, netd was
 * unreachable and the migration may or may not have happened.
 */
static json_t *try_migrate(json_t *order, bool dry_run, int *err)
{
	json_t *args = json_copy(order), *out = nullptr, *r;

	json_object_set_new(args, "dry_run", json_boolean(dry_run));
	json_object_set_new(args, "cause", json_string("ssi-run starts the program where its data is"));
	*err = netdclient_call("migrate", args, nullptr, nullptr, &out);
	json_decref(args);
	if (*err < 0 || json_object_get(out, "error"))
		return out;
	r = json_array_get(json_object_get(json_array_get(json_object_get(out, "result"), 0), "refusals"), 0);
	if (r) {
		const char *path = field_text(r, "path");
		json_auto_t *text =
			json_sprintf("%s%s%s", path, *path ? ": " : "", field_string(r, "reason") ?: "?");

		/*
		 * A blocker that names a file is permanent. Others may be caused by a node that has just
		 * started.
		 */
		r = error_new(error_kind_of(r), field_text(r, "remedy"), json_string_value(text));
		json_object_set_new(r, "final", json_boolean(*path));
	}
	json_decref(out);
	return r;
}

static int migrate_worker(json_t *order, int fd)
{
	json_t *error = nullptr;
	int err = 0;

	for (int i = 0; i < TRIES; i++) {
		json_decref(error);
		if (i)
			sleep(SLOW_POLL_S);
		error = await_data_node(order);
		if (error)
			continue;
		if (!*field_text(order, "node"))
			return 0;
		error = try_migrate(order, true, &err);
		if (!error && !err)
			error = try_migrate(order, false, &err);
		if ((!error && !err) || field_true(error, "final"))
			break;
	}
	if (err < 0 && !error)
		error = error_new(KIND_NO_NETD, REMEDY_NETD_STOPS, "the connection to netd was lost");
	worker_reply(error ? error : json_object());
	return 0;
}

/* ---- Supervisor ---- */

static void failed(const char *error, const char *remedy)
{
	run_say("error: %s is on %s, and %s cannot start there: %s%s%s", run.opts.data[0], run.opts.data_node,
		run.opts.name, error, *remedy ? "; " : "", remedy);
	run_end(RUN_EXIT);
}

static void report_waiting(bool first)
{
	if (first) {
		run_say("node %s is not up; %s is waiting for it", run.opts.data_node, run.opts.name);
		run_say("if %s is lost for good, `netctl data revert %s` returns to an old copy",
			run.opts.data_node, run.opts.name);
	}
	run_report();
	notify_pass(START_LONGER, strlen(START_LONGER));
}

static void follow(const char *node)
{
	snprintf(run.opts.data_node, sizeof(run.opts.data_node), "%s", node);
	run_say("%s is on %s; starting %s there", run.opts.data[0], node, run.opts.name);
}

static void start_here(void)
{
	worker_stop(&worker);
	data_gate_open();
	if (app_image_mount() < 0)
		run_end(RUN_EXIT);
	else
		run_report();
}

static void on_worker_message(const struct worker_report *report)
{
	const char *node = report->data_node;

	if (report->waits) {
		report_waiting(report->waits == MAYBE_TRUE);
	} else if (node && *node) {
		follow(node);
	} else if (node) {
		start_here();
	} else {
		worker_stop(&worker);
		if (report->error.text && run.opts.data_node[0])
			failed(report->error.text, report->error.remedy ?: "");
	}
}

static void on_worker_exit(void)
{
	if (run.opts.data_node[0])
		failed("the process that requested the migration was killed", "try again");
}

void start_at_data(void)
{
	int err;

	if (!run.opts.data_node[0])
		return;
	run_say("%s is on %s; starting %s there", run.opts.data[0], run.opts.data_node, run.opts.name);
	worker.on_message = on_worker_message;
	worker.ended = on_worker_exit;
	err = worker_fork(&worker, migrate_worker,
			  json_pack("{ss ss}", "app", run.opts.name, "node", run.opts.data_node),
			  open("/dev/null", O_RDWR | O_CLOEXEC));
	if (err < 0)
		failed(strerror(-err), "start the application on the node that has its data");
}
