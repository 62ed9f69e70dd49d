// SPDX-License-Identifier: GPL-2.0
/* netctl exec, push and get: run a command on several nodes, and copy files to and from them with rsync. */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/tools/exec/copy.h"
#include "userland/tools/exec/rolling.h"

static constexpr int WAIT_S = 900;
/* Each concurrent rsync process needs one of netd's client slots. */
static constexpr int COPIES_MAX = 32;
static constexpr int INPUT_WAIT_MS = 300; /* for the first bytes from the previous command of a pipeline */

static const char *own_node = "";

static bool is_listed(const char *list, const char *name)
{
	size_t len = strlen(name);

	for (const char *at = list; (at = strstr(at, name)); at++)
		if ((at == list || at[-1] == ',') && (at[len] == ',' || !at[len]))
			return true;
	return false;
}

/* Fills the session with the nodes and the options that all three commands have. Returns an exit status. */
static int select_nodes(struct netctl *c, struct session *s)
{
	const char *timeout = netctl_option(c, "timeout");
	_free_ char *list = must(strdup(c->arg[0]));
	bool all = !strcmp(c->arg[0], "all");
	static json_t *rows; /* the targets point to its names */
	json_t *row;
	size_t i;
	int r;

	if (geteuid())
		return print_error(EXIT_FAILED, "run it as root", "only root may use netctl %s",
				   c->command->name);
	r = netctl_request(c, "nodes", nullptr, nullptr, &rows);
	if (r)
		return r;
	s->targets = must(calloc(json_array_size(rows) + 1, sizeof(*s->targets)));
	json_array_foreach(rows, i, row)
	{
		const char *name = field_string(row, "node");

		if (name && (all || is_listed(list, name)))
			s->targets[s->n++].node = name;
		if (name && field_true(row, "self"))
			own_node = name;
	}
	for (char *rest = list, *name; !all && (name = strsep(&rest, ","));) {
		for (i = 0; i < s->n && strcmp(s->targets[i].node, name); i++)
			;
		if (i == s->n)
			return print_error(EXIT_FAILED, "list the nodes with `netctl nodes`",
					   "%s: no such node", name);
	}
	s->mode = c->json || netctl_option(c, "group") ? OUTPUT_KEPT : OUTPUT_LABELLED;
	s->timeout_s = timeout ? (uint32_t)MIN(netctl_seconds(timeout), UINT32_MAX) : 0;
	return EXIT_OK;
}

static int report(struct netctl *c, const struct session *s)
{
	json_t *list = json_array();
	bool succeeded = true;

	for (size_t i = 0; i < s->n; i++) {
		succeeded &= target_succeeded(&s->targets[i]);
		if (c->json)
			json_array_append_new(list, output_json(&s->targets[i]));
	}
	if (!netctl_json(c, list)) {
		output_print_grouped(s->targets, s->n);
		output_print_failures(s->targets, s->n);
	}
	json_decref(list);
	return s->signal ? 128 + s->signal : succeeded ? EXIT_OK : EXIT_FAILED;
}

/* ---- exec ---- */

static bool has_input(void)
{
	struct pollfd in = {STDIN_FILENO, POLLIN, 0};
	int bytes;

	return poll(&in, 1, INPUT_WAIT_MS) > 0 && !ioctl(STDIN_FILENO, FIONREAD, &bytes) && bytes > 0;
}

static int check_options(struct netctl *c)
{
	static const char *const rolling_only[] = {"reboot",	    "wait",	 "ignore-warnings",
						   "from-start",    "no-return", "drain-timeout",
						   "allow-restart", "dry-run",	 "accept",
						   nullptr};

	if (netctl_option(c, "rolling"))
		return netctl_option(c, "group")
			       ? print_error(EXIT_USAGE, "omit one of them",
					     "exec: --group cannot be combined with --rolling")
			       : EXIT_OK;
	for (const char *const *name = rolling_only; *name; name++)
		if (netctl_option(c, *name))
			return print_error(EXIT_USAGE, "add --rolling", "exec: --%s requires --rolling",
					   *name);
	return EXIT_OK;
}

static int run_exec(struct netctl *c)
{
	const char *wait = netctl_option(c, "wait");
	const struct rolling_options options = {.reboot = netctl_option(c, "reboot"),
						.from_start = netctl_option(c, "from-start"),
						.ignore_warnings = netctl_option(c, "ignore-warnings"),
						.no_return = netctl_option(c, "no-return"),
						.wait_s = wait ? netctl_seconds(wait) : WAIT_S};
	struct session s = {.input = !isatty(STDIN_FILENO) && !netctl_option(c, "no-input"),
			    .flags = START_PERSIST};
	int r = check_options(c) ?: select_nodes(c, &s);

	if (r)
		return r;
	for (size_t i = 0; i < s.n; i++)
		s.targets[i].argv = c->rest;
	/* `sh -s` would run an empty script and report success. */
	if (netctl_option(c, "rolling") && s.input && has_input())
		return print_error(EXIT_USAGE,
				   "copy it to the nodes with `netctl push` first, or add --no-input",
				   "exec: --rolling cannot pass standard input to the command");
	if (netctl_option(c, "rolling"))
		return netctl_option(c, "dry-run") ? rolling_dry_run(c, &s) : rolling_run(c, &s, &options);
	session_run(&s);
	return report(c, &s);
}

/* clang-format off */
#define NODES_ARG      {.value = "NODES", .kind = VALUE_NODES}
#define TIMEOUT_OPTION {"timeout", "TIME", VALUE_PERIOD, nullptr, "send SIGTERM to the process group after TIME, and SIGKILL 5 s later"}
/* clang-format on */

const struct netctl_command cmd_exec = {
	.name = "exec",
	.summary = "run a command on nodes, at once or as rolling maintenance",
	.args = {NODES_ARG, {.value = "COMMAND", .kind = VALUE_TEXT, .many = true, .verbatim = true}},
	.options = {{"group", nullptr, VALUE_NONE, nullptr,
		     "print the output at the end, once for all nodes on which it is identical"},
		    {"no-input", nullptr, VALUE_NONE, nullptr, "do not pass standard input to the command"},
		    TIMEOUT_OPTION,
		    {"rolling", nullptr, VALUE_NONE, nullptr,
		     "drain, run the command on and resume one node at a time"},
		    {"reboot", nullptr, VALUE_NONE, nullptr,
		     "with --rolling: reboot each node after the command"},
		    {"wait", "TIME", VALUE_PERIOD, nullptr,
		     "with --rolling: the limit for a reboot and for recovery (default 15m)"},
		    {"drain-timeout", "TIME", VALUE_PERIOD, nullptr,
		     "with --rolling: wait this long for the clients of a backend that stays"},
		    {"allow-restart", nullptr, VALUE_NONE, nullptr,
		     "with --rolling: restart services that cannot migrate on another node"},
		    {"accept", "KIND", VALUE_LOSS, nullptr,
		     "with --rolling: allow this kind of loss; can be repeated"},
		    {"dry-run", nullptr, VALUE_NONE, nullptr,
		     "with --rolling: only print the dry run of each node's drain"},
		    {"ignore-warnings", nullptr, VALUE_NONE, nullptr,
		     "with --rolling: continue although `netctl status` has warnings"},
		    {"from-start", nullptr, VALUE_NONE, nullptr,
		     "with --rolling: repeat the nodes that an unfinished operation has completed"},
		    {"no-return", nullptr, VALUE_NONE, nullptr,
		     "with --rolling: do not migrate applications back to their nodes"}},
	.run = run_exec,
};

/* ---- push and get ---- */

enum copy_step { COPY_CHECK, COPY_TRANSFER };

/* Returns NULL if the step has nothing to do. `push` is NULL for get. */
static const char **copy_command(const struct netctl *c, const struct push *push, enum copy_step step,
				 const char *node)
{
	if (!push)
		return (step == COPY_CHECK ? get_check_command : get_command)(node, c->arg[1], c->arg[2]);
	if (!strcmp(node, own_node) && push_is_in_place(push))
		return nullptr;
	return (step == COPY_CHECK ? push_check_command : push_command)(push, node);
}

/* Runs the step for the nodes on which everything has succeeded so far. */
static void run_copy_step(const struct netctl *c, struct session *s, const struct push *push,
			  enum copy_step step)
{
	for (struct target *t = s->targets; t < s->targets + s->n; t++) {
		const char **argv = target_succeeded(t) ? copy_command(c, push, step, t->node) : nullptr;

		if (argv)
			*t = (struct target){.node = t->node, .argv = argv};
	}
	for (size_t i = 0; i < s->n; i += COPIES_MAX) {
		struct session batch = *s;

		batch.targets += i;
		batch.n = MIN(s->n - i, COPIES_MAX);
		batch.local = true;
		batch.input = step == COPY_TRANSFER && push && push->entries >= 0;
		if (batch.input) {
			dup2(push->entries, STDIN_FILENO);
			lseek(STDIN_FILENO, 0, SEEK_SET);
		}
		session_run(&batch);
		s->signal = batch.signal;
	}
}

static int run_copy(struct netctl *c)
{
	struct push source, *push = c->command == &cmd_push ? &source : nullptr;
	struct session s = {0};
	int r = select_nodes(c, &s);

	if (r)
		return r;
	r = push ? push_prepare(push, c->arg[1], c->arg[2]) : 0;
	if (r < 0)
		return print_error(EXIT_FAILED, REMEDY_PATH, "%s: %s", c->arg[1], strerror(-r));
	session_run(&s); /* finds the nodes that refuse, because rsync would only report a protocol error */
	run_copy_step(c, &s, push, COPY_CHECK);
	run_copy_step(c, &s, push, COPY_TRANSFER);
	return report(c, &s);
}

const struct netctl_command cmd_push = {
	.name = "push",
	.summary = "copy a file or directory to nodes",
	.args = {NODES_ARG, {.value = "FILE", .kind = VALUE_FILE}, {.value = "DEST", .kind = VALUE_FILE}},
	.options = {TIMEOUT_OPTION},
	.run = run_copy,
};

const struct netctl_command cmd_get = {
	.name = "get",
	.summary = "copy a file or directory from nodes into DIR/NODE/",
	.args = {NODES_ARG, {.value = "FILE", .kind = VALUE_FILE}, {.value = "DIR", .kind = VALUE_FILE}},
	.options = {TIMEOUT_OPTION},
	.run = run_copy,
};
