/* SPDX-License-Identifier: GPL-2.0 */
/* Help, shell completion and "did you mean" suggestions for netctl, all generated from the tables of commands and options. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/field_table.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_request.h"

/* ---- help ---- */

static void put_arg(FILE *f, const struct netctl_arg *a)
{
	fprintf(f, " %s%s%s%s%s%s", a->optional ? "[" : "", a->keyword ?: "", a->keyword ? " " : "",
		a->choices ?: a->value, a->many ? " ..." : "", a->optional ? "]" : "");
}

char *netctl_synopsis(const struct netctl_command *cmd)
{
	const struct netctl_option *o;
	const struct netctl_arg *a;
	char *text = nullptr;
	size_t size;
	FILE *f = must(open_memstream(&text, &size));

	fputs(cmd->name, f);
	for (a = cmd->args; a->value && !a->verbatim; a++)
		put_arg(f, a);
	for (o = cmd->options; o->name; o++)
		if (o->help)
			fprintf(f, " [--%s%s%s]", o->name, o->value ? " " : "",
			o->kind == VALUE_CHOICE ? o->choices : o->value ?: "");
	if (a->verbatim) {
		fputs(" --", f);
		put_arg(f, a);
	}
	fclose(f);
	return text;
}

#define COMMAND_LINE(name)  {.command = &cmd_##name},
#define HEADING_LINE(title) {.heading = title},

void netctl_help(void)
{
	static const struct {
		const char *heading;
		const struct netctl_command *command;
	} lines[] = {NETCTL_COMMANDS(COMMAND_LINE, HEADING_LINE)};

	printf("Usage: netctl [-j|-p] [COMMAND [ARGUMENT]...]\n"
	       "Inspect and manage a netssi cluster. The default command is status.\n");
	for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
		const struct netctl_command *cmd = lines[i].command;

		if (cmd)
			printf("  %s%-15s%s %s\n", print_on(PRINT_BOLD), cmd->name, print_off(PRINT_BOLD),
			       cmd->summary);
		else
			printf("\n%s:\n", lines[i].heading);
	}
	printf("\nOptions:\n"
	       "  -j, --json    print JSON; errors are {\"error\",\"code\",\"remedy\"}\n"
	       "  -p, --pretty  print indented JSON\n"
	       "  --color[=always|never|auto]  use colour always, never, or only on a terminal\n"
	       "  -h, --help    show this help; for a command, use netctl COMMAND --help\n"
	       "\n"
	       "Exit status: 0 ok, 1 failed, 2 usage, 3 no quorum, 4 netd not running or not a member.\n"
	       "See netctl(8).\n");
}

/* Returns true if `cmd` is a two-word command whose first word is `first`. */
static bool is_in_group(const struct netctl_command *cmd, const char *first)
{
	return !strncmp(cmd->name, first, strlen(first)) && cmd->name[strlen(first)] == ' ';
}

static void print_examples(const struct netctl_command *cmd)
{
	static const struct {
		const struct netctl_command *command;
		const char *words;
	} examples[] = {
		{&cmd_history, "db --since yesterday"},
		{&cmd_service_add, "web --image nginx --health http:80/"},
		{&cmd_service_add, "db --volume db:/var/lib/redis -- redis-server --dir /var/lib/redis"},
		{&cmd_service_add, "web --unit nginx.service"},
		{&cmd_service_set, "web --memory-max 2G --dry-run"},
		{&cmd_logs, "web --lines 20 --follow"},
		{&cmd_enter, "web"},
		{&cmd_signal, "web HUP"},
		{&cmd_weight, "web@n2 50"},
		{&cmd_migrate, "web n2 --dry-run"},
		{&cmd_drain, "n2"},
		{&cmd_checkpoint, "web /var/tmp/web --leave-running"},
		{&cmd_restore, "/var/tmp/web"},
		{&cmd_volume_create, "db --size 20G"},
		{&cmd_exec, "all -- uptime"},
		{&cmd_push, "all /etc/nginx/ /etc/nginx/"},
		{&cmd_rules, "build --nodes n1,n2"},
		{&cmd_vip_add, "192.0.2.100/24"},
		{&cmd_set, "balance on"},
		{&cmd_join, "192.0.2.1 --token-file token"},
		{&cmd_explain, "192.0.2.7 192.0.2.100:80"},
		{&cmd_explain, "web localhost:5432"},
		{&cmd_explain, "web /run/postgresql/.s.PGSQL.5432"},
	};
	int n = 0;

	for (size_t i = 0; i < ARRAY_SIZE(examples); i++)
		if (examples[i].command == cmd)
			printf("%s  netctl %s %s\n", n++ ? "" : "\nExample:\n", cmd->name, examples[i].words);
}

static const char service_options[] =
	"\nCommon options (`ssi-run --help` lists more):\n"
	"  --image IMAGE          run an OCI image, such as redis:8\n"
	"  --health CHECK         restart when tcp:PORT, http:PORT/PATH or a command fails\n"
	"  --volume NAME:DIR      mount a replicated volume, which survives a node failure\n"
	"  --data DIR             migrate a local directory with the service\n"
	"  --user USER            run as USER\n"
	"  --memory-max SIZE      limit the memory\n"
	"  --nodes LIST           run only on these nodes\n"
	"  --share                load-balance the ports across the instances\n";

static bool defines_service(const struct netctl_command *cmd)
{
	return cmd == &cmd_service_add || cmd == &cmd_service_set;
}

void netctl_help_command(const struct netctl_command *cmd)
{
	const bool defines = defines_service(cmd);
	_free_ char *synopsis = defines ? nullptr : netctl_synopsis(cmd);
	const struct netctl_option *o;

	printf("Usage: netctl %s%s\n%s\n", synopsis ?: cmd->name,
	       defines ? " NAME [OPTION]... [-- CMD [ARG]...]" : "", cmd->summary);
	print_examples(cmd);
	if (defines)
		fputs(service_options, stdout);
	for (o = cmd->options; o->name; o++) {
		char left[40];

		snprintf(left, sizeof(left), "--%s%s%s", o->name, o->value ? " " : "", o->choices ?: o->value ?: "");
		if (o->help)
			printf("%s  %-22s %s\n", o == cmd->options ? "\n" : "", left, o->help);
	}
	if (netctl_is_group(cmd->name)) {
		putchar('\n');
		netctl_help_group(cmd->name);
	}
}

void netctl_help_group(const char *first)
{
	const struct netctl_command *const *p;
	const char *gap = "";

	for (p = netctl_commands; *p; p++) {
		if (!is_in_group(*p, first))
			continue;
		fputs(gap, stdout);
		netctl_help_command(*p);
		gap = "\n";
	}
}

static json_t *command_json(const struct netctl_command *cmd)
{
	_free_ char *synopsis = netctl_synopsis(cmd);
	json_t *options = json_array();
	const struct netctl_option *o;

	for (o = cmd->options; o->name; o++)
		if (o->help)
			json_array_append_new(options, json_pack("{s:s, s:s?, s:s}", "option", o->name,
								 "value", o->value, "help", o->help));
	return json_pack("{s:s, s:s, s:s, s:o, s:o}", "command", cmd->name, "usage", synopsis, "summary",
			 cmd->summary, "options", options, "fields", field_help_json(cmd));
}

/* Return JSON help for one command, for all commands with the given first word, or for all commands. */
static json_t *help_json(const struct netctl *c, const struct netctl_command *only)
{
	const struct netctl_command *const *p;
	json_t *list = json_array();

	for (p = netctl_commands; *p; p++)
		if (!c->n_rest || *p == only || (c->n_rest == 1 && is_in_group(*p, c->rest[0])))
			json_array_append_new(list, command_json(*p));
	return list;
}

static int run_help(struct netctl *c)
{
	const struct netctl_command *cmd =
		c->n_rest ? netctl_find(c->rest[0], c->n_rest > 1 ? c->rest[1] : nullptr) : nullptr;
	json_t *list;

	if (c->n_rest && !cmd && (c->n_rest > 1 || !netctl_is_group(c->rest[0])))
		return netctl_unknown_command(c->rest[0], c->n_rest > 1 ? c->rest[1] : nullptr);
	if (c->json) {
		list = help_json(c, cmd);
		netctl_json(c, list);
		json_decref(list);
	} else if (cmd) {
		netctl_help_command(cmd);
		field_help_print(cmd);
	} else if (c->n_rest) {
		netctl_help_group(c->rest[0]);
	} else {
		netctl_help();
	}
	return EXIT_OK;
}

const struct netctl_command cmd_help = {
	.name = "help",
	.summary = "list the commands, or show the options and JSON fields of one",
	.args = {{.value = "COMMAND", .kind = VALUE_TEXT, .optional = true, .many = true}},
	.run = run_help,
};

/* ---- did you mean ---- */

static constexpr int NEAR_MAX = 32;

/* Return the edit distance, counting insertions, deletions, substitutions and adjacent transpositions. */
static size_t distance(const char *a, const char *b)
{
	size_t la = strlen(a), lb = strlen(b), d[3][NEAR_MAX + 1], i, j;

	if (la > NEAR_MAX || lb > NEAR_MAX)
		return NEAR_MAX;
	for (j = 0; j <= lb; j++)
		d[0][j] = j;
	for (i = 1; i <= la; i++) {
		size_t *row = d[i % 3], *above = d[(i - 1) % 3], *above2 = d[(i + 1) % 3];

		row[0] = i;
		for (j = 1; j <= lb; j++) {
			row[j] = above[j - 1] + (a[i - 1] != b[j - 1]);
			if (above[j] + 1 < row[j])
				row[j] = above[j] + 1;
			if (row[j - 1] + 1 < row[j])
				row[j] = row[j - 1] + 1;
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] &&
			    above2[j - 2] + 1 < row[j])
				row[j] = above2[j - 2] + 1;
		}
	}
	return d[la % 3][lb];
}

const char *netctl_nearest(const char *word, const char *(*next)(void *arg), void *arg)
{
	/* a match must have a smaller distance than this */
	size_t len = strlen(word), best = len < 4 ? 2 : 3;
	const char *name, *near = nullptr;

	while ((name = next(arg))) {
		size_t d = distance(word, name);

		/* Treat a prefix of a name like a single typo. */
		if (len >= 2 && !strncmp(name, word, len) && d > 1)
			d = 1;
		if (d < best) {
			best = d;
			near = name;
		}
	}
	return near;
}

/* ---- completion ---- */

#define COMMON_OPTIONS "--json|--pretty|--color|--help"

static void offer(const char *candidate, size_t len, const char *word)
{
	if (len && strlen(word) <= len && !strncmp(candidate, word, strlen(word)))
		printf("%.*s\n", (int)len, candidate);
}

static void offer_choices(const char *choices, const char *word)
{
	while (choices && *choices) {
		size_t n = strcspn(choices, "|");

		offer(choices, n, word);
		choices += n + (choices[n] == '|');
	}
}

/* Offer names obtained from netd, or nothing if netd is not running. */
static void offer_names(const char *cmd, const char *field, const char *word)
{
	const char *comma = strrchr(word, ','); /* the last name of a list is completed */
	int kept = comma ? (int)(comma + 1 - word) : 0;
	json_auto_t *args = strcmp(cmd, "apps") ? nullptr : json_pack("{sb}", "suspended", true);
	json_t *answer = nullptr, *o;
	size_t i;

	if (netdclient_call(cmd, args, nullptr, nullptr, &answer) < 0)
		return;
	json_array_foreach(json_object_get(answer, "result"), i, o)
	{
		const char *name = field_string(o, field);

		if (name && !strncmp(name, word + kept, strlen(word + kept)))
			printf("%.*s%s\n", kept, word, name);
	}
	json_decref(answer);
}

static void offer_interfaces(const char *word)
{
	dir_each(e, opendir("/sys/class/net"))
		offer(e.name, strlen(e.name), word);
}

static void offer_value(enum value_kind kind, const char *choices, const char *word)
{
	int i;

	switch (kind) {
	case VALUE_NODES:
		offer_choices("all", word);
		[[fallthrough]];
	case VALUE_NODE:
		offer_names("nodes", "node", word);
		break;
	case VALUE_SETTING:
		offer_names("settings", "key", word);
		break;
	case VALUE_APP:
	case VALUE_WHAT:
		offer_names("apps", "app", word);
		break;
	case VALUE_SERVICE:
		offer_names("services", "service", word);
		break;
	case VALUE_VOLUME:
		offer_names("volumes", "volume", word);
		break;
	case VALUE_DATA_APP:
		offer_names("data", "app", word);
		break;
	case VALUE_VIP:
	case VALUE_PORT:
		offer_names("vips", "addr", word);
		break;
	case VALUE_IF:
		offer_interfaces(word);
		break;
	case VALUE_CHOICE:
		offer_choices(choices, word);
		break;
	case VALUE_LOSS:
		for (i = KIND_FAILED; i < KIND_COUNT; i++)
			if (kind_is_loss(i))
				offer(kind_name(i), strlen(kind_name(i)), word);
		break;
	case VALUE_SIGNAL:
		for (i = 1; i < 32; i++)
			if (sigabbrev_np(i))
				offer(sigabbrev_np(i), strlen(sigabbrev_np(i)), word);
		break;
	default:
		break;
	}
}

/* Offer the first words of commands or, if `first` is given, its subcommands. */
static void offer_commands(const char *first, const char *word)
{
	const struct netctl_command *const *p;
	const char *last = "";
	size_t last_len = 0;

	for (p = netctl_commands; *p; p++) {
		const char *name = (*p)->name;
		size_t n = strcspn(name, " ");

		if (!first) {
			if (n != last_len || strncmp(name, last, n))
				offer(name, n, word);
			last = name;
			last_len = n;
		} else if (name[n] && n == strlen(first) && !strncmp(name, first, n)) {
			offer(name + n + 1, strlen(name + n + 1), word);
		}
	}
}

static void offer_option(const char *prefix, const char *name, const char *word)
{
	char text[40];

	snprintf(text, sizeof(text), "%s%s", prefix, name);
	offer(text, strlen(text), word);
}

/* Offer the options of a definition that `cmd` does not list itself. */
static void offer_service_options(const struct netctl_command *cmd, const char *prefix, const char *word)
{
	char text[40];

	for (const struct netctl_option *o = cmd_service_add.options; o->name; o++) {
		snprintf(text, sizeof(text), "--%s", o->name);
		if (o->help && (!*prefix || service_own_option(cmd, text) == o) && cmd != &cmd_service_add)
			offer_option(prefix, o->name, word);
	}
	each_run_option(option) {
		snprintf(text, sizeof(text), "--%s", option->name);
		if (option->scope != FOR_SSI_RUN && !service_own_option(cmd, text))
			offer_option(prefix, option->name, word);
	}
}

static void offer_options(const struct netctl_command *cmd, const char *word)
{
	for (const struct netctl_option *o = cmd->options; o->name; o++)
		if (o->help)
			offer_option("--", o->name, word);
	if (defines_service(cmd))
		offer_service_options(cmd, "--", word);
	offer_choices(COMMON_OPTIONS, word);
}

/* The placeholder lists alternatives, such as VIP[,VIP...]|localhost. Those in lower case are literal. */
static void offer_service_value(const struct run_option *option, const char *word)
{
	const char *choice = option->value;

	if (!strncmp(choice, "VIP", strlen("VIP")))
		offer_value(VALUE_VIP, nullptr, word);
	else if (!strcmp(choice, "SIG"))
		offer_value(VALUE_SIGNAL, nullptr, word);
	else if (!strcmp(choice, "KIND"))
		offer_value(VALUE_LOSS, nullptr, word);
	else if (!strcmp(option->name, "nodes") || !strcmp(option->name, "home"))
		offer_value(VALUE_NODE, nullptr, word);
	else if (!strcmp(option->name, "volume"))
		offer_value(VALUE_VOLUME, nullptr, word);
	while (*choice) {
		offer(choice, strspn(choice, "abcdefghijklmnopqrstuvwxyz:-"), word);
		choice += strcspn(choice, "|");
		choice += *choice == '|';
	}
}

/* Returns false unless `before` is an option of `service add` or `service set` whose value is `word`. */
static bool offer_definition_value(const struct netctl_command *cmd, const char *before, const char *word)
{
	const struct netctl_option *own = service_own_option(cmd, before);
	const struct option_use use = option_read(before, nullptr);

	if (use.value || (own ? own->kind == VALUE_NONE : use.kind != WORD_LACKS_VALUE))
		return false;
	if (!own)
		offer_service_value(use.option, word);
	else if (!strcmp(own->name, "unset"))
		offer_service_options(cmd, "", word);
	else if (!strcmp(own->name, "after"))
		offer_value(VALUE_SERVICE, nullptr, word);
	else
		offer_value(own->kind, own->choices, word);
	return true;
}

static const struct netctl_option *option_named(const struct netctl_command *cmd, const char *word)
{
	const struct netctl_option *o;

	for (o = cmd->options; o->name; o++)
		if (!strncmp(word, "--", 2) && !strcmp(word + 2, o->name))
			return o;
	return nullptr;
}

/* Work out which positional argument the last word is, and complete it. */
static void offer_argument(const struct netctl_command *cmd, int argc, const char *const *argv)
{
	const struct netctl_arg *a = cmd->args;
	const char *word = argv[argc - 1];
	bool behind_keyword = false;
	int i;

	for (i = 0; i < argc - 1 && a->value; i++) {
		const struct netctl_option *o = option_named(cmd, argv[i]);

		if (argv[i][0] == '-') {
			i += o && o->kind != VALUE_NONE;
		} else if (a->keyword && !behind_keyword && !strcmp(argv[i], a->keyword)) {
			behind_keyword = true;
		} else {
			a += !a->many;
			behind_keyword = false;
		}
	}
	if (!a->value)
		return;
	if (a->keyword && !behind_keyword)
		offer(a->keyword, strlen(a->keyword), word);
	else if (cmd == &cmd_set && argc > 1 && !strcmp(argv[argc - 2], "balance"))
		offer_choices("off|advise|on", word);
	else
		offer_value(a->kind, a->choices, word);
	if (cmd == &cmd_migrate && a->kind == VALUE_NODE)
		offer_choices("auto", word);
}

int netctl_complete(int argc, const char *const *argv)
{
	const struct netctl_command *cmd;
	const struct netctl_option *o;
	const char *word;
	int skip;

	while (argc > 1 && argv[0][0] == '-') {
		argc--;
		argv++;
	}
	if (argc < 1)
		return EXIT_OK;
	word = argv[argc - 1];
	if (argc == 1) {
		offer_commands(nullptr, word);
		offer_choices(*word == '-' ? COMMON_OPTIONS : nullptr, word);
		return EXIT_OK;
	}
	cmd = netctl_find(argv[0], argc > 2 ? argv[1] : nullptr);
	if (argc == 2)
		offer_commands(argv[0], word);
	if (!cmd)
		return EXIT_OK;
	skip = 1 + (strchr(cmd->name, ' ') != nullptr);
	for (int i = skip; i < argc - 1; i++)
		if (!strcmp(argv[i], "--"))
			return EXIT_OK;
	if (defines_service(cmd) && offer_definition_value(cmd, argv[argc - 2], word))
		return EXIT_OK;
	o = argc - skip >= 2 ? option_named(cmd, argv[argc - 2]) : nullptr;
	if (o && o->kind != VALUE_NONE)
		offer_value(o->kind, o->choices, word);
	else if (*word == '-')
		offer_options(cmd, word);
	else
		offer_argument(cmd, argc - skip, argv + skip);
	return EXIT_OK;
}
