// SPDX-License-Identifier: GPL-2.0
/* netctl data and its subcommands: the --data directories and their old copies. */
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

static const struct table_column columns[] = {
	{"APP", "app", TABLE_BOLD},
	{"NODE", "node"},
	{"STATE", "state", TABLE_STATE},
	{"GENERATION", "generation", TABLE_RIGHT},
	{"SIZE", "bytes", TABLE_BYTES | TABLE_RIGHT},
	{"AGE", "since", TABLE_AGE | TABLE_RIGHT},
	{"PATH", "path"},
	{"NOTE", "note", TABLE_HIDE},
};

static int run_data(struct netctl *c)
{
	return netctl_list(c, "data", json_pack("{sb}", "sizes", true), columns, ARRAY_SIZE(columns),
			   "no data directories; `ssi-run --data DIR` declares one");
}

/* Sends the request and prints each row of its result. Steals `args`. */
static int change(struct netctl *c, const char *cmd, json_t *args, void (*print)(json_t *row, bool dry_run))
{
	const bool dry_run = netctl_option(c, "dry-run");
	json_t *result = nullptr;
	int r;

	json_object_set_new(args, "app", json_string(c->arg[0]));
	json_object_set_new(args, "dry_run", json_boolean(dry_run));
	r = netctl_request(c, cmd, args, nullptr, &result);
	if (r == EXIT_OK && !netctl_json(c, result)) {
		for (size_t i = 0; i < json_array_size(result); i++)
			print(json_array_get(result, i), dry_run);
		if (!json_array_size(result))
			puts("unchanged");
	}
	json_decref(result);
	return r;
}

static void print_reverted(json_t *row, bool dry_run)
{
	char age[32];

	print_age(field_text(row, "since"), age, sizeof(age));
	printf("%s %s to the copy on %s (generation %lld of %lld)\n", field_text(row, "dir"),
	       dry_run ? "would return" : "has returned", field_text(row, "node"),
	       (long long)field_int(row, "generation"), (long long)field_int(row, "from_generation"));
	printf("%s: all changes since %s, %s ago, which only the copy on %s has\n",
	       dry_run ? "would give up" : "given up", field_text(row, "since"), age,
	       field_text(row, "from"));
}

static int run_revert(struct netctl *c)
{
	return change(c, "data-revert", json_pack("{ss*}", "node", c->arg[1]), print_reverted);
}

static void print_pruned(json_t *row, bool dry_run)
{
	_free_ char *size = table_text(json_object_get(row, "bytes"), TABLE_BYTES);

	printf("%s %s on %s", dry_run ? "would delete" : "deleting", field_text(row, "path"),
	       field_text(row, "node"));
	printf(json_is_integer(json_object_get(row, "bytes")) ? " (%s)\n" : "\n", size);
	if (field_string(row, "note"))
		printf("note: this copy %s\n", field_text(row, "note"));
}

static int run_prune(struct netctl *c)
{
	return change(c, "data-prune", json_pack("{ss*}", "node", c->arg[1]), print_pruned);
}

static void print_accepted(json_t *row, bool dry_run)
{
	printf("%s on %s is now the current copy\n", field_text(row, "path"), field_text(row, "node"));
}

static int run_accept(struct netctl *c)
{
	return change(c, "data-accept", json_pack("{ss*}", "dir", c->arg[1]), print_accepted);
}

static void print_forgotten(json_t *row, bool dry_run)
{
	printf("forgot %s on %s; its files are unchanged\n", field_text(row, "path"),
	       field_text(row, "node"));
}

static int run_forget(struct netctl *c)
{
	return change(c, "data-forget", json_pack("{ss*}", "dir", c->arg[1]), print_forgotten);
}

const struct netctl_command cmd_data = {
	.name = "data",
	.summary = "list the data directories and their old copies",
	.run = run_data,
};

const struct netctl_command cmd_data_revert = {
	.name = "data revert",
	.summary = "return to an old copy, and give up all later changes",
	.args = {{.value = "APP", .kind = VALUE_DATA_APP},
		 {.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {{.name = "dry-run", .help = "show what would be given up"}},
	.run = run_revert,
};

const struct netctl_command cmd_data_prune = {
	.name = "data prune",
	.summary = "delete the old copies of an application's data",
	.args = {{.value = "APP", .kind = VALUE_DATA_APP},
		 {.value = "NODE", .kind = VALUE_NODE, .optional = true}},
	.options = {{.name = "dry-run", .help = "show what would be deleted"}},
	.run = run_prune,
};

const struct netctl_command cmd_data_accept = {
	.name = "data accept",
	.summary = "use a directory that you have put in place of the current copy",
	.args = {{.value = "APP", .kind = VALUE_DATA_APP},
		 {.value = "DIR", .kind = VALUE_FILE, .optional = true}},
	.run = run_accept,
};

const struct netctl_command cmd_data_forget = {
	.name = "data forget",
	.summary = "stop tracking an application's data; no file is deleted",
	.args = {{.value = "APP", .kind = VALUE_DATA_APP},
		 {.value = "DIR", .kind = VALUE_FILE, .optional = true}},
	.run = run_forget,
};
