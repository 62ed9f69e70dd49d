// SPDX-License-Identifier: GPL-2.0
/* netctl apply (-f): run the commands of a file, such as one from netctl export. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/text_file.h"
#include "userland/lib/util/text/trim.h"
#include "userland/tools/cli/apply_check.h"
#include "userland/tools/cli/apply_rename.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_file.h"
#include "userland/tools/service/service_text.h"
#include "userland/tools/cli/words.h"

#define FILE_MAX (256 << 20)

struct step {
	struct netctl c;
	int line;
	char *text;	     /* the original text of the line */
	const char *warning; /* or NULL */
	json_t *renamed;     /* the words that --rename has made */
	bool changes;	     /* according to the check */
	struct step *next;
};

/* Only idempotent commands are allowed in a file. */
static bool is_idempotent(const struct netctl_command *cmd)
{
	return cmd == &cmd_set || cmd == &cmd_vip_add || cmd == &cmd_vip_del || cmd == &cmd_port_add ||
	       cmd == &cmd_port_del || cmd == &cmd_service_add || cmd == &cmd_service_del ||
	       cmd == &cmd_volume_create;
}

/* Returns a copy of the line for reports, without a final backslash that continues nothing. */
static char *line_label(const char *line)
{
	_free_ char *copy = must(strdup(line));
	char *text = typed_trim(copy);
	const size_t len = strlen(text);

	if (len && text[len - 1] == '\\')
		text[len - 1] = '\0';
	return must(strdup(typed_trim(text)));
}

/* For an empty line, returns 0 and sets *out to NULL. */
static int parse_line(struct netctl *c, json_t *names, char *line, struct step **out)
{
	const char *words[WORDS_MAX], *why;
	char *text = line_label(line);
	int n = words_split(line, words, &why), skip = n > 0 && !strcmp(words[0], "netctl"), r;
	struct step *s = n > skip ? must(calloc(1, sizeof(*s))) : nullptr;

	*out = s;
	if (!s) {
		free(text);
		return n < 0 ? print_error(EXIT_USAGE, why, "cannot parse this line") : EXIT_OK;
	}
	s->text = text;
	s->renamed = json_array();
	if (names)
		apply_rename_nodes(names, words + skip, n - skip, s->renamed);
	r = netctl_parse(&s->c, n - skip, words + skip);
	if (r != EXIT_OK)
		return r;
	s->c.json = c->json;
	if (s->c.command == &cmd_service_add && !s->c.help) { /* the rest of the line may contain secrets */
		free(text);
		s->text = text = must_format("service add %s", s->c.arg[0]);
	}
	if (s->c.help || !is_idempotent(s->c.command))
		return print_error(EXIT_USAGE,
				   "use set, volume create, or add or del of vip, port or service",
				   "'%s' is not allowed in a command file", text);
	return s->c.command == &cmd_set && !s->c.arg[1]
		       ? print_error(EXIT_USAGE, "use set KEY VALUE", "set: the value is missing")
		       : EXIT_OK;
}

static void free_steps(struct step *s)
{
	while (s) {
		struct step *next = s->next;

		json_decref(s->renamed);
		free(s->text);
		free(s);
		s = next;
	}
}

/* With -j, the warning is only a field of the result, because standard error is reserved for a JSON error. */
static void warn(const char *path, const struct step *s)
{
	if (s->warning && !s->c.json)
		fprintf(stderr, "netctl: %s:%d: warning: %s\n", path, s->line, s->warning);
}

/* Parse the whole file before anything is changed. The parsed words point into `text`. */
static int parse_all(struct netctl *c, const char *path, char *text, struct step **first)
{
	const char *renames = netctl_option(c, "rename");
	json_auto_t *names = renames ? apply_parse_renames(renames) : nullptr;
	struct step **end = first;
	char *line, *rest = text;
	int n = 0, r = EXIT_OK;

	if (renames && !names)
		return print_error(EXIT_USAGE, "use OLD=NEW,OLD=NEW with each old name once",
				   "--rename: bad value");
	words_unify_endings(rest);
	while (r == EXIT_OK && (line = words_next_line(&rest))) {
		int first_line = ++n;

		for (const char *at = line; *at; at++)
			n += *at == '\n';
		print_where(path, first_line);
		r = parse_line(c, names, line, end);
		if (*end) {
			(*end)->line = first_line;
			end = &(*end)->next;
		}
	}
	print_where(nullptr, 0);
	return r;
}

/* `difference` may be NULL. */
static void add_row(json_t *rows, const struct step *s, bool changed, json_t *difference)
{
	json_array_append_new(rows,
			      json_pack("{so sb sO* ss*}", "command",
					json_string(s->text) ?: jsonline_string(s->text, strlen(s->text)),
					"changed", changed, "difference", difference, "warning", s->warning));
}

static void warn_if_unproven(const char *path, struct step *s, const struct apply_model *model)
{
	if (s->c.command != &cmd_service_add || s->changes ||
	    !json_object_get(json_object_get(model->services, s->c.arg[0]), "unproven"))
		return;
	s->warning = "the service is unchanged, but has never worked, so the file would wait for it; see "
		     "`netctl services`";
	warn(path, s);
}

/* Adds what each command would change to `plan`. */
static int check_steps(struct netctl *c, const char *path, struct step *s, json_t *plan)
{
	struct apply_model model;
	int r = apply_model_load(c, &model);

	for (; s && r == EXIT_OK; s = s->next) {
		print_where(path, s->line);
		r = apply_check(&s->c, &model);
		s->changes = model.changes;
		if (r == EXIT_OK && netctl_option(c, "dry-run"))
			warn_if_unproven(path, s, &model);
		add_row(plan, s, model.changes, model.difference);
		service_copy_forecast(json_array_get(plan, json_array_size(plan) - 1), model.check);
	}
	print_where(nullptr, 0);
	apply_model_free(&model);
	return r;
}

/* Such a service neither delays nor fails the file. */
static bool is_unchanged_and_down(const struct step *s, json_t *row)
{
	return s->c.command == &cmd_service_add && json_is_false(json_object_get(row, "changed")) &&
	       field_int(row, "wanted") && !field_equals(row, "state", "running") &&
	       !service_file_is_pending(row);
}

/*
 * A file may replace a service with a new one, which must then run before the old one is deleted. That wait is
 * impossible while a later line may add something that the new service needs.
 */
static bool awaits_new_services(const struct step *s)
{
	if (s->c.command != &cmd_service_del || !s->changes)
		return false;
	while ((s = s->next))
		if (s->changes && (s->c.command == &cmd_service_add || s->c.command == &cmd_vip_add))
			return false;
	return true;
}

/* Adds the results of the services that have yet to start to `pending`. */
static int run_steps(struct netctl *c, const char *path, struct step *s, json_t *done, json_t *pending)
{
	int r = EXIT_OK;

	for (; s && r == EXIT_OK; s = s->next) {
		json_auto_t *result = nullptr;
		json_t *row;

		print_where(path, s->line);
		s->c.take = &result;
		if (awaits_new_services(s)) {
			r = service_file_await(c, pending);
			json_array_clear(pending);
		}
		r = r ?: s->c.command->run(&s->c);
		row = json_array_get(result, 0);
		if (is_unchanged_and_down(s, row)) {
			s->warning =
				"the service is unchanged, but not all of its instances are running; see "
				"`netctl services`";
			warn(path, s);
		}
		if (r == EXIT_OK)
			add_row(done, s, !json_is_false(json_object_get(row, "changed")), nullptr);
		if (service_file_is_pending(row))
			json_array_append(pending, row);
	}
	print_where(nullptr, 0);
	return r;
}

/* The command that failed may have changed something too. */
static void show_done(struct netctl *c, json_t *done, const char *verb, bool failed)
{
	bool changed = false;
	json_t *o;
	size_t i;

	if (netctl_json(c, done))
		return;
	json_array_foreach(done, i, o)
	{
		if (!field_true(o, "changed"))
			continue;
		changed = true;
		printf("%s: %s\n", verb, field_text(o, "command"));
		service_print_lines(json_object_get(o, "difference"));
		service_print_restart(o);
	}
	if (failed)
		fputs("netctl: the commands after that line were not run\n", stderr);
	else if (!changed)
		printf("unchanged\n");
}

static int run_apply(struct netctl *c)
{
	struct step *steps = nullptr;
	const char *path = c->arg[0];
	_free_ char *text = strcmp(path, "-") ? text_read_path(path, FILE_MAX) : text_read(stdin, FILE_MAX);
	const char *why = text ? nullptr : text_strerror(errno);
	json_auto_t *plan = json_array(), *done = json_array(), *pending = json_array();
	int r;

	if (why)
		return print_error(EXIT_FAILED, "specify a file of netctl commands, or - for standard input",
				   "%s: %s", path, why);
	r = parse_all(c, path, text, &steps);
	if (r == EXIT_OK && steps)
		r = check_steps(c, path, steps, plan);
	if (r == EXIT_OK && netctl_option(c, "dry-run")) {
		show_done(c, plan, "would change", false);
	} else if (r == EXIT_OK) {
		r = run_steps(c, path, steps, done, pending);
		show_done(c, done, "changed", r != EXIT_OK);
		fflush(stdout);
		r = r ?: service_file_await(c, pending);
	}
	free_steps(steps);
	return r;
}

const struct netctl_command cmd_apply = {
	.name = "apply",
	.summary = "run the commands in a file and report the changes (also: -f FILE)",
	.args = {{.value = "FILE", .kind = VALUE_FILE}},
	.options = {{"dry-run", nullptr, VALUE_NONE, nullptr,
		     "only check the file, and print what it would change"},
		    {"rename", "OLD=NEW,...", VALUE_TEXT, nullptr,
		     "replace these names of nodes, as for an export of another cluster"}},
	.run = run_apply,
};
