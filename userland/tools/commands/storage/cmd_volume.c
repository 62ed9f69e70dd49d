// SPDX-License-Identifier: GPL-2.0
/* netctl volumes, and the commands that change a volume and wait for its copies. */
#include <errno.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/units.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/volume_notes.h"

static constexpr int POLL_US = 200000;
static constexpr int PROGRESS_POLLS = 10;

/* ---- the list ---- */

static char *copies_text(json_t *row)
{
	char *text = nullptr;
	size_t size, i;
	FILE *f = must(open_memstream(&text, &size));
	json_t *copy;

	json_array_foreach(json_object_get(row, "copies"), i, copy)
	{
		fprintf(f, "%s%s %s", i ? ", " : "", field_text(copy, "node"), field_text(copy, "state"));
		if (field_int(copy, "synced_percent"))
			fprintf(f, " %d%%", (int)field_int(copy, "synced_percent"));
	}
	fclose(f);
	return text;
}

static char *used_text(json_t *row)
{
	return field_int(row, "used_percent") ? must_format("%lld%%", field_int(row, "used_percent"))
					      : nullptr;
}

static char *verified_text(json_t *row)
{
	json_t *check = json_object_get(row, "verification");
	char age[32], bytes[32];

	print_age(field_text(check, "ended"), age, sizeof(age));
	print_bytes(field_number(check, "repaired_bytes"), bytes, sizeof(bytes));
	if (json_is_integer(json_object_get(check, "percent")))
		return must_format("running, %d%%", (int)field_int(check, "percent"));
	if (field_int(row, "suspect_bytes"))
		return must_format("%s ago, %lld KiB suspect", age, field_int(row, "suspect_bytes") >> 10);
	if (field_int(check, "repaired_bytes"))
		return must_format("%s ago, %s repaired", age, bytes);
	if (field_int(check, "results"))
		return must_format("%s ago, equal", age);
	return nullptr;
}

static const struct table_column columns[] = {
	{"VOLUME", "volume", TABLE_BOLD},
	{"STATE", "state", TABLE_STATE},
	{"SIZE", "bytes", TABLE_BYTES | TABLE_RIGHT},
	{"USED", "used_percent", TABLE_RIGHT, used_text},
	{"APP", "app"},
	{"OWNER", "owner"},
	{"COPIES", "copies", 0, copies_text},
	{"VERIFIED", "verification", TABLE_HIDE, verified_text},
	{"FSCK", "fsck", TABLE_AGE | TABLE_HIDE},
	{"OUTSIDE", "outside", TABLE_HIDE | TABLE_CUT},
	{"PROBLEM", "problem", TABLE_HIDE},
};

static int run_volumes(struct netctl *c)
{
	return netctl_list(c, "volumes", nullptr, columns, ARRAY_SIZE(columns),
			   "no volumes; `netctl volume create` makes one");
}

/* ---- changes ---- */

/* Steals `args`. */
static int request(struct netctl *c, const char *cmd, json_t *args, json_t **result)
{
	json_object_set_new(args, "volume", json_string(c->arg[0]));
	return netctl_request(c, cmd, args, nullptr, result);
}

/* Replaces *row with the volume's current row, which is NULL if the volume does not exist. */
static int read_row(struct netctl *c, json_t **row)
{
	json_auto_t *rows = nullptr;
	int r = netctl_request(c, "volumes", nullptr, nullptr, &rows);

	json_decref(take_ptr(*row));
	for (size_t i = 0; i < json_array_size(rows); i++)
		if (field_equals(json_array_get(rows, i), "volume", c->arg[0]))
			*row = json_incref(json_array_get(rows, i));
	return r;
}

static bool is_verifying(const struct netctl *c, json_t *row)
{
	return c->command == &cmd_volume_verify &&
	       json_is_integer(json_object_get(json_object_get(row, "verification"), "percent"));
}

/* The mirror that is to be replaced stays in the list while the owner's disk is read. */
static bool is_troubled(json_t *row)
{
	json_t *owner = json_array_get(json_object_get(row, "copies"), 0);

	return field_string(row, "problem") &&
	       !(field_string(row, "moving_to") && field_equals(row, "state", "degraded") &&
		 !field_string(owner, "error") && !field_int(row, "differing_bytes"));
}

/* A problem must last for a while, because it may be that of the copy that is being replaced. */
static int await_copies(struct netctl *c, json_t **row)
{
	_free_ char *shown = nullptr;
	int r, troubled = 0;

	for (int polls = 1; !(r = read_row(c, row)) && *row &&
			    (!field_equals(*row, "state", "healthy") || is_verifying(c, *row));
	     polls++) {
		_free_ char *text = is_verifying(c, *row) ? verified_text(*row) : copies_text(*row);

		troubled = is_troubled(*row) ? troubled + 1 : 0;
		if (troubled > 2 * PROGRESS_POLLS)
			break;
		if (!c->json && polls % PROGRESS_POLLS == 0 && strcmp(text, shown ?: "") != 0) {
			fprintf(stderr, "netctl: %s%s\n", text,
				shown ? "" : " (this continues if you stop waiting)");
			free(shown);
			shown = take_ptr(text);
		}
		usleep(POLL_US);
	}
	return r;
}

/* A new volume whose first copy cannot be made is deleted, so that the command can be repeated. */
static int report_problem(struct netctl *c, json_t *row, bool is_new)
{
	json_auto_t *result = nullptr;
	int r;

	if (!is_new || !field_equals(json_array_get(json_object_get(row, "copies"), 0), "state", "failed"))
		return print_error(EXIT_FAILED, "the change stays pending; see `netctl volumes`",
				   "volume %s %sis %s: %s", c->arg[0],
				   c->command == &cmd_volume_grow ? "has grown, but " : "",
				   field_text(row, "state"), field_text(row, "problem"));
	r = print_error(EXIT_FAILED, "run `netctl check` on its nodes, and check their free space",
			"cannot create volume %s: %s", c->arg[0], field_text(row, "problem"));
	row = nullptr;
	if (request(c, "volume-del", json_object(), &result) == EXIT_OK)
		await_copies(c, &row);
	json_decref(row);
	return r;
}

/* `place` is NODE or NODE:DEVICE. */
static bool has_copy(json_t *row, const char *place)
{
	_free_ char *node = must(strndup(place, strcspn(place, ":")));
	json_t *copies = json_object_get(row, "copies");

	return field_equals(json_array_get(copies, 0), "node", node) ||
	       field_equals(json_array_get(copies, 1), "node", node);
}

static int report_abandoned_move(struct netctl *c, json_t *row)
{
	json_t *owner = json_array_get(json_object_get(row, "copies"), 0);
	json_t *sector = json_array_get(json_object_get(owner, "unreadable_sectors"), 0);
	char place[48] = "";

	if (!field_int(owner, "unreadable_bytes"))
		return print_error(
			EXIT_FAILED, "see `netctl volumes`, and repeat the command",
			"volume %s was not moved, because its owner has changed or a later command "
			"has replaced the move",
			c->arg[0]);
	if (sector)
		snprintf(place, sizeof(place), " at sector %lld", json_integer_value(sector));
	return print_error(EXIT_FAILED, "follow `netctl status`, and repeat the command",
			   "volume %s was not moved, because data is unreadable on %s%s; affected: %s",
			   c->arg[0], field_text(owner, "node"), place, field_text(row, "suspect_files"));
}

/* A repeated command waits again, but `create` accepts an existing volume that lacks only its mirror. */
static int await_change(struct netctl *c, bool changed, json_int_t bytes, json_t **row)
{
	const bool creates = c->command == &cmd_volume_create;
	int r = c->take_args ? EXIT_OK : read_row(c, row);

	if (r || c->take_args || (creates && !changed && field_equals(*row, "state", "degraded")))
		return r;
	r = await_copies(c, row);
	if (*row && field_int(*row, "bytes") < bytes)
		return print_error(EXIT_FAILED,
				   "free space on that node; `journalctl -u netd` there has the reason",
				   "volume %s keeps its size, because %s cannot enlarge its copy", c->arg[0],
				   field_text(*row, "owner"));
	if (!r && *row && c->command == &cmd_volume_move && !has_copy(*row, c->arg[2]) &&
	    (!field_string(*row, "problem") ||
	     (field_int(*row, "suspect_bytes") && !field_string(*row, "moving_to"))))
		return report_abandoned_move(c, *row);
	return r || !field_string(*row, "problem") ? r : report_problem(c, *row, creates && changed);
}

static int change(struct netctl *c, const char *cmd, json_t *args, const char *done)
{
	const json_int_t bytes = field_int(args, "bytes");
	json_auto_t *result = nullptr, *row = nullptr;
	int r = request(c, cmd, args, &result);
	const bool changed = field_true(json_array_get(result, 0), "changed");
	_free_ char *copies = nullptr;

	if (r || (r = await_change(c, changed, bytes, &row)))
		return r;
	if (row && c->command == &cmd_volume_create)
		volume_warn_of_outside(c->arg[0]);
	copies = copies_text(row);
	if (netctl_json(c, result))
		return EXIT_OK;
	if (changed)
		printf("volume %s %s%s%s\n", c->arg[0], done, row ? ": " : "", copies);
	else
		puts("unchanged");
	return EXIT_OK;
}

/* Returns NULL after printing an error. */
static json_t *size_args(struct netctl *c)
{
	const char *size = netctl_option(c, "size");

	if (size && units_bytes(size) > 0)
		return json_pack("{sI}", "bytes", (json_int_t)units_bytes(size));
	print_error(EXIT_USAGE, "give a size with its unit, such as --size 20G", "%s: the size is %s",
		    c->command->name, size ? "not valid" : "missing");
	return nullptr;
}

static json_t *split_list(const char *text)
{
	_free_ char *copy = must(strdup(text));
	json_t *list = json_array();

	for (char *rest = copy; rest;)
		json_array_append_new(list, json_string(strsep(&rest, ",")));
	return list;
}

static int run_create(struct netctl *c)
{
	const char *from = netctl_option(c, "from"), *nodes = netctl_option(c, "nodes");
	_free_ char *absolute = from && *from != '/' ? realpath(from, nullptr) : nullptr;
	json_auto_t *args = size_args(c);

	if (!args)
		return EXIT_USAGE;
	if (from && ((*from != '/' && !absolute) ||
		     json_object_set_new(args, "from", json_string(absolute ?: from)) < 0))
		return print_error(EXIT_USAGE, "name an existing directory in UTF-8",
				   "--from %s: cannot use this path", from);
	if (nodes)
		json_object_set_new(args, "nodes", split_list(nodes));
	json_object_set_new(args, "copies", json_integer(atoi(netctl_option(c, "copies") ?: "2")));
	return change(c, "volume-create", json_incref(args), "was created");
}

/* The notice comes from a dry run, so that the user reads it before the wait begins. */
static int announce_and_change(struct netctl *c, const char *cmd, json_t *args, const char *done)
{
	json_t *trial = json_copy(args);
	json_auto_t *plan = nullptr;
	int r;

	json_object_set_new(trial, "dry_run", json_true());
	r = request(c, cmd, trial, &plan);
	if (r) {
		json_decref(args);
		return r;
	}
	if (!c->json && field_string(json_array_get(plan, 0), "notice"))
		fprintf(stderr, "note: %s\n", field_text(json_array_get(plan, 0), "notice"));
	return change(c, cmd, args, done);
}

static int run_grow(struct netctl *c)
{
	json_t *args = size_args(c);

	return args ? announce_and_change(c, "volume-grow", args, "has grown") : EXIT_USAGE;
}

static int run_move(struct netctl *c)
{
	return announce_and_change(c, "volume-move", json_pack("{ss ss}", "from", c->arg[1], "to", c->arg[2]),
				   "was moved");
}

/* Fails if the verification has left blocks that differ or are unreadable. */
static int report_unequal(struct netctl *c, json_t *row)
{
	const json_int_t differing = field_int(row, "differing_bytes");
	const json_int_t left = field_int(row, "suspect_bytes") - field_int(row, "saved_bytes");

	if (!left)
		return EXIT_OK;
	return print_error(
		EXIT_FAILED,
		field_true(row, "undecided")
			? "the versions cannot be saved, so choose a copy with `netctl volume resolve`"
		: differing ? "omit --dry-run to save both versions"
			    : "see `netctl status`",
		"volume %s: %lld KiB %s; affected: %s", c->arg[0], (differing ?: left) >> 10,
		differing ? "differ, and were not overwritten" : "are unreadable",
		field_text(row, "suspect_files"));
}

static int run_verify(struct netctl *c)
{
	const bool is_dry = netctl_option(c, "dry-run");
	json_auto_t *result = nullptr, *row = nullptr;
	int r = request(c, is_dry ? "volume-compare" : "volume-verify",
			json_pack("{sb}", "only_compare", is_dry), &result)
			?: await_copies(c, &row);
	json_t *repaired = json_object_get(json_object_get(row, "verification"), "repaired_bytes");

	if (r || (!is_verifying(c, row) && (r = report_unequal(c, row))))
		return r;
	if (field_string(row, "problem"))
		return report_problem(c, row, false);
	if (!json_is_integer(repaired))
		return print_error(EXIT_FAILED, "see `netctl volumes`, and repeat the command",
				   "volume %s: the verification has ended without a result", c->arg[0]);
	json_object_update_new(json_array_get(result, 0),
			       json_pack("{sb sO sI ss?}", "changed",
					 !is_dry && field_true(json_array_get(result, 0), "changed"),
					 "repaired_bytes", repaired, "saved_bytes",
					 field_int(row, "saved_bytes"), "suspect_files",
					 field_string(row, "suspect_files")));
	if (netctl_json(c, result))
		return EXIT_OK;
	if (json_integer_value(repaired))
		printf("volume %s: the copies differed in %lld KiB, and both now have the version of %s\n",
		       c->arg[0], json_integer_value(repaired) >> 10, field_text(row, "owner"));
	else
		printf("volume %s: the copies are equal\n", c->arg[0]);
	if (field_int(row, "saved_bytes"))
		fprintf(stderr,
			"warning: either version may be damaged, and both are saved; affected: %s\n"
			"Check the data, and choose a version with `netctl volume resolve %s NODE`.\n",
			field_text(row, "suspect_files"), c->arg[0]);
	return EXIT_OK;
}

static int run_retry(struct netctl *c)
{
	json_auto_t *result = nullptr;
	const int r = request(c, "volume-retry", json_object(), &result);

	if (r == EXIT_OK && !netctl_json(c, result))
		printf("volume %s: any step that has failed is tried again; see `netctl volumes`\n",
		       c->arg[0]);
	return r;
}

/* ---- commands that destroy data ---- */

static int confirm(struct netctl *c, const char *loss)
{
	char answer[80] = "";

	if (netctl_option(c, "yes"))
		return EXIT_OK;
	if (c->json || !isatty(STDIN_FILENO))
		return print_error(EXIT_FAILED, "add --yes to confirm", "volume %s: this gives up %s",
				   c->arg[0], loss);
	fprintf(stderr, "This gives up %s.\nType the name of the volume to confirm: ", loss);
	if (fgets(answer, sizeof(answer), stdin) && !strcmp(strtok(answer, " \r\n") ?: "", c->arg[0]))
		return EXIT_OK;
	return print_error(EXIT_FAILED, "to confirm, type its name or add --yes", "volume %s is unchanged",
			   c->arg[0]);
}

static int run_del(struct netctl *c)
{
	json_auto_t *result = nullptr;

	return request(c, "volume-del", json_pack("{sb}", "dry_run", true), &result)
		       ?: confirm(c, "all data in all copies") ?: change(c, "volume-del", json_object(), "was deleted");
}

static int run_revert(struct netctl *c)
{
	json_auto_t *plan = nullptr, *result = nullptr;
	int r = request(c, "volume-revert", json_pack("{sb ss*}", "dry_run", true, "node", c->arg[1]), &plan);
	json_t *row = json_array_get(plan, 0);
	char age[32], loss[256];

	if (r)
		return r;
	print_age(field_text(row, "since"), age, sizeof(age));
	if (field_string(row, "since"))
		snprintf(loss, sizeof(loss), "all changes since %s, %s ago, which only the copy on %s has",
			 field_text(row, "since"), age, field_text(row, "from"));
	else
		snprintf(loss, sizeof(loss), "any changes that only the copy on %s has",
			 field_text(row, "from"));
	r = confirm(c, loss)
		    ?: request(c, "volume-revert", json_pack("{ss}", "node", field_text(row, "node")),
			       &result);
	if (r == EXIT_OK && !netctl_json(c, result))
		printf("volume %s now uses the copy on %s\ngiven up: %s\n", c->arg[0],
		       field_text(row, "node"), loss);
	return r;
}

static int run_resolve(struct netctl *c)
{
	json_auto_t *row = nullptr, *result = nullptr;
	int r = read_row(c, &row);
	const bool whole = field_true(row, "undecided");
	json_t *done;

	if (!r && whole)
		r = confirm(c, "all data that only the other copy has");
	r = r
		    ?: request(c, "volume-resolve", json_pack("{ss? sb}", "node", c->arg[1], "whole", whole),
			       &result);
	if (r || netctl_json(c, result))
		return r;
	done = json_array_get(result, 0);
	if (whole)
		printf("volume %s now uses the copy on %s, and the other copy is being rebuilt\n", c->arg[0],
		       c->arg[1]);
	else if (!field_int(done, "restored_bytes"))
		printf("volume %s keeps its content; you can choose again until the next verification\n",
		       c->arg[0]);
	else
		printf("volume %s has the version of %s; %lld KiB were restored\n", c->arg[0], c->arg[1],
		       field_int(done, "restored_bytes") >> 10);
	if (field_int(done, "changed_bytes"))
		fprintf(stderr,
			"warning: %lld KiB were written after the verification, and keep that content\n",
			field_int(done, "changed_bytes") >> 10);
	return EXIT_OK;
}

#define NAME_ARG   {.value = "NAME", .kind = VALUE_VOLUME}
#define YES_OPTION {.name = "yes", .help = "do not ask for confirmation"}

const struct netctl_command cmd_volumes = {
	.name = "volumes",
	.summary = "list the volumes and the state of their copies",
	.run = run_volumes,
};

const struct netctl_command cmd_volume_create = {
	.name = "volume create",
	.summary = "create a file system that is mirrored between two nodes",
	.args = {NAME_ARG},
	.options = {{"size", "SIZE", VALUE_TEXT, nullptr,
		     "the size, from 16M to 256T, rounded up to whole MiB (required)"},
		    {"copies", "1|2", VALUE_CHOICE, "1|2",
		     "the permanent number of copies (default: 2); one copy can migrate, but not fail over"},
		    {"from", "DIR", VALUE_FILE, nullptr,
		     "copy this directory of the first node as `cp -a` does; no process may work or write "
		     "there"},
		    {"nodes", "LIST", VALUE_TEXT, nullptr,
		     "NODE or NODE:DEVICE for each copy (default: this node and that with the most free "
		     "space)"},
		    ACCEPT_OPTION},
	.run = run_create,
};

const struct netctl_command cmd_volume_grow = {
	.name = "volume grow",
	.summary = "enlarge a volume, also while it is in use",
	.args = {NAME_ARG},
	.options = {{"size", "SIZE", VALUE_TEXT, nullptr, "the new size (required)"}},
	.run = run_grow,
};

const struct netctl_command cmd_volume_move = {
	.name = "volume move",
	.summary = "move one copy of a volume to another node",
	.args = {NAME_ARG,
		 {.value = "FROM", .kind = VALUE_NODE},
		 {.value = "TO[:DEVICE]", .kind = VALUE_TEXT}},
	.options = {ACCEPT_OPTION},
	.run = run_move,
};

const struct netctl_command cmd_volume_verify = {
	.name = "volume verify",
	.summary = "compare the copies of a volume, and save what differs",
	.args = {NAME_ARG},
	.options = {{.name = "dry-run", .help = "only compare, and overwrite nothing"}},
	.run = run_verify,
};

const struct netctl_command cmd_volume_resolve = {
	.name = "volume resolve",
	.summary = "choose one node's version of the blocks that differed",
	.args = {NAME_ARG, {.value = "NODE", .kind = VALUE_NODE}},
	.options = {YES_OPTION},
	.run = run_resolve,
};

const struct netctl_command cmd_volume_retry = {
	.name = "volume retry",
	.summary = "use a copy again that the cluster has given up",
	.args = {NAME_ARG},
	.run = run_retry,
};

const struct netctl_command cmd_volume_revert = {
	.name = "volume revert",
	.summary = "use a stale copy because the current one is lost",
	.args = {NAME_ARG, {.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {YES_OPTION},
	.run = run_revert,
};

const struct netctl_command cmd_volume_del = {
	.name = "volume del",
	.summary = "delete a volume and all its data",
	.args = {NAME_ARG},
	.options = {YES_OPTION},
	.run = run_del,
};
