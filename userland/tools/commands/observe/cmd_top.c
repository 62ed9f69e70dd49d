// SPDX-License-Identifier: GPL-2.0
/* netctl top: an interactive live view of the cluster. top_view.c computes the data. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/units.h"
#include "userland/tools/netctl.h"
#include "userland/tools/top/top_job.h"
#include "userland/tools/top/top_screen.h"
#include "userland/tools/top/top_view.h"
#include "userland/lib/util/text/guard.h"

static constexpr int INTERVAL_S = 2;
#define KEYS "q quit  Tab next table  Up/Down select  Enter details  m migrate  d drain  r resume"

enum top_table { TABLE_APPS, TABLE_NODES, TABLE_PORTS, TABLES };

static struct {
	enum top_table table; /* the table that is shown first and has the cursor */
	size_t row;
	json_t *chosen; /* selected row; a borrowed reference into `view` */
	json_t *view;
	bool json;
	bool is_unknown; /* netd did not list the nodes, so the other lists are not empty but missing */
} top;

/* ---- sampling the cluster ---- */

/* Returns NULL if netd does not answer or refuses the request. */
static json_t *query_netd(const char *cmd, json_t *args)
{
	json_t *answer = nullptr, *result;

	if (netdclient_call(cmd, args, nullptr, nullptr, &answer) < 0)
		answer = nullptr;
	json_decref(args);
	if (!top.json)
		guard_reply(answer);
	result = json_incref(json_object_get(answer, "result"));
	json_decref(answer);
	return result;
}

static struct top_sample take_sample(void)
{
	json_t *load = query_netd("load", nullptr); /* first, because it may take a while */
	json_t *app_load = query_netd("load", json_pack("{sb}", "apps", 1)); /* reuses those samples */
	struct top_sample l = {
		.load = load,
		.app_load = app_load,
		.status = query_netd("status", nullptr),
		.nodes = query_netd("nodes", nullptr),
		.apps = query_netd("apps", nullptr),
		.ps = query_netd("ps", nullptr),
		.ports = query_netd("stats", json_pack("{sb}", "ports", 1)),
		.port_states = query_netd("ports", json_pack("{sb}", "reserved", 1)),
		.moves = query_netd("moves", nullptr),
		.services = query_netd("services", nullptr),
	};

	l.at_ms = monotonic_ms();
	return l;
}

/* On the screen, services with a problem precede the applications, and the others follow them. */
static void set_view(const struct top_sample *before, const struct top_sample *now)
{
	json_t *apps, *row;
	size_t i, problems = 0;

	json_decref(top.view);
	top.view = top_view(before, now);
	top.is_unknown = !now->nodes;
	if (top.json)
		return;
	apps = json_object_get(top.view, "apps");
	json_array_foreach(json_object_get(top.view, "services"), i, row) json_array_insert(
		apps, field_string(row, "reason") ? problems++ : json_array_size(apps), row);
}

/* ---- rendering ---- */

static char *cursor(json_t *o)
{
	return must(strdup(o == top.chosen ? ">" : " "));
}

static char *percent(json_t *o)
{
	return must_format("%.1f%%", field_number(o, "cpu"));
}

static char *rate(json_t *o, const char *field, bool bytes)
{
	double n = field_number(o, field);
	char amount[32];

	if (bytes)
		print_bytes(n, amount, sizeof(amount));
	else
		snprintf(amount, sizeof(amount), "%.0f", n);
	return must_format("%s/s", amount);
}

static char *bytes_in(json_t *o)
{
	return rate(o, "bytes_in_s", true);
}

static char *bytes_out(json_t *o)
{
	return rate(o, "bytes_out_s", true);
}

static char *packets_in(json_t *o)
{
	return rate(o, "packets_in_s", false);
}

static char *packets_out(json_t *o)
{
	return rate(o, "packets_out_s", false);
}

static char *address(json_t *o)
{
	const char *vip = field_text(o, "vip");
	bool v6 = strchr(vip, ':');

	return must_format("%s%s%s:%d/%s", v6 ? "[" : "", vip, v6 ? "]" : "", (int)field_int(o, "port"),
			   field_text(o, "proto"));
}

static void put_nodes(FILE *f)
{
	static const struct table_column columns[] = {
		{"", nullptr, 0, cursor},
		{"NODE", "node", TABLE_BOLD, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"ROLE", "role", 0, nullptr},
		{"APPS", "apps", TABLE_RIGHT, nullptr},
		{"CPU", nullptr, TABLE_RIGHT, percent},
		{"MEMORY", "memory", TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"IN", nullptr, TABLE_RIGHT, bytes_in},
		{"OUT", nullptr, TABLE_RIGHT, bytes_out},
		{"LOAD%", "cpu_load", TABLE_RIGHT | TABLE_HIDE, nullptr},
		{"MEM%", "memory_load", TABLE_RIGHT | TABLE_HIDE, nullptr},
		{"WAIT%", "cpu_pressure", TABLE_RIGHT | TABLE_HIDE, nullptr},
	};

	table_print(f, json_object_get(top.view, "nodes"), columns, ARRAY_SIZE(columns));
}

static void put_apps(FILE *f)
{
	static const struct table_column columns[] = {
		{"", nullptr, 0, cursor},
		{"APP", "app", TABLE_BOLD, nullptr},
		{"NODE", "node", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"HEALTH", "health", TABLE_STATE | TABLE_HIDE, nullptr},
		{"CPU", nullptr, TABLE_RIGHT, percent},
		{"MEMORY", "memory", TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"PROCESSES", "processes", TABLE_RIGHT, nullptr},
		{"WAIT%", "cpu_pressure", TABLE_RIGHT | TABLE_HIDE, nullptr},
		{"REASON", "reason", TABLE_HIDE | TABLE_CUT, nullptr},
	};

	table_print(f, json_object_get(top.view, "apps"), columns, ARRAY_SIZE(columns));
}

static void put_ports(FILE *f)
{
	static const struct table_column columns[] = {
		{"", nullptr, 0, cursor},
		{"PORT", nullptr, TABLE_BOLD, address},
		{"NODE", "node", 0, nullptr},
		{"APP", "app", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"PACKETS IN", nullptr, TABLE_RIGHT, packets_in},
		{"OUT", nullptr, TABLE_RIGHT, packets_out},
		{"BYTES IN", nullptr, TABLE_RIGHT, bytes_in},
		{"OUT", nullptr, TABLE_RIGHT, bytes_out},
	};

	table_print(f, json_object_get(top.view, "ports"), columns, ARRAY_SIZE(columns));
}

static void put_moves(FILE *f)
{
	json_t *moves = json_object_get(top.view, "moves"), *m;
	size_t i;

	json_array_foreach(moves, i, m)
		fprintf(f, "%s%s%s is migrating from %s to %s: %s\n", print_on(PRINT_YELLOW),
			field_text(m, "app"), print_off(PRINT_YELLOW), field_text(m, "from"),
			field_text(m, "to"), field_text(m, "step"));
}

static const struct {
	const char *list;
	void (*put)(FILE *f);
} tables[TABLES] = {{"apps", put_apps}, {"nodes", put_nodes}, {"ports", put_ports}};

static char *frame(void)
{
	const char *condition = field_text(top.view, "condition");
	const char *problem = field_text(top.view, "problem");
	enum print_style style = print_state_style(condition);
	char *text = nullptr;
	size_t size;
	FILE *f = must(open_memstream(&text, &size));

	fprintf(f, "%s%s%s%s%s\n", print_on(style), *condition ? condition : "netd is not responding",
		print_off(style), *problem ? ": " : "", problem);
	put_moves(f);
	for (int i = 0; i < TABLES && !top.is_unknown; i++) {
		fputc('\n', f);
		tables[(top.table + i) % TABLES].put(f);
	}
	fclose(f);
	return text;
}

/* ---- key handling ---- */

static void update_selection(void)
{
	json_t *list = json_object_get(top.view, tables[top.table].list);
	size_t n = json_array_size(list);

	if (top.row >= n)
		top.row = n ? n - 1 : 0;
	top.chosen = json_array_get(list, top.row);
}

/* Prompt for input on the last line of the screen. Returns false if the user cancels. */
static bool read_line(const char *question, char *out, size_t size)
{
	_free_ char *text = frame();
	char below[256];
	size_t len = 0;
	int key;

	for (;;) {
		out[len] = '\0';
		snprintf(below, sizeof(below), "%s%s_", question, out);
		top_screen_draw(text ?: "", below);
		key = top_screen_key(-1);
		if (key == TOP_ENTER)
			return len > 0;
		if (key == TOP_ESCAPE || key == TOP_CLOSED)
			return false;
		if (key == TOP_RUBOUT && len)
			len--;
		else if (key > ' ' && key < 127 && len < size - 1)
			out[len++] = (char)key;
	}
}

static void move_app(void)
{
	const char *app = field_text(top.chosen, "app");
	char question[128], node[64];

	if (!*app)
		return;
	snprintf(question, sizeof(question), "migrate %s to node (Esc to cancel): ", app);
	if (read_line(question, node, sizeof(node)))
		top_job_start((const char *const[]){"migrate", app, node, nullptr});
}

static void drain_or_resume(const char *command)
{
	const char *node = field_text(top.chosen, "node");
	char question[128], answer[8];

	if (!*node)
		return;
	snprintf(question, sizeof(question), "%s %s? (y/n) ", command, node);
	if (read_line(question, answer, sizeof(answer)) && (*answer == 'y' || *answer == 'Y'))
		top_job_start((const char *const[]){command, node, nullptr});
}

static void show_details(void)
{
	const char *app = field_text(top.chosen, "app"), *node = field_text(top.chosen, "node");
	const char *const of_app[] = {"ps", app, nullptr}, *const log[] = {"logs", app, "--lines", "20",
									   nullptr};
	const char *const of_node[] = {"ports", "--node", node, nullptr};
	const char *service = field_string(top.chosen, "service");
	const char *const of_service[] = {"service", "show", service, nullptr};
	_free_ char *first = top_job_output(service ? of_service
					    : *app  ? of_app
						    : of_node),
		    *second = *app ? top_job_output(log) : nullptr;
	_free_ char *text = must_format("%s\n%s", first, second ?: "");

	top_screen_draw(text, "press any key to return");
	top_screen_key(-1);
}

/* Returns false to quit. */
static bool on_key(int key)
{
	switch (key) {
	case 'q':
	case TOP_CLOSED:
		return false;
	case TOP_TAB:
		top.table = (top.table + 1) % TABLES;
		top.row = 0;
		break;
	case TOP_UP:
	case 'k':
		top.row -= top.row > 0;
		break;
	case TOP_DOWN:
	case 'j':
		top.row++;
		break;
	case TOP_ENTER:
		show_details();
		break;
	case 'm':
		move_app();
		break;
	case 'd':
		drain_or_resume("drain");
		break;
	case 'r':
		drain_or_resume("resume");
		break;
	}
	return true;
}

/* ---- command ---- */

static void draw(void)
{
	_free_ char *text = nullptr;
	const char *says = top_job_last_line();

	update_selection();
	text = frame();
	top_screen_draw(text ?: "", *says ? says : KEYS);
}

static void refresh_view(struct top_sample *before)
{
	struct top_sample now = take_sample();

	set_view(before, &now);
	top_sample_free(before);
	*before = now;
}

static void run_screen(struct top_sample *before, int interval_ms)
{
	int64_t next = monotonic_ms() + interval_ms;
	bool goes_on = true;

	while (goes_on) {
		int64_t left = next - monotonic_ms();

		draw();
		goes_on = on_key(top_screen_key(left > 0 ? (int)left : 0));
		if (monotonic_ms() < next)
			continue;
		refresh_view(before);
		next = monotonic_ms() + interval_ms;
	}
	top_screen_close();
}

static int run_top(struct netctl *c)
{
	const char *interval = netctl_option(c, "interval");
	int interval_ms = (int)MIN(interval ? units_ms(interval, 1000) : INTERVAL_S * 1000, INT_MAX);
	json_auto_t *status = nullptr, *nodes = nullptr;
	json_t *list;
	struct top_sample before;
	int r = netctl_request(c, "status", nullptr, nullptr, &status);

	if (json_is_false(json_object_get(json_array_get(status, 0), "loaded")))
		r = netctl_request(c, "nodes", nullptr, nullptr, &nodes); /* fails like every other list */
	if (r != EXIT_OK)
		return r;
	top.json = c->json;
	before = take_sample();
	if (!c->json && top_screen_open()) {
		set_view(&before, &before);
		run_screen(&before, interval_ms < 1000 ? 1000 : interval_ms);
	} else {
		_free_ char *text = nullptr;

		nanosleep(&(struct timespec){interval_ms / 1000, interval_ms % 1000 * 1000000L}, nullptr);
		refresh_view(&before);
		list = json_pack("[O]", top.view);
		if (!netctl_json(c, list))
			fputs((text = frame()) ?: "", stdout);
		json_decref(list);
	}
	top_sample_free(&before);
	json_decref(top.view);
	return EXIT_OK;
}

const struct netctl_command cmd_top = {
	.name = "top",
	.summary = "show a live view of applications, nodes, port traffic and migrations",
	.options = {{"interval", "TIME", VALUE_PERIOD, nullptr, "refresh interval (default: 2s)"}},
	.run = run_top,
};
