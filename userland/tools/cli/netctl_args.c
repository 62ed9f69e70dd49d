/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parse netctl's command line using the command table. Each mistake produces one error line with the
 * correct usage or a suggestion.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/advice.h"
#include "userland/tools/netctl.h"

#define COMMAND_POINTER(name) &cmd_##name,
const struct netctl_command *const netctl_commands[] = {NETCTL_COMMANDS(COMMAND_POINTER, NO_HEADING) nullptr};

const struct netctl_command *netctl_find(const char *first, const char *second)
{
	const struct netctl_command *const *p;
	const struct netctl_command *alone = nullptr; /* a command can also have subcommands */
	size_t len = strlen(first);

	for (p = netctl_commands; *p; p++) {
		const char *name = (*p)->name;

		if (strncmp(name, first, len))
			continue;
		if (!name[len])
			alone = *p;
		else if (name[len] == ' ' && second && !strcmp(name + len + 1, second))
			return *p;
	}
	return alone;
}

const char *netctl_option(const struct netctl *c, const char *name)
{
	const struct netctl_option *o;

	for (o = c->command->options; o->name; o++)
		if (!strcmp(o->name, name))
			return c->option[o - c->command->options];
	return nullptr;
}

/* ---- suggestions and usage errors ---- */

struct walk {
	const struct netctl_command *cmd;
	size_t i;
};

static const char *next_command(void *arg)
{
	struct walk *w = arg;
	const struct netctl_command *cmd = netctl_commands[w->i];

	if (!cmd)
		return nullptr;
	w->i++;
	return cmd->name;
}

static const char *next_option(void *arg)
{
	static const char *const common[] = {"json", "pretty", "help", "color", nullptr};
	struct walk *w = arg;
	size_t n = 0;

	while (w->cmd && w->cmd->options[n].name)
		n++;
	return w->i < n ? w->cmd->options[w->i++].name : common[w->i - n] ? common[w->i++ - n] : nullptr;
}

/* Write the subcommands of `first`, such as "add|del" for "vip", or "" if it has none. */
static void second_words(const char *first, char *out, size_t size)
{
	const struct netctl_command *const *p;
	size_t len = strlen(first), at = 0;

	out[0] = '\0';
	for (p = netctl_commands; *p; p++)
		if (!strncmp((*p)->name, first, len) && (*p)->name[len] == ' ' && at < size)
			at += snprintf(out + at, size - at, "%s%s", at ? "|" : "", (*p)->name + len + 1);
}

bool netctl_is_group(const char *first)
{
	char words[64];

	second_words(first, words, sizeof(words));
	return *words;
}

static bool is_help(const char *word)
{
	return !strcmp(word, "-h") || !strcmp(word, "--help");
}

int netctl_unknown_command(const char *first, const char *second)
{
	struct walk w = {0};
	_free_ char *both = second ? must_format("%s %s", first, second) : must(strdup(first)),
		    *remedy = nullptr;
	const char *near;
	char words[128];

	second_words(first, words, sizeof(words));
	near = advice_equivalent(both) ?: advice_equivalent(first) ?: netctl_nearest(both, next_command, &w);
	if (!near && second && !*words) {
		w.i = 0;
		near = netctl_nearest(first, next_command, &w);
	}
	if (*words && (!second || !near))
		remedy = must_format("usage: netctl %s %s ...", first, words);
	else if (near)
		remedy = must_format("did you mean '%s'?", near);
	if (*words && !second)
		return print_error(EXIT_USAGE, remedy, "%s: a subcommand is missing", first);
	return print_error(EXIT_USAGE, remedy ?: "list the commands with `netctl help`",
			   "there is no command '%s'",
			   (*words || netctl_find(first, nullptr)) && strlen(both) < 40 ? both : first);
}

static int unknown_option(const struct netctl_command *cmd, const char *word)
{
	struct walk w = {.cmd = cmd};
	_free_ char *remedy = nullptr, *plain = must(strndup(word, strcspn(word, "=")));
	const char *near = !strncmp(word, "--", 2) ? netctl_nearest(plain + 2, next_option, &w) : nullptr;

	if (cmd && (cmd == &cmd_service_add || cmd == &cmd_service_set))
		return print_error(EXIT_USAGE, "put the name first, and the options after it",
				   "%s: %s precedes the name", cmd->name, plain);
	remedy = near ? must_format("did you mean '--%s'?", near)
		      : must_format("see `netctl %s%s--help`", cmd ? cmd->name : "", cmd ? " " : "");
	return print_error(EXIT_USAGE, remedy, "%s%sunknown option '%s'", cmd ? cmd->name : "",
			   cmd ? ": " : "", plain);
}

static int usage_error(const struct netctl_command *cmd, const char *what, const char *word)
{
	_free_ char *synopsis = netctl_synopsis(cmd), *remedy = must_format("usage: netctl %s", synopsis);

	return print_error(EXIT_USAGE, remedy, "%s: %s%s%s%s", cmd->name, what, word ? " '" : "", word ?: "",
			   word ? "'" : "");
}

/* ---- options ---- */

bool netctl_common_option(struct netctl *c, const char *word)
{
	if (!strcmp(word, "-j") || !strcmp(word, "--json"))
		c->json = true;
	else if (!strcmp(word, "-p") || !strcmp(word, "--pretty"))
		c->json = c->pretty = true;
	else if (!strcmp(word, "-h") || !strcmp(word, "--help"))
		c->help = true;
	else if (!strncmp(word, "--color", 7) && (!word[7] || word[7] == '='))
		return print_colour(word[7] ? word + 8 : "always");
	else
		return false;
	return true;
}

/* Parse the option at argv[*i] and its value. */
static int take_option(struct netctl *c, int argc, const char *const *argv, int *i)
{
	const char *word = argv[*i], *value = strchr(word, '='), *wrong;
	size_t len = value ? (size_t)(value - word) - 2 : strlen(word) - 2;
	const struct netctl_option *o;

	for (o = c->command->options; o->name; o++)
		if ((!strncmp(word, "--", 2) && strlen(o->name) == len && !strncmp(word + 2, o->name, len)) ||
		    (!strcmp(word, "-f") && !strcmp(o->name, "follow")))
			break;
	if (!o->name)
		return unknown_option(c->command, word);
	if (o->kind == VALUE_NONE) {
		if (value)
			return usage_error(c->command, "unexpected value in", word);
		c->option[o - c->command->options] = "";
		return EXIT_OK;
	}
	if (!value && *i + 1 >= argc)
		return usage_error(c->command, "a value is missing after", word);
	value = value ? value + 1 : argv[++*i];
	wrong = netctl_validate_value(o->kind, o->choices, value);
	if (wrong)
		return print_error(EXIT_USAGE, wrong, "%s: --%s: bad value '%s'", c->command->name, o->name,
				   value);
	c->option[o - c->command->options] = value;
	if (o->kind == VALUE_LOSS)
		c->accept |= loss_set_of(kind_from_name(value));
	return EXIT_OK;
}

/* ---- arguments ---- */

static int take_argument(struct netctl *c, const struct netctl_arg *a, const char *word)
{
	const char *wrong = a->verbatim ? nullptr : netctl_validate_value(a->kind, a->choices, word);

	if (wrong)
		return print_error(EXIT_USAGE, wrong, "%s: bad %s '%s'", c->command->name,
				   strchr(a->value, '|') ? "argument" : a->value, word);
	c->arg[a - c->command->args] = word;
	return EXIT_OK;
}

/* Match the non-option words, in order, against the command's argument list. "--" precedes word `dashes`. */
static int take_arguments(struct netctl *c, const char *const *words, int n, int dashes)
{
	const struct netctl_arg *a;
	int i = 0, r = EXIT_OK;

	for (a = c->command->args; a->value && r == EXIT_OK; a++) {
		if (a->verbatim && (i == n || i != dashes))
			return usage_error(c->command, "expected the other arguments, then --, then",
					   a->value);
		if (a->many) {
			c->rest = words + i;
			c->n_rest = n - i;
			for (; i < n && r == EXIT_OK; i++)
				r = take_argument(c, a, words[i]);
			return r;
		}
		if (i < n && a->keyword && strcmp(words[i], a->keyword)) {
			if (!a->optional)
				return usage_error(c->command, "unexpected argument", words[i]);
			continue;
		}
		if (i + (a->keyword != nullptr) < n) {
			i += a->keyword != nullptr;
			r = take_argument(c, a, words[i++]);
		} else if (i < n) {
			return usage_error(c->command, "a value is missing after", words[i]);
		} else if (!a->optional) {
			r = c->command->check_incomplete ? c->command->check_incomplete(c) : EXIT_OK;
			return r ?: usage_error(c->command, "missing:", a->value);
		}
	}
	if (r == EXIT_OK && i < n)
		return usage_error(c->command, "unexpected argument", words[i]);
	return r;
}

/* Recognises words such as "get pods" or "volumes ls", which cannot be valid although the first is a command. */
static bool is_foreign(const struct netctl_command *cmd, const char *const *words, int n)
{
	char both[64];

	if (!n || (cmd->args[0].value && (cmd != &cmd_get || n > 1)))
		return false;
	snprintf(both, sizeof(both), "%s %s", cmd->name, words[0]);
	return advice_equivalent(both);
}

/* Identify the command. *used is set to the number of words consumed. */
static int take_command(struct netctl *c, int argc, const char *const *argv, int *used)
{
	int i = 0;

	while (i < argc && argv[i][0] == '-' && netctl_common_option(c, argv[i]))
		i++;
	*used = i;
	if (i == argc) {
		c->command = c->help ? nullptr : &cmd_status;
		return EXIT_OK;
	}
	if (!strcmp(argv[i], "-f")) {
		c->command = &cmd_apply;
		*used = i + 1;
		return EXIT_OK;
	}
	if (argv[i][0] == '-' && strcmp(argv[i], "--version"))
		return unknown_option(nullptr, argv[i]);
	if (!strcmp(argv[i], "--version"))
		c->command = &cmd_version;
	else
		c->command = netctl_find(argv[i], i + 1 < argc ? argv[i + 1] : nullptr);
	if (!c->command && netctl_is_group(argv[i]) && (c->help || (i + 1 < argc && is_help(argv[i + 1])))) {
		c->group = argv[i];
		c->help = true;
		*used = argc;
		return EXIT_OK;
	}
	if (!c->command)
		return netctl_unknown_command(argv[i],
					      i + 1 < argc && argv[i + 1][0] != '-' ? argv[i + 1] : nullptr);
	*used = i + 1 + (strchr(c->command->name, ' ') != nullptr);
	return EXIT_OK;
}

int netctl_parse(struct netctl *c, int argc, const char *const *argv)
{
	const char **words = must(calloc(argc + 1, sizeof(*words)));
	int i, n = 0, dashes = -1, r = take_command(c, argc, argv, &i);

	for (; r == EXIT_OK && i < argc; i++) {
		if (dashes < 0 && n && c->command && n == c->command->options_end)
			dashes = n;
		if (dashes < 0 && !strcmp(argv[i], "--"))
			dashes = n;
		else if (dashes >= 0 || argv[i][0] != '-' || !argv[i][1])
			words[n++] = argv[i];
		else if (c->command == &cmd_service_add && i + 1 < argc &&
			 advice_is_publish(argv[i], argv[i + 1]) && strchr(argv[i + 1], ':'))
			r = unknown_option(c->command, argv[i]);
		else if (!netctl_common_option(c, argv[i]))
			r = take_option(c, argc, argv, &i);
	}
	if (r == EXIT_OK && !c->help && c->command)
		r = is_foreign(c->command, words, n) ? netctl_unknown_command(c->command->name, words[0])
						     : take_arguments(c, words, n, dashes);
	if (!c->rest) /* otherwise c->rest points into it until the program exits */
		free(words);
	return r;
}
