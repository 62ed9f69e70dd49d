/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netctl drain and resume: migrate all applications off a node, and allow them again. Progress goes to
 * stderr and the result to stdout.
 */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/cli/hanging.h"
#include "userland/tools/cli/submitted_jobs.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_data.h"
#include "userland/tools/service/service_relocate.h"

static void print_progress(struct netctl *c, json_t *event)
{
	const char *what = field_or_dash(event, "what");
	long long left = field_int(event, "left");

	if (c->json || netctl_option(c, "dry-run"))
		return;
	/* The result has the reason only if the application stays. */
	if (!strcmp(what, "moving") && field_string(event, "last_refusal"))
		fprintf(stderr, "  %s needs another target: %s\n", field_or_dash(event, "app"),
			field_text(event, "last_refusal"));
	if (!strcmp(what, "moving"))
		fprintf(stderr, "  %s to %s ...\n", field_or_dash(event, "app"), field_or_dash(event, "to"));
	else if (strstr(what, "clients")) /* `left` counts applications, but would be read as clients */
		fprintf(stderr, "  %s %s\n", field_or_dash(event, "app"), what);
	else if (strcmp(what, "shadow"))
		fprintf(stderr, "  %s %s, %lld left\n", field_or_dash(event, "app"),
			strcmp(what, "moved") ? what : "migrated", left);
	if (field_string(event, "notice"))
		fprintf(stderr, "  note: %s\n", field_text(event, "notice"));
}

/* The other notes are costs, which `migrate --dry-run` shows. */
static void print_losses(json_t *migration)
{
	json_t *note;
	size_t i;

	json_array_foreach(json_object_get(migration, "notes"), i, note)
	{
		if (field_true(note, "lost") || kind_is_loss(error_kind_of(note)))
			printf("note: %s: %s; %s\n", field_or_dash(migration, "app"),
			       field_or_dash(note, "reason"), field_or_dash(note, "remedy"));
	}
}

/* An entry with "takeover" is a VIP. */
static int print_stayed(json_t *o, bool dry_run)
{
	const char *remedy = "apply the remedies above, then drain the node again",
		   *node = field_or_dash(o, "node");
	json_t *stayed = json_object_get(o, "stayed");
	size_t i, apps = 0, data = 0, parts = 0;
	json_t *a;

	json_array_foreach(stayed, i, a)
	{
		bool has_failed = field_equals(a, "takeover", "failed");
		bool is_data = service_data_is_left_behind(o, a);

		parts += !!field_string(a, "part");
		if (field_equals(a, "part", "connection")) {
			printf("%s; %s\n", field_or_dash(a, "reason"), field_or_dash(a, "remedy"));
			continue;
		}
		if (field_string(a, "part"))
			printf("the %s of ", field_text(a, "part"));
		printf(has_failed ? "the takeover of %s is incomplete: %s; %s\n"
		       : is_data  ? "%s stays: it is not running, and its data is on no other node: %s; %s\n"
				  : "%s stays: %s; %s\n",
		       field_or_dash(a, "app"), field_or_dash(a, "reason"), field_or_dash(a, "remedy"));
		apps += !field_string(a, "takeover") && !field_string(a, "part");
		data += is_data;
	}
	if (dry_run)
		return print_error(EXIT_FAILED, remedy, "a drain of %s would fail", node);
	if (field_true(o, "resumed"))
		return print_error(EXIT_FAILED, remedy,
				   "the drain of %s was ended, so that a stopped service can run there again",
				   node);
	if (data && data == apps)
		return print_error(EXIT_FAILED, remedy,
				   "%s accepts no new applications, but still has the only copy of some data",
				   node);
	if (apps)
		return print_error(EXIT_FAILED, remedy,
				   "%s accepts no new applications, but %zu could not be migrated", node,
				   apps);
	if (parts)
		return print_error(EXIT_FAILED, remedy, "%s accepts no new applications, but is still needed",
				   node);
	return print_error(EXIT_FAILED, remedy,
			   "%s accepts no new applications, but clients of a VIP may still depend on it",
			   node);
}

static int print_forecast(json_t *o)
{
	json_t *a;
	size_t i;

	json_array_foreach(json_object_get(o, "moved"), i, a)
	{
		printf("%s%s would migrate to %s\n", field_true(a, "data_only") ? "the data of " : "",
		       field_or_dash(a, "app"), field_or_dash(a, "node"));
		print_losses(a);
	}
	json_array_foreach(json_object_get(o, "restarted"), i, a)
		printf("%s would restart on %s, because it cannot migrate: %s\n", field_or_dash(a, "app"),
		       field_or_dash(a, "node"), field_or_dash(a, "reason"));
	json_array_foreach(json_object_get(o, "idle"), i, a)
		printf("%s would stay without new clients, and must be idle for the drain to succeed\n",
		       json_string_value(a));
	service_data_print_notes(stdout, o);
	if (json_array_size(json_object_get(o, "stayed")))
		return print_stayed(o, true);
	printf("%s can be drained\n", field_or_dash(o, "node"));
	return EXIT_OK;
}

static int print_drained(json_t *o)
{
	json_t *stayed = json_object_get(o, "stayed"), *moved = json_object_get(o, "moved"), *a;
	const char *node = field_or_dash(o, "node");
	size_t i;

	json_array_foreach(moved, i, a) print_losses(a);
	json_array_foreach(json_object_get(o, "restarted"), i, a)
		printf("%s was restarted on %s, because it cannot migrate: %s\n", field_or_dash(a, "app"),
		       field_or_dash(a, "node"), field_or_dash(a, "reason"));
	service_data_print_notes(stdout, o);
	json_array_foreach(json_object_get(o, "idle"), i, a)
		printf("%s stays but is idle: the other backends of its ports serve all clients\n",
		       json_string_value(a));
	json_array_foreach(json_object_get(o, "timed_out"), i, a)
		printf("%s stays and still has clients after the drain timeout\n", json_string_value(a));
	json_array_foreach(json_object_get(o, "fronts"), i, a)
		printf("%s is now the director of %s\n", field_or_dash(a, "front"), field_or_dash(a, "addr"));
	if (json_array_size(stayed))
		return print_stayed(o, false);
	if (json_is_false(json_object_get(o, "changed")))
		printf("unchanged\n");
	else
		printf("%s is drained: %zu %s migrated\n", node, json_array_size(moved),
		       json_array_size(moved) == 1 ? "application" : "applications");
	return EXIT_OK;
}

/*
 * Get the name of the given node, or of the local node by default. Returns an exit status, and prints the
 * error on failure.
 */
static int find_node(struct netctl *c, char node[64])
{
	json_t *result = nullptr, *o;
	bool known = !c->arg[0];
	int r = netctl_request(c, known ? "status" : "nodes", nullptr, nullptr, &result);
	size_t i;

	snprintf(node, 64, "%s", c->arg[0] ?: field_or_dash(json_array_get(result, 0), "node"));
	json_array_foreach(result, i, o) known |= strcmp(field_or_dash(o, "node"), node) == 0;
	json_decref(result);
	return r != EXIT_OK || known ? r
				     : print_error(EXIT_FAILED, "list the nodes with `netctl nodes`",
						   "%s: no such node", node);
}

/*
 * Return the VIPs whose director has changed from this node to another. `before` is the earlier result of
 * the `vips` request.
 */
static json_t *fronts_moved(struct netctl *c, json_t *before, const char *node)
{
	json_t *moved = json_array(), *now = nullptr, *was, *is;
	size_t i, j;

	json_array_foreach(before, i, was)
	{
		if (strcmp(field_or_dash(was, "front"), node) ||
		    (!now && netctl_request(c, "vips", nullptr, nullptr, &now) != EXIT_OK))
			continue;
		json_array_foreach(now, j,
				   is) if (!strcmp(field_or_dash(is, "addr"), field_or_dash(was, "addr")) &&
					   *field_or_dash(is, "front") &&
					   strcmp(field_or_dash(is, "front"), node))
			json_array_append_new(moved, json_pack("{ss ss}", "addr", field_or_dash(is, "addr"),
							       "front", field_or_dash(is, "front")));
	}
	json_decref(now);
	return moved;
}

static json_t *drain_args(struct netctl *c)
{
	json_t *args = json_object();

	if (c->arg[0])
		json_object_set_new(args, "node", json_string(c->arg[0]));
	if (c->rolling)
		json_object_set_new(args, "rolling", json_true());
	if (netctl_option(c, "until-boot"))
		json_object_set_new(args, "until_boot", json_true());
	if (netctl_option(c, "max-pause"))
		json_object_set_new(args, "max_pause_ms",
				    json_integer(netctl_milliseconds(netctl_option(c, "max-pause"))));
	if (netctl_option(c, "drain-timeout"))
		json_object_set_new(args, "drain_timeout_s",
				    json_integer(netctl_seconds(netctl_option(c, "drain-timeout"))));
	if (netctl_option(c, "allow-restart"))
		json_object_set_new(args, "allow_restart", json_true());
	return args;
}

static int drain(struct netctl *c, json_t *vips, const char *node)
{
	const bool dry_run = netctl_option(c, "dry-run");
	json_t *result = nullptr, *o;
	int r;

	if (!dry_run)
		netctl_notice_on_interrupt(
			c,
			"netctl: the current migration continues and the node accepts no new applications; "
			"repeat the command to migrate the rest");
	r = netctl_request(c, dry_run ? "drain-check" : "drain", drain_args(c), print_progress, &result);
	o = json_array_get(result, 0);
	json_object_set_new(o, "data_stayed", json_array());
	r = r ?: service_relocate_stayed(c, o);
	if (r == EXIT_OK && !field_true(o, "resumed"))
		r = service_data_drain(c, node, o);
	if (r == EXIT_OK)
		r = dependents_add_to_drain(c, o, !netctl_option(c, "stays-up"));
	if (r == EXIT_OK && !c->rolling) /* a rolling operation checks this only for a reboot */
		r = submitted_jobs_find(c, node, json_object_get(o, "stayed"));
	if (r != EXIT_OK) {
		json_decref(result);
		return r;
	}
	json_object_set_new(o, "fronts", fronts_moved(c, vips, node));
	if (netctl_json(c, result))
		r = json_array_size(json_object_get(o, "stayed")) ? EXIT_FAILED : EXIT_OK;
	else
		r = dry_run ? print_forecast(o) : print_drained(o);
	json_decref(result);
	return r;
}

static int run_drain(struct netctl *c)
{
	json_t *vips = nullptr;
	char node[64];
	int r = find_node(c, node) ?: netctl_request(c, "vips", nullptr, nullptr, &vips);

	if (netctl_option(c, "shutdown")) /* an application that stays would lose everything */
		c->accept = ALL_LOSSES;
	r = r ?: drain(c, vips, node);
	json_decref(vips);
	return r;
}

const struct netctl_command cmd_drain = {
	.name = "drain",
	.summary = "migrate all applications off a node and stop it from accepting new ones",
	.args = {{.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {{"until-boot", nullptr, VALUE_NONE, nullptr, "end the drain when the node reboots"},
		    {"drain-timeout", "TIME", VALUE_PERIOD, nullptr,
		     "wait this long for the clients of a backend that stays, then succeed"},
		    {"max-pause", "TIME", VALUE_FREEZE_TIME, nullptr,
		     "leave applications whose estimated freeze is longer"},
		    {"allow-restart", nullptr, VALUE_NONE, nullptr,
		     "restart services that cannot migrate on another node"},
		    {"dry-run", nullptr, VALUE_NONE, nullptr,
		     "only list what would migrate, restart or stay"},
		    ACCEPT_OPTION,
		    {"shutdown", nullptr, VALUE_NONE, nullptr, nullptr},
		    {"stays-up", nullptr, VALUE_NONE, nullptr,
		     nullptr}}, /* a rolling operation without a reboot */
	.run = run_drain,
};

static void print_returned(json_t *o)
{
	json_t *moved = json_object_get(o, "moved"), *a;
	size_t i;

	json_array_foreach(moved, i, a)
	{
		printf("%s has returned\n", field_text(a, "app"));
		print_losses(a);
	}
	json_array_foreach(json_object_get(o, "stayed"), i, a)
		printf("%s does not return: %s; %s\n", field_text(a, "app"), field_text(a, "reason"),
		       field_text(a, "remedy"));
	if (field_true(o, "changed"))
		printf("accepting applications again: %s\n", field_text(o, "node"));
	else
		printf("unchanged\n");
}

static int resume_and_return(struct netctl *c)
{
	json_auto_t *args = json_pack("{ss*}", "node", c->arg[0]), *result = nullptr, *returned = nullptr;
	const char *max_pause = netctl_option(c, "max-pause");
	int r = netctl_request(c, "resume", json_copy(args), nullptr, &result);
	json_t *o = json_array_get(result, 0);

	if (r)
		return r;
	if (max_pause)
		json_object_set_new(args, "max_pause_ms", json_integer(netctl_milliseconds(max_pause)));
	netctl_slow(c, "netctl: migrating the applications back ...");
	netctl_notice_on_interrupt(c, "netctl: the return continues; follow it with `netctl moves`");
	r = netctl_request(c, "return", json_copy(args), nullptr, &returned);
	if (r)
		return r;
	json_object_update(o, json_array_get(returned, 0));
	if (json_array_size(json_object_get(o, "moved")))
		json_object_set_new(o, "changed", json_true());
	if (!netctl_json(c, result))
		print_returned(o);
	if (!json_array_size(json_object_get(o, "stayed")))
		return EXIT_OK;
	return c->json ? EXIT_FAILED
		       : print_error(EXIT_FAILED, "apply the remedies above, then repeat the command",
				     "not all applications have returned");
}

static int run_resume(struct netctl *c)
{
	json_t *args;

	if (netctl_option(c, "return"))
		return resume_and_return(c);
	if (netctl_option(c, "max-pause") || c->accept)
		return print_error(EXIT_USAGE, "add --return", "resume: --%s requires --return",
				   c->accept ? "accept" : "max-pause");
	args = json_object();
	if (c->arg[0])
		json_object_set_new(args, "node", json_string(c->arg[0]));
	return netctl_change(c, "resume", args, "accepting applications again:", "node");
}

const struct netctl_command cmd_resume = {
	.name = "resume",
	.summary = "let a drained node accept applications again",
	.args = {{.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {{"return", nullptr, VALUE_NONE, nullptr,
		     "migrate the applications of the last drain back"},
		    {"max-pause", "TIME", VALUE_FREEZE_TIME, nullptr,
		     "with --return: leave applications whose estimated freeze is longer"},
		    ACCEPT_OPTION},
	.run = run_resume,
};
