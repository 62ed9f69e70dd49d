// SPDX-License-Identifier: GPL-2.0
/* The procedure of `netctl exec --rolling`; see rolling.h. */
#include "userland/tools/exec/rolling.h"

#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <zlib.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/rolling.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/cli/hanging.h"
#include "userland/tools/cli/submitted_jobs.h"
#include "userland/tools/service/service_data.h"
#include "userland/lib/util/text/guard.h"

static constexpr int POLL_US = 250000;
/* A longer wait is explained at this interval, if its cause has changed. */
static constexpr int EXPLAIN_MS = 10000;
static constexpr int NETD_BACK_MS = 60000; /* the command may restart the local netd */
static constexpr int FIRST_WAIT_S = 30;	   /* for a healthy cluster, before anything is changed */
#define CONTINUE "repeat the command to continue"

/* The values are stored in the cluster. */
enum step {
	STEP_NONE,
	STEP_DRAINING,
	STEP_DRAINED,	/* the drain flag is set, but applications may have stayed */
	STEP_RAN,	/* the command has succeeded */
	STEP_REBOOTING, /* the reboot may have been requested */
	STEP_DONE,
};

struct node {
	struct target *target; /* NULL if the node is not selected */
	json_t *row;	       /* of `netctl nodes` */
	json_t *drain;	       /* the result of `netctl drain`, or NULL */
	json_t *returned;      /* the result of the return, or NULL */
	const char *phase;     /* for the result: what is being done */
	bool drain_changed;    /* since the following fields were stored */
	unsigned long long run, boot;
	unsigned int step, keep_drained;
};

static struct {
	struct netctl *netctl;
	const struct session *session;
	struct rolling_options options;
	struct node *nodes; /* all members, in the order of the operation */
	size_t n_nodes, position;
	unsigned long long run; /* identifies the operation across interruptions */
	char record[ROLLING_TEXT_SIZE];
	char problem[400];
	bool only_warned; /* the problem is a warning of `netctl status` */
} rolling;

#define for_each_node(n) for (struct node *n = rolling.nodes; n < rolling.nodes + rolling.n_nodes; n++)

static bool is(const struct node *n, const char *field)
{
	return field_true(n->row, field);
}

static const char *name_of(const struct node *n)
{
	return field_text(n->row, "node");
}

/* The upper bits of an incarnation are derived from the boot ID. */
static unsigned long long boot_of(const struct node *n)
{
	return strtoull(field_text(n->row, "incarnation"), nullptr, 16) >> 16;
}

static bool is_up(const struct node *n)
{
	return !strcmp(field_text(n->row, "state"), "up") && !is(n, "away");
}

static bool reboot_pending(const struct node *n)
{
	return n->step == STEP_REBOOTING && boot_of(n) == n->boot;
}

/* True if some operation has begun on the node and not completed it. The last node's reboot completes it. */
static bool is_unfinished(const struct node *n)
{
	if (n->step == STEP_REBOOTING && !reboot_pending(n))
		return is(n, "drained") && !n->keep_drained && !n->drain_changed;
	return n->step != STEP_NONE && n->step != STEP_DONE;
}

static bool is_done(const struct node *n)
{
	return n->run == rolling.run && n->step != STEP_NONE && !is_unfinished(n);
}

static void progress(const struct node *n, const char *text)
{
	if (!rolling.netctl->json)
		fprintf(stderr, "[%zu/%zu] %s: %s\n", rolling.position, rolling.session->n, name_of(n), text);
	netctl_notice_on_interrupt(rolling.netctl, "netctl: interrupted, and %.63s may be drained; " CONTINUE,
				   name_of(n));
}

/* ---- requests ---- */

/* Returns a new reference to the result, or NULL. */
static json_t *query(const char *cmd)
{
	json_t *answer = nullptr, *result;

	netdclient_call(cmd, nullptr, nullptr, nullptr, &answer);
	guard_reply(answer);
	result = json_incref(json_object_get(answer, "result"));
	json_decref(answer);
	return result;
}

/* Sends an idempotent request, and repeats it during an election or a restart of netd. Steals `args`. */
static int call_with_retry(const char *cmd, json_t *args, json_t **reply)
{
	int64_t deadline_ms = monotonic_ms() + NETD_BACK_MS;
	json_t *answer = nullptr;
	int err;

	while (((err = netdclient_call(cmd, args, nullptr, nullptr, &answer)) < 0 ||
		field_int(answer, "code") == EXIT_NO_QUORUM) &&
	       monotonic_ms() < deadline_ms) {
		json_decref(take_ptr(answer));
		usleep(POLL_US);
	}
	*reply = answer;
	json_decref(args);
	return err;
}

static int change(const char *cmd, json_t *args)
{
	json_auto_t *answer = nullptr;
	int err = call_with_retry(cmd, args, &answer);

	return err < 0 ? netctl_no_answer(err) : netctl_status_of(answer);
}

/* The operation succeeds without the return, so a failure is only a note. Returns a new reference, or NULL. */
static json_t *request_return(const struct node *n, const char *cmd, bool enable)
{
	json_auto_t *answer = nullptr;
	int err;

	if (is(n, "witness") || n->keep_drained)
		return nullptr;
	err = call_with_retry(cmd,
			      json_pack("{ss sb so*}", "node", name_of(n), "enable", enable, "accept",
					loss_set_to_json(rolling.netctl->accept)),
			      &answer);
	if (enable && (err < 0 || field_int(answer, "code")))
		fprintf(stderr, "note: the applications may not return to %s: %s\n", name_of(n),
			field_string(answer, "error") ?: "the local netd does not respond");
	netctl_report_losses(rolling.netctl, json_object_get(answer, "result"));
	return json_incref(json_array_get(json_object_get(answer, "result"), 0));
}

static int store(struct node *n, enum step step)
{
	char text[ROLLING_TEXT_SIZE];

	n->run = rolling.run;
	n->step = step;
	snprintf(text, sizeof(text), "%llx %u %u %llx", n->run, n->step, n->keep_drained, n->boot);
	return change("rolling-put", json_pack("{ss ss ss ss}", "expect", rolling.record, "record",
					       rolling.record, "node", name_of(n), "step", text));
}

/* A node that an administrator has drained meanwhile stays drained. */
static int resume(const struct node *n)
{
	return change("resume", json_pack("{ss sb}", "node", name_of(n), "rolling", true));
}

static bool refresh(void)
{
	json_t *rows = query("nodes"), *row;
	size_t i;

	for_each_node(n)
	{
		if (rows) /* unless a row follows, the node has left */
			json_object_set_new(n->row, "state", json_string("left"));
		json_array_foreach(rows, i, row)
		{
			if (!strcmp(field_text(row, "node"), name_of(n)))
				json_object_update(n->row, row);
		}
	}
	json_decref(rows);
	return rows != nullptr;
}

/* Runs a helper command with a time limit. The caller frees the output with forget(). */
static struct target run_quietly(const struct node *n, const char *const *argv)
{
	struct target t = {.node = name_of(n), .argv = argv};
	struct session s = {.targets = &t, .n = 1, .mode = OUTPUT_KEPT, .timeout_s = 60};

	session_run(&s);
	if (s.signal && !(is(n, "self") && n->step == STEP_REBOOTING)) /* the shutdown sends SIGTERM */
		raise(s.signal);
	return t;
}

static void forget(struct target *t)
{
	buffer_free(&t->output[0]);
	buffer_free(&t->output[1]);
}

/* ---- conditions: each returns true if it holds, and otherwise sets rolling.problem ---- */

__attribute__((format(printf, 1, 2))) static bool problem(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(rolling.problem, sizeof(rolling.problem), fmt, ap);
	va_end(ap);
	rolling.only_warned = false;
	return false;
}

/* A plan counts on the nodes that this operation is about to bring back. */
static bool quorum_without(const struct node *down, bool plan)
{
	unsigned int voters = 0, left = 0;

	for_each_node(n)
	{
		bool available = is_up(n) && !reboot_pending(n) && (plan || !is(n, "suspect"));

		if (strcmp(field_text(n->row, "role"), "voter"))
			continue;
		voters++;
		left += n != down &&
			(available || (plan && n->target && n < down && n->step == STEP_REBOOTING));
	}
	return left > voters / 2 || problem("rebooting %s would lose the quorum: %u of %u voters would be up",
					    name_of(down), left, voters);
}

/* A copy that is being resynchronized is unusable, so neither of a volume's nodes may go down meanwhile. */
static bool volumes_are_mirrored(const struct node *n)
{
	json_auto_t *answer = nullptr;
	json_t *volumes, *volume, *copy;
	size_t i, k;

	netdclient_call("volumes", nullptr, nullptr, nullptr, &answer);
	volumes = json_object_get(answer, "result");
	if (!volumes)
		return problem("netd does not report the state of the volumes");
	json_array_foreach(volumes, i, volume)
	{
		json_array_foreach(json_object_get(volume, "copies"), k, copy)
		{
			if (field_equals(copy, "node", name_of(n)) &&
			    field_int(volume, "current") < field_int(volume, "wanted"))
				return problem("volume %s has a copy that is not current",
					       field_text(volume, "volume"));
		}
	}
	return true;
}

/* The drain may have left no node for a shadow, which must not stop the operation. */
static bool shadows_are_filled(const struct node *n)
{
	json_auto_t *apps = query("apps");
	json_t *app;
	size_t i;

	json_array_foreach(apps, i, app)
	{
		json_t *shadow = json_object_get(app, "shadow");
		const bool is_excused = field_equals(shadow, "state", "none") ||
					field_equals(shadow, "state", "unusable") ||
					rolling.options.ignore_warnings;

		if (shadow && !field_equals(shadow, "state", "usable") &&
		    !(is_excused && field_string(shadow, "problem")))
			return problem("the shadow of %s is not complete", field_text(app, "app"));
	}
	return apps || problem("netd does not report the state of the shadows");
}

static bool may_reboot(const struct node *n)
{
	return quorum_without(n, false) && volumes_are_mirrored(n);
}

/* Steals `result`, which is that of `netctl status`. */
static bool status_passes(json_t *result, const char *node, bool warnings)
{
	json_t *status = json_array_get(result, 0), *p;
	bool passes = !strcmp(field_text(status, "state"), "up") || problem("netd on %s is not ready", node);
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p)
	{
		const char *severity = field_text(p, "severity");

		if (passes && (!strcmp(severity, "error") || (warnings && !strcmp(severity, "warning")))) {
			passes =
				problem("%s reports the %s \"%s\"", node, severity, field_text(p, "problem"));
			rolling.only_warned = !strcmp(severity, "warning");
		}
	}
	json_decref(result);
	return passes;
}

/* Only the node itself knows about errors of its disk and its data path. */
static bool node_is_back(const struct node *n)
{
	_cleanup_(forget) struct target t = {0};

	if (reboot_pending(n) || !is_up(n))
		return problem("%s has not %s", name_of(n), is_up(n) ? "gone down" : "rejoined the cluster");
	if (!is(n, "witness") && !is(n, "serving"))
		return problem("the data path of %s is not ready", name_of(n));
	t = run_quietly(n, (const char *[]){"ssictl", "status", "-j", nullptr});
	if (t.state != TARGET_EXITED)
		return problem("cannot get the status of %s (%s)", name_of(n), t.reason);
	return status_passes(json_loadb(t.output[0].data, t.output[0].len, 0, nullptr), name_of(n), false);
}

static bool cluster_is_healthy(const struct node *n)
{
	return status_passes(query("status"), "this node", !rolling.options.ignore_warnings);
}

/* The backends that start on the node must be able to take the clients of the next node. */
static bool instances_are_ready(const struct node *n)
{
	json_auto_t *services = query("services");
	json_t *service, *instance;
	size_t i, k;

	json_array_foreach(services, i, service)
	{
		json_array_foreach(json_object_get(service, "instances"), k, instance)
		{
			if (field_equals(instance, "node", name_of(n)) &&
			    field_equals(instance, "state", "starting"))
				return problem("service %s is still starting on %s",
					       field_text(service, "service"), name_of(n));
		}
	}
	return services || problem("netd does not report the state of the services");
}

static bool node_is_in_service(const struct node *n)
{
	return cluster_is_healthy(n) && instances_are_ready(n);
}

static int await(bool (*holds)(const struct node *n), const struct node *n, int64_t limit_s)
{
	int64_t start_ms = monotonic_ms(), explained_ms = start_ms;
	char explained[sizeof(rolling.problem)] = "";

	while (!(refresh() ? holds(n) : problem("the local netd does not respond"))) {
		if (monotonic_ms() - start_ms >= limit_s * 1000)
			return print_error(EXIT_FAILED,
					   rolling.only_warned
						   ? "see `netctl status`, or use --ignore-warnings"
						   : "see `netctl status`",
					   "%s after %lld s", rolling.problem, (long long)limit_s);
		if (monotonic_ms() - explained_ms >= EXPLAIN_MS && strcmp(explained, rolling.problem) &&
		    !rolling.netctl->json) {
			fprintf(stderr, "netctl: waiting, because %s ...\n",
				strcpy(explained, rolling.problem));
			explained_ms = monotonic_ms();
		}
		usleep(POLL_US);
	}
	return EXIT_OK;
}

/* ---- one node ---- */

/* Jobs can be submitted on a drained node too, so this is repeated just before the reboot. */
static int await_reboot(const struct node *n)
{
	return await(may_reboot, n, rolling.options.wait_s)
		       ?: submitted_jobs_check(rolling.netctl, name_of(n));
}

/* An operator may resume the node at any time, which also ends a running drain without an error. */
static int check_drained(const struct node *n)
{
	refresh();
	if (is(n, "witness") || is(n, "drained"))
		return EXIT_OK;
	return print_error(EXIT_FAILED, "repeat the command when nobody else works on the node",
			   "%s was resumed during the operation", name_of(n));
}

/* The drain has checked this too, but the command may have taken a long time. */
static int check_connections(const struct node *n)
{
	return is(n, "witness") ? EXIT_OK : dependents_check(rolling.netctl, name_of(n));
}

static void print_left_behind(const struct node *n)
{
	json_t *app;
	size_t i;

	json_array_foreach(json_object_get(n->drain, "stayed"), i, app)
	{
		bool has_failed = field_equals(app, "takeover", "failed");

		if (field_equals(app, "part", "connection")) {
			print_error(EXIT_FAILED, field_text(app, "remedy"), "%s", field_text(app, "reason"));
			continue;
		}
		print_error(EXIT_FAILED, field_text(app, "remedy"),
			    has_failed ? "the takeover of %s from %s is incomplete: %s"
			    : field_equals(app, "part", "shadow") ? "the shadow of %s stays on %s: %s"
								  : "%s stays on %s: %s",
			    field_text(app, "app"), name_of(n), field_text(app, "reason"));
	}
	if (rolling.netctl->json)
		return;
	json_array_foreach(json_object_get(n->drain, "restarted"), i, app)
		fprintf(stderr, "  %s was restarted on %s, because it cannot migrate: %s\n",
			field_text(app, "app"), field_text(app, "node"), field_text(app, "reason"));
	service_data_print_notes(stderr, n->drain);
	json_array_foreach(json_object_get(n->drain, "idle"), i, app)
		fprintf(stderr, "  the backend %s stays without clients%s\n", json_string_value(app),
			rolling.options.reboot ? "; the reboot ends it, and it starts again if it belongs to "
						 "a service or an enabled unit"
					       : "");
}

static int drain(struct node *n)
{
	bool last_reboot = is(n, "self") && rolling.options.reboot;
	const char *timeout = netctl_option(rolling.netctl, "drain-timeout");
	const char *argv[8] = {"drain", name_of(n), "--drain-timeout", timeout};
	int argc = timeout ? 4 : 2;
	json_t *result = nullptr;
	struct netctl c = {.json = rolling.netctl->json,
			   .rolling = true,
			   .accept = rolling.netctl->accept,
			   .take = &result};
	int r;

	progress(n, n->keep_drained ? "draining (it was drained before, and stays drained)" : "draining");
	if (!rolling.options.reboot) /* the shadow survives */
		c.accept |= loss_set_of(KIND_LAST_SHADOW);
	if (!is(n, "drained"))
		request_return(n, "return-forget", false);
	/* --until-boot leaves an existing drain as it is, even one that an earlier attempt made permanent. */
	r = last_reboot && !n->keep_drained && is(n, "drained") ? resume(n) : EXIT_OK;
	if (last_reboot || n->keep_drained)
		argv[argc++] = "--until-boot";
	if (netctl_option(rolling.netctl, "allow-restart"))
		argv[argc++] = "--allow-restart";
	if (!rolling.options.reboot)
		argv[argc++] = "--stays-up";
	r = r ?: netctl_parse(&c, argc, argv) ?: cmd_drain.run(&c);
	n->drain = json_incref(json_array_get(result, 0));
	json_decref(result);
	print_left_behind(n);
	return r ?: netctl_pending_status() ?: check_drained(n);
}

static int prepare(struct node *n)
{
	bool fresh = n->step < STEP_RAN;
	int r;

	n->phase = "drain";
	r = rolling.options.reboot ? await_reboot(n) : EXIT_OK;
	if (r || is(n, "witness"))
		return r;
	r = fresh ? store(n, STEP_DRAINING) : EXIT_OK;
	if (r)
		return r;
	r = drain(n);
	r = (fresh ? store(n, STEP_DRAINED) : EXIT_OK) ?: r;
	return r ?: await(shadows_are_filled, n, rolling.options.wait_s);
}

static int run_command(struct node *n)
{
	struct session s = *rolling.session;

	n->phase = "command";
	progress(n, "running the command");
	s.targets = n->target;
	s.n = 1;
	s.input = false;
	s.flags |= START_ROLLING;
	session_run(&s);
	if (!target_succeeded(n->target)) {
		output_print_failures(n->target, 1);
		return s.signal ? 128 + s.signal : EXIT_FAILED;
	}
	refresh();
	n->boot = boot_of(n);
	return store(n, STEP_RAN) ?: s.signal ? 128 + s.signal : EXIT_OK;
}

static void print_result(void)
{
	static bool printed;
	json_t *list = json_array(), *o;

	for_each_node(n)
	{
		if (!n->target)
			continue;
		if (n->target->state == TARGET_WAITING) {
			n->target->state = TARGET_NOT_STARTED;
			strcpy(n->target->reason, n->run == rolling.run && n->step >= STEP_RAN
							  ? "the command succeeded in an earlier attempt"
							  : "the operation stopped before the command");
		}
		o = output_json(n->target);
		json_object_set_new(o, "step", json_string(is_done(n) ? "done" : n->phase ?: "pending"));
		json_object_set(o, "drain", n->drain ?: json_null());
		json_object_set(o, "return", n->returned ?: json_null());
		json_array_append_new(list, o);
	}
	if (!printed)
		netctl_json(rolling.netctl, list);
	printed = true;
	fflush(stdout);
	json_decref(list);
}

static int reboot_node(struct node *n)
{
	_cleanup_(forget) struct target t = {0};
	int r;

	n->phase = "reboot";
	r = await_reboot(n) ?: check_drained(n) ?: check_connections(n) ?: store(n, STEP_REBOOTING);
	if (r)
		return r;
	if (is(n, "self"))
		request_return(n, "return-at-boot", !rolling.options.no_return);
	progress(n, is(n, "self") ? "rebooting this node, which completes the operation" : "rebooting");
	if (is(n, "self")) /* the shutdown may end this process at any moment */
		print_result();
	t = run_quietly(n, (const char *[]){"reboot", nullptr});
	/* The shutdown may also kill the command or break its connection. */
	if (t.state != TARGET_NOT_STARTED && (t.state != TARGET_EXITED || !t.status || t.status > 128))
		return EXIT_OK;
	if (!rolling.netctl->json)
		output_take(&t, OUTPUT_LABELLED, 1, nullptr, 0);
	print_error(EXIT_FAILED, "reboot the node yourself, then run `netctl resume`", "cannot reboot %s: %s",
		    name_of(n), t.reason);
	if (is(n, "self"))
		request_return(n, "return-at-boot", false);
	return store(n, STEP_RAN) ?: EXIT_FAILED;
}

static void return_apps(struct node *n)
{
	json_t *app;
	size_t i;

	if (json_array_size(json_object_get(n->drain, "moved")) && !rolling.netctl->json)
		fprintf(stderr, "netctl: migrating the applications back to %s ...\n", name_of(n));
	n->returned = request_return(n, "return", true);
	if (rolling.netctl->json)
		return;
	json_array_foreach(json_object_get(n->returned, "stayed"), i, app)
		fprintf(stderr, "  note: %s does not return: %s; %s\n", field_text(app, "app"),
			field_text(app, "reason"), field_text(app, "remedy"));
}

static int bring_back(struct node *n)
{
	int r = await(node_is_back, n, rolling.options.wait_s);

	if (r)
		return r;
	n->phase = "health";
	progress(n, "waiting for a healthy cluster");
	r = is(n, "witness") || n->keep_drained ? EXIT_OK : resume(n);
	r = r ?: await(node_is_in_service, n, rolling.options.wait_s);
	if (!r && !rolling.options.no_return && !is(n, "drained"))
		return_apps(n);
	r = r ?: await(shadows_are_filled, n, rolling.options.wait_s) ?: store(n, STEP_DONE);
	if (!r)
		progress(n, is(n, "drained") && !n->keep_drained
				    ? "done (it was drained meanwhile, and stays drained)"
				    : "done");
	return r ?: netctl_pending_status();
}

/* True if the node has rebooted since the command succeeded, or is rebooting. */
static bool went_down(const struct node *n)
{
	return n->run == rolling.run && n->step >= STEP_RAN &&
	       (boot_of(n) != n->boot || (n->step == STEP_REBOOTING && !is_up(n)));
}

static int maintain(struct node *n)
{
	bool our_drain = is_unfinished(n) && !n->keep_drained &&
			 (n->step == STEP_DRAINING || !n->drain_changed);
	bool reboot = rolling.options.reboot && !went_down(n);
	int r = EXIT_OK;

	n->keep_drained = is(n, "drained") && !our_drain;
	if (n->run != rolling.run)
		n->step = STEP_NONE;
	if (n->step < STEP_RAN || reboot)
		r = prepare(n);
	if (!r && n->step < STEP_RAN)
		r = run_command(n);
	if (!r && reboot)
		r = reboot_node(n);
	if (r || (reboot && is(n, "self")))
		return r;
	n->phase = rolling.options.reboot ? "reboot" : "health";
	return bring_back(n);
}

/* ---- the operation ---- */

/* An unfinished node comes first, so that only one node is out of service at a time. */
static int rank(const struct node *n)
{
	return (is(n, "self") ? 2 : !is_unfinished(n)) << 16 | (int)field_int(n->row, "id");
}

static int compare_nodes(const void *a, const void *b)
{
	return rank(a) - rank(b);
}

static void load_nodes(json_t *rows, json_t *steps)
{
	rolling.n_nodes = json_array_size(rows);
	rolling.nodes = must(calloc(rolling.n_nodes, sizeof(*rolling.nodes)));
	for_each_node(n)
	{
		json_t *stored;

		n->row = json_array_get(rows, (size_t)(n - rolling.nodes));
		stored = json_object_get(steps, name_of(n));
		sscanf(field_text(stored, "step"), "%llx %u %u %llx", &n->run, &n->step, &n->keep_drained,
		       &n->boot);
		n->drain_changed = field_true(stored, "drain_changed");
		for (size_t i = 0; i < rolling.session->n; i++)
			if (!strcmp(rolling.session->targets[i].node, name_of(n)))
				n->target = &rolling.session->targets[i];
	}
	qsort(rolling.nodes, rolling.n_nodes, sizeof(*rolling.nodes), compare_nodes);
}

/* The checksum of what makes two operations the same: the nodes as given, the command and --reboot. */
static unsigned long operation_sum(void)
{
	const char *nodes = rolling.netctl->arg[0];
	unsigned long sum = crc32(rolling.options.reboot, (const Bytef *)nodes, (uInt)strlen(nodes) + 1);

	for (const char *const *word = rolling.session->targets->argv; *word; word++)
		sum = crc32(sum, (const Bytef *)*word, (uInt)strlen(*word) + 1);
	return sum;
}

/* Decides between continuing and starting, and composes the record: owner, run, checksum and attempt. */
static void identify(const char *previous)
{
	unsigned long long attempt = 0;
	unsigned long sum = 0;
	bool unfinished = false;
	json_int_t self = 0;

	getrandom(&attempt, sizeof(attempt), 0);
	sscanf(previous, "%*u %llx %lx", &rolling.run, &sum);
	for_each_node(n)
	{
		unfinished |= n->target && !is_done(n);
		self = is(n, "self") ? field_int(n->row, "id") : self;
	}
	if (!unfinished || sum != operation_sum() || rolling.options.from_start)
		rolling.run = attempt;
	snprintf(rolling.record, sizeof(rolling.record), "%lld %llx %lx %llx", self, rolling.run,
		 operation_sum(), attempt);
}

/* Finds the failures that can be foreseen, while nothing has been changed. */
static int check_plan(void)
{
	_free_ struct target *tests = must(calloc(rolling.n_nodes, sizeof(*tests)));
	struct session s = {.targets = tests, .mode = OUTPUT_KEPT};
	bool accepted = true, unfinished = false;

	for_each_node(n)
	{
		unfinished |= n->target && is_unfinished(n);
		if (!n->target || is_done(n) || went_down(n))
			continue;
		if (rolling.options.reboot && !quorum_without(n, true))
			return print_error(
				EXIT_FAILED,
				"nothing was changed; start the missing voters, or add nodes or a witness",
				"%s", rolling.problem);
		tests[s.n++].node = name_of(n);
	}
	if (s.n)
		session_run(&s);
	output_print_failures(tests, s.n);
	for (size_t i = 0; i < s.n; i++)
		accepted &= target_succeeded(&tests[i]);
	if (!accepted)
		return print_error(EXIT_FAILED, "repair those nodes or leave them out",
				   "nothing was changed");
	/* An unfinished node may itself be the cause of a warning. */
	return unfinished
		       ? EXIT_OK
		       : await(cluster_is_healthy, nullptr,
			       rolling.options.wait_s < FIRST_WAIT_S ? rolling.options.wait_s : FIRST_WAIT_S);
}

static int refuse_second(const char *owner)
{
	return print_error(EXIT_FAILED, "wait until it has ended, or interrupt it",
			   "another rolling operation is running on %s", owner);
}

/* The lock, the rows and the nodes are kept until the process exits. */
static int begin(void)
{
	int lock = open(ROLLING_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600), r;
	static json_t *result, *rows;
	json_t *state;

	if (lock < 0)
		return print_error(EXIT_FAILED,
				   "run netctl as root, and check that the file system is writable",
				   "cannot open " ROLLING_LOCK ": %m");
	if (fcntl(lock, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) < 0)
		return refuse_second("this node");
	r = netctl_request(rolling.netctl, "rolling-state", nullptr, nullptr, &result)
		    ?: netctl_request(rolling.netctl, "nodes", nullptr, nullptr, &rows);
	if (r)
		return r;
	state = json_array_get(result, 0);
	if (*field_text(state, "owner"))
		return refuse_second(field_text(state, "owner"));
	load_nodes(rows, json_object_get(state, "nodes"));
	identify(field_text(state, "record"));
	return check_plan()
		       ?: change("rolling-put", json_pack("{ss ss}", "expect", field_text(state, "record"),
							  "record", rolling.record));
}

/* Each node is examined with the applications that it has now. */
int rolling_dry_run(struct netctl *c, const struct session *s)
{
	json_auto_t *rows = nullptr, *results = json_array();
	int r = netctl_request(c, "nodes", nullptr, nullptr, &rows), worst = r;
	json_t *row;
	size_t i;

	json_array_foreach(rows, i, row)
	{
		const char *argv[5] = {"drain", field_text(row, "node"), "--dry-run"};
		int argc = 3;
		json_auto_t *result = nullptr;
		struct netctl one = {.json = c->json,
				     .rolling = true,
				     .accept = c->accept,
				     .take = c->json ? &result : nullptr};
		bool is_selected = false;

		for (size_t k = 0; k < s->n; k++)
			is_selected |= !strcmp(s->targets[k].node, argv[1]);
		if (!is_selected || field_true(row, "witness"))
			continue;
		if (netctl_option(c, "allow-restart"))
			argv[argc++] = "--allow-restart";
		if (!netctl_option(c, "reboot"))
			argv[argc++] = "--stays-up";
		r = netctl_parse(&one, argc, argv) ?: cmd_drain.run(&one);
		if (netctl_option(c, "reboot"))
			r = submitted_jobs_check(c, argv[1]) ?: r;
		worst = r > worst ? r : worst;
		json_array_extend(results, result);
	}
	netctl_json(c, results);
	return worst;
}

int rolling_run(struct netctl *c, const struct session *s, const struct rolling_options *options)
{
	int r;

	rolling.netctl = c;
	rolling.session = s;
	rolling.options = *options;
	r = begin();
	if (r)
		return r;
	for_each_node(n)
	{
		if (!n->target || !is_done(n))
			continue;
		rolling.position++;
		progress(n, "done in an earlier attempt (--from-start repeats it)");
	}
	for_each_node(n)
	{
		if (r || !n->target || is_done(n))
			continue;
		rolling.position++;
		refresh();
		r = maintain(n);
		if (r && refresh())
			print_error(r, "fix the cause and " CONTINUE ", or give up with `netctl resume NODE`",
				    "stopped at %s%s", name_of(n),
				    is(n, "drained") ? ", which stays drained" : "");
	}
	print_result();
	return r;
}
