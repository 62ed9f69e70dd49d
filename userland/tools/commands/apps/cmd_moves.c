/* SPDX-License-Identifier: GPL-2.0 */
/* netctl migrate, cancel and moves: live migration. Progress goes to stderr and the result to stdout. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/apps/cmd_moves.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_data.h"
#include "userland/lib/util/text/guard.h"

/* Progress is reported once a second. If stderr is not a terminal, only one in this many reports is printed. */
static constexpr int LOGGED_EVERY = 10;

/* These format a field of the progress, or return NULL. The caller frees the result. */

static char *change_text(json_t *o)
{
	char size[32];

	print_bytes(field_number(o, "change_rate"), size, sizeof(size));
	return json_is_integer(json_object_get(o, "change_rate")) ? must_format("%s/s", size) : nullptr;
}

static char *time_left_text(json_t *o)
{
	const long long s = (field_int(o, "left_ms") + 999) / 1000;

	if (!json_is_integer(json_object_get(o, "left_ms")))
		return nullptr;
	return s < 120 ? must_format("%llds", s) : must_format("%lldm", (s + 30) / 60);
}

static char *throttle_text(json_t *o)
{
	const long long percent = field_int(o, "throttle_percent");

	return percent ? must_format("%lld%%", percent) : nullptr;
}

static int run_moves(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, nullptr},
		{"FROM", "from", 0, nullptr},
		{"TO", "to", 0, nullptr},
		{"STEP", "step", TABLE_STATE, nullptr},
		{"SINCE", "since", TABLE_AGE, nullptr},
		{"LEFT", "left_bytes", TABLE_HIDE | TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"CHANGING", "change_rate", TABLE_HIDE | TABLE_RIGHT, change_text},
		{"ETA", "left_ms", TABLE_HIDE | TABLE_RIGHT, time_left_text},
		{"THROTTLE", "throttle_percent", TABLE_HIDE | TABLE_RIGHT, throttle_text},
		{"REASON", "reason", TABLE_HIDE | TABLE_CUT, nullptr},
	};

	return netctl_list(c, "moves", nullptr, columns, ARRAY_SIZE(columns), "no migrations in progress");
}

const struct netctl_command cmd_moves = {
	.name = "moves",
	.summary = "list the migrations in progress",
	.run = run_moves,
};

/* ---- migrate ---- */

/* Describe a migration step for the user. Other steps, such as pre-copy iterations, are shown unchanged. */
static const char *step_text(const char *step)
{
	static const struct {
		const char *step, *text;
	} texts[] = {
		{"volume", "copying the volume to the target; `netctl volumes` shows the progress"},
		{"prepared", "both nodes are ready"},
		{"image-complete", "application frozen, state transferred"},
		{"flipped", "switchover complete, running on the target node"},
		{"aborted", "migration aborted"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (strcmp(texts[i].step, step) == 0)
			return texts[i].text;
	return step;
}

static bool line_is_open; /* the terminal's last line shows the progress, and the next output replaces it */

static void erase_progress(void)
{
	_free_ char *erase = guard_own("\r\033[K");

	if (line_is_open)
		fputs(erase, stderr);
	line_is_open = false;
}

static void print_throttle(json_t *event)
{
	static json_int_t last;
	const json_int_t percent = field_int(event, "throttle_percent");

	if (percent != last && percent)
		fprintf(stderr,
			"  pre-copy does not converge; throttling the application to %d%% of its CPU time\n",
			(int)percent);
	last = percent;
}

/* The cursor stays at the start of the line, so that an error message overwrites the line. */
static void print_copying(json_t *event)
{
	_free_ char *change = change_text(event), *time_left = time_left_text(event), *back = guard_own("\r");
	static unsigned int reports;
	char left[32], rate[32];

	print_throttle(event);
	line_is_open = isatty(STDERR_FILENO);
	if (!field_int(event, "left_bytes") || (!line_is_open && reports++ % LOGGED_EVERY))
		return;
	print_bytes(field_number(event, "left_bytes"), left, sizeof(left));
	print_bytes(field_number(event, "send_rate"), rate, sizeof(rate));
	fprintf(stderr, "  %s left, sending %s/s, changing %s, time left %s%s", left, rate,
		change ?: "at an unknown rate", time_left ?: "unknown", line_is_open ? back : "\n");
}

static void print_progress(struct netctl *c, json_t *event)
{
	const char *what = field_string(event, "what") ?: "move";
	const char *step = field_string(event, "step");
	json_t *bytes = json_object_get(event, "bytes"), *of = json_object_get(event, "of");
	static char last[32]; /* suppresses repeated reports of the same step */
	char done[32], all[32];

	if (c->json || !strcmp(last, step ?: ""))
		return;
	erase_progress();
	if (json_object_get(event, "left_bytes")) {
		print_copying(event);
		return;
	}
	snprintf(last, sizeof(last), "%s", step ?: "");
	if (field_string(event, "notice"))
		fprintf(stderr, "  note: %s\n", field_text(event, "notice"));
	if (json_is_number(bytes)) {
		print_bytes(json_number_value(bytes), done, sizeof(done));
		print_bytes(json_number_value(of), all, sizeof(all));
		fprintf(stderr, "  %s: %s%s%s\n", step ?: what, done, json_is_number(of) ? " of " : "",
			json_is_number(of) ? all : "");
	} else if (step && field_string(event, "reason")) {
		fprintf(stderr, "  %s: %s\n", step_text(step), field_text(event, "reason"));
	} else {
		fprintf(stderr, "  %s\n", step ? step_text(step) : what);
	}
}

static void print_ms(json_t *o, const char *field, const char *label, const char **separator)
{
	json_t *v = json_object_get(o, field);

	if (!json_is_number(v))
		return;
	printf("%s%s %.*f ms", *separator, label, json_number_value(v) < 10 ? 1 : 0, json_number_value(v));
	*separator = ", ";
}

static void print_count(json_t *o, const char *field, const char *one, const char *many,
			const char **separator)
{
	json_t *v = json_object_get(o, field);
	long long n = json_integer_value(v);

	if (!json_is_integer(v))
		return;
	printf("%s%lld %s", *separator, n, n == 1 ? one : many);
	*separator = ", ";
}

/* Print which mechanism migrates the TCP connections. */
static void print_connections_by(json_t *o, const char *between)
{
	const char *by = field_string(o, "connections_by");

	if (by && strcmp(by, "criu") == 0 && field_int(o, "fast_sockets") > 0)
		by = "the fast path";
	if (by)
		printf("%s%s", between, strcmp(by, "criu") == 0 ? "CRIU" : by);
}

/* Print the number and size of the program files that the target node lacked. */
static void print_program(json_t *o, const char *between, const char *verb)
{
	json_t *program = json_object_get(o, "program");
	long long n = field_int(program, "files");
	char size[32];

	if (!n)
		return;
	print_bytes(field_number(program, "bytes"), size, sizeof(size));
	printf("%s%lld program %s (%s) %s to the target", between, n, n == 1 ? "file" : "files", size, verb);
}

/* If pre-copy could not shorten the freeze, print the reason. */
static void print_rounds_end(json_t *o)
{
	const char *end = field_text(o, "rounds_end");

	if (strcmp(end, "steady") == 0 || strcmp(end, "limit") == 0)
		printf(" (the application dirties memory as fast as it is copied)");
	else if (strcmp(end, "untracked") == 0)
		printf(" (changes to the memory could not be tracked)");
}

static void print_reason(json_t *r, const char *before)
{
	const char *path = field_text(r, "path");
	json_int_t pid = field_int(r, "pid");
	json_int_t fd = field_int(r, "fd");

	printf("%s", before);
	if (pid)
		printf("pid %lld%s", (long long)pid, fd >= 0 || *path ? " " : "");
	if (fd >= 0)
		printf("fd %lld%s", (long long)fd, *path ? " " : "");
	printf("%s%s%s; %s\n", path, *path || pid || fd >= 0 ? ": " : "", field_string(r, "reason") ?: "?",
	       field_text(r, "remedy"));
}

/* A peer can have many connections, and their notes differ only in the descriptor. */
static bool is_about_peer(json_t *note)
{
	return !strncmp(field_text(note, "reason"), "the connection with ", strlen("the connection with ")) &&
	       strstr(field_text(note, "reason"), "(pid ");
}

void print_notes(json_t *result)
{
	json_auto_t *peers = json_object();
	json_t *note;
	size_t i;

	json_array_foreach(json_object_get(result, "notes"), i, note)
	{
		if (!json_object_get(peers, field_text(note, "reason")))
			print_reason(note, "note: ");
		if (is_about_peer(note))
			json_object_set_new(peers, field_text(note, "reason"), json_true());
	}
}

static constexpr int PROCESSES_WORTH_A_LINE = 5;

/* An application without a family of processes gets no line. */
static void print_workers(json_t *result)
{
	json_t *workers = json_object_get(result, "workers"), *r;
	const json_int_t forked = field_int(workers, "forked"), criu = field_int(workers, "criu");
	const char *why = field_text(workers, "why");
	size_t i;

	if (!forked && !json_array_size(json_object_get(workers, "reasons")) &&
	    (!*why || criu < PROCESSES_WORTH_A_LINE))
		return;
	printf("processes: %lld forked from their parents, %lld by CRIU%s%s\n", (long long)forked,
	       (long long)criu, *why ? ", because " : "", why);
	json_array_foreach(json_object_get(workers, "reasons"), i, r)
	{
		printf("  pid %lld %s", (long long)field_int(r, "pid"), field_text(r, "reason"));
		printf(field_int(r, "processes") > 1 ? ", like %lld more\n" : "\n",
		       (long long)field_int(r, "processes") - 1);
	}
}

/* Name the network only where there is a choice. A fallback to the cluster network is reported in a note. */
static void print_network(json_t *o)
{
	if (!strcmp(field_text(o, "network"), "bulk"))
		printf(" by %s on the bulk network", field_string(o, "transport") ?: "?");
}

static void print_shadow_use(json_t *o)
{
	if (field_true(o, "uses_shadow"))
		printf(" using its shadow");
}

static void print_summary(json_t *o, const char *target)
{
	json_t *bytes = json_object_get(o, "bytes");
	const char *separator = ": ";
	char size[32];

	printf("%s migrated to %s", field_string(o, "app") ?: "the application",
	       field_string(o, "node") ?: target);
	print_shadow_use(o);
	print_ms(o, "frozen_ms", "freeze", &separator);
	print_ms(o, "total_ms", "total", &separator);
	print_count(o, "sockets", "socket", "sockets", &separator);
	print_connections_by(o, " by ");
	if (field_int(o, "precopied_sockets"))
		printf(" (%d pre-copied)", (int)field_int(o, "precopied_sockets"));
	if (json_is_number(bytes)) {
		print_bytes(json_number_value(bytes), size, sizeof(size));
		printf("%s%s", separator, size);
		print_network(o);
		separator = ", ";
	}
	print_count(o, "memory_lanes", "lane", "lanes", &separator);
	print_count(o, "rounds", "pre-copy iteration", "pre-copy iterations", &separator);
	print_rounds_end(o);
	if (field_int(o, "throttle_percent"))
		printf(", throttled to %d%%", (int)field_int(o, "throttle_percent"));
	print_count(o, "held_packets", "packet held", "packets held", &separator);
	if (field_int(o, "held_packets"))
		print_ms(o, "stall_ms", "for up to", &(const char *){" "});
	print_program(o, separator, "copied");
	printf("\n");
	print_workers(o);
	print_notes(o);
}

static void print_estimate(json_t *o)
{
	const char *part, *separator = " (";
	json_t *ms;

	if (!json_object_get(o, "estimated_ms"))
		return;
	printf("estimated freeze: %.0f ms", field_number(o, "estimated_ms"));
	json_object_foreach(json_object_get(o, "estimated_parts"), part, ms)
	{
		printf("%s%s %.0f", separator, part, json_number_value(ms));
		separator = ", ";
	}
	printf(")\n");
}

/*
 * Print the result of a dry run: one line per blocker or, if there is none, notes on what the migration
 * would change.
 */
static int print_refusals(json_t *o, const char *target)
{
	json_t *list = json_object_get(o, "refusals"), *r;
	const char *app = field_string(o, "app") ?: "the application";
	const char *why = field_text(o, "connections_why");
	size_t i, n = json_array_size(list);

	if (!n) {
		printf("%s can be migrated to %s", app, target);
		print_shadow_use(o);
		print_connections_by(o, "; any TCP connections will be migrated by ");
		printf("%s%s", *why ? ": " : "", why);
		print_program(o, "; ", "will be copied");
		printf("\n");
		print_workers(o);
		print_estimate(o);
		print_notes(o);
		return EXIT_OK;
	}
	json_array_foreach(list, i, r) print_reason(r, "");
	return print_error(EXIT_FAILED, "apply the remedies above, then try again",
			   "%s cannot be migrated to %s: %zu %s", app, target, n,
			   n == 1 ? "reason" : "reasons");
}

static int run_migrate(struct netctl *c)
{
	json_t *args = json_object(), *result = nullptr, *o;
	bool dry_run = netctl_option(c, "dry-run") != nullptr;
	const char *max_pause = netctl_option(c, "max-pause"), *bandwidth = netctl_option(c, "bandwidth");
	int r;

	if (!netctl_put_what(args, c->arg[0])) {
		json_decref(args);
		return EXIT_USAGE;
	}
	json_object_set_new(args, "node", json_string(c->arg[1]));
	if (max_pause)
		json_object_set_new(args, "max_pause_ms", json_integer(netctl_milliseconds(max_pause)));
	if (bandwidth)
		json_object_set_new(args, "bandwidth", json_integer(netctl_rate(bandwidth)));
	if (dry_run)
		json_object_set_new(args, "dry_run", json_true());
	else
		netctl_notice_on_interrupt(
			c, "netctl: the migration continues; follow it with `netctl moves` or abort it with "
			   "`netctl cancel`");
	r = service_data_migrate(c, args, print_progress, &result);
	erase_progress();
	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	if (netctl_json(c, result))
		r = json_array_size(json_object_get(o, "refusals")) ? EXIT_FAILED : EXIT_OK;
	else if (dry_run && json_is_false(json_object_get(o, "changed")))
		printf("%s already runs on %s, so nothing would be migrated\n", field_string(o, "app"),
		       c->arg[1]);
	else if (dry_run)
		r = print_refusals(o, field_string(o, "node") ?: c->arg[1]);
	else if (json_is_false(json_object_get(o, "changed")))
		printf("unchanged\n");
	else if (field_true(o, "data_only"))
		printf("the data of %s is now on %s\n", field_text(o, "app"),
		       field_string(o, "node") ?: c->arg[1]);
	else
		print_summary(o, c->arg[1]);
	json_decref(result);
	return r;
}

const struct netctl_command cmd_migrate = {
	.name = "migrate",
	.summary = "live-migrate a running application to another node, or to auto for the best one",
	.args = {{.value = "APP|[VIP]:PORT[/udp]|pid:[NODE/]PID", .kind = VALUE_WHAT},
		 {.value = "NODE", .kind = VALUE_NODE}},
	.options = {{"dry-run", nullptr, VALUE_NONE, nullptr,
		     "only estimate the freeze and list the blockers; exit with 1 if there are any"},
		    {"max-pause", "TIME", VALUE_FREEZE_TIME, nullptr,
		     "refuse if the estimated freeze is longer, for example 200ms"},
		    {"bandwidth", "RATE", VALUE_RATE, nullptr,
		     "limit what is sent before the freeze to RATE bytes per second, such as 50M (at least "
		     "100kB)"},
		    ACCEPT_OPTION},
	.run = run_migrate,
};

static int run_cancel(struct netctl *c)
{
	netctl_slow(c, "netctl: waiting for the current memory dump to finish ...");
	return netctl_change(c, "cancel", json_pack("{ss}", "app", c->arg[0]),
			     "migration cancelled; the application continues on", "node");
}

const struct netctl_command cmd_cancel = {
	.name = "cancel",
	.summary = "abort a migration in progress",
	.args = {{.value = "APP", .kind = VALUE_APP}},
	.run = run_cancel,
};
