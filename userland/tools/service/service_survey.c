// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_survey.h"

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/table.h"
#include "userland/tools/service/service_written.h"

#define DIFFERENCES_SHOWN 10
#define STATUS_MS	  5000 /* `netctl status` begins no further comparison after this time */

static json_t *described(json_t *answer, const char *field)
{
	return json_object_get(json_object_get(answer, "description"), field);
}

/* ---- users, programs and configuration ---- */

struct differences {
	FILE *text;
	int count;
};

static void add_difference(struct differences *d, const char *node, const char *what, const char *there,
			   const char *here)
{
	if (d->count++ >= DIFFERENCES_SHOWN)
		return;
	fprintf(d->text, "%s%s: %s ", d->count > 1 ? "; " : "", node, what);
	if (!there || !here)
		fputs(there ? "exists only there" : "is missing", d->text);
	else if (!strncmp(here, "SHA-", strlen("SHA-")))
		fputs("differs", d->text);
	else
		fprintf(d->text, "has %s instead of %s", there, here);
}

static void compare(struct differences *d, json_t *local, const char *node, json_t *description)
{
	json_t *ours = json_object_get(json_object_get(local, "description"), "facts");
	json_t *theirs = json_object_get(description, "facts"), *value;
	const char *what;

	if (!theirs) {
		fprintf(d->text, "%s%s: %s", d->count++ ? "; " : "", node, field_text(description, "error"));
		return;
	}
	json_object_foreach(ours, what, value)
	{
		if (!json_equal(value, json_object_get(theirs, what)))
			add_difference(d, node, what, field_string(theirs, what), json_string_value(value));
	}
	json_object_foreach(theirs, what, value)
	{
		if (!json_object_get(ours, what))
			add_difference(d, node, what, json_string_value(value), nullptr);
	}
}

bool service_allows_node(const char *node, const char *nodes)
{
	size_t len = strlen(node);

	for (const char *at = nodes; at; at = strchr(at, ',') ? strchr(at, ',') + 1 : nullptr)
		if (!strncmp(at, node, len) && (!at[len] || at[len] == ','))
			return true;
	return !*nodes;
}

char *service_survey_differences(json_t *local, json_t *answers, const char *nodes)
{
	struct differences d = {0};
	char *text = nullptr;
	json_t *answer;
	size_t i, size;

	d.text = must(open_memstream(&text, &size));
	json_array_foreach(answers, i, answer)
	{
		if (service_allows_node(field_text(answer, "node"), nodes))
			compare(&d, local, field_text(answer, "node"),
				json_object_get(answer, "description"));
	}
	if (d.count > DIFFERENCES_SHOWN)
		fprintf(d.text, "; and %d more", d.count - DIFFERENCES_SHOWN);
	fclose(d.text);
	return text;
}

/* ---- writable directories ---- */

static json_t *covered_dirs(json_t *definition)
{
	json_t *dirs = json_pack("[s*]", strchr(option_value(definition, "volume") ?: "", '/'));

	json_array_extend(dirs, json_object_get(definition, "data"));
	return dirs;
}

json_t *service_survey_request(json_t *local, json_t *definition)
{
	const bool is_declared = option_value(definition, "no-data") || option_value(definition, "share");

	return json_pack("{ss sb sO* sO* so}", "unit",
			 field_text(json_object_get(definition, "unit"), "name"), "all", true, "paths",
			 described(local, "paths"), "writable",
			 is_declared ? nullptr : described(local, "writable"), "covered",
			 covered_dirs(definition));
}

static bool dir_differs(const char *dir, json_t *local, json_t *answers, const char *nodes)
{
	json_t *first = nullptr, *answer;
	size_t i;

	json_array_foreach(answers, i, answer)
	{
		json_t *sum = json_object_get(described(answer, "contents"), dir);

		if (!sum || (!fields_match(answer, local, "node") &&
			     !service_allows_node(field_text(answer, "node"), nodes)))
			continue;
		first = first ?: sum;
		if (!json_equal(first, sum))
			return true;
	}
	return false;
}

json_t *service_survey_undeclared(json_t *local, json_t *answers, const char *nodes)
{
	json_t *dirs = json_array(), *unused;
	const char *dir;

	json_object_foreach(described(local, "writable"), dir, unused)
	{
		if (dir_differs(dir, local, answers, nodes))
			json_array_append_new(dirs, json_string(dir));
	}
	return dirs;
}

/* ---- stored services ---- */

/* Steals `args`. Returns NULL after an error, which is not printed. */
static json_t *ask(const char *cmd, json_t *args)
{
	json_auto_t *answer = nullptr, *owned = args;

	netdclient_call(cmd, args, nullptr, nullptr, &answer);
	return json_incref(json_object_get(answer, "result"));
}

/* A restart may give the server other arguments, so the time of its start distinguishes the requests. */
static json_t *ask_service_node(json_t *row, bool is_cached)
{
	json_t *definition = json_object_get(row, "definition");
	json_t *node = json_array_get(json_object_get(row, "nodes"), 0) ?: json_object_get(row, "data_node");
	json_t *since = json_object_get(json_array_get(json_object_get(row, "instances"), 0), "since");
	json_auto_t *result =
		ask("unit-describe",
		    json_pack("{ss ss sO* sb sb sO* sO so}", "unit",
			      field_text(json_object_get(definition, "unit"), "name"), "service",
			      field_text(row, "service"), "node", node, "surveys", true, "cached", is_cached,
			      "since", since, "definition", definition, "given", covered_dirs(definition)));

	return json_incref(json_array_get(result, 0));
}

/* Steals `problem`. */
static void report(json_t *list, json_t *row, json_t *problem, const char *remedy)
{
	json_array_append_new(list, json_pack("{ss so ss}", "service", field_text(row, "service"), "problem",
					      problem, "remedy", remedy));
}

/* Removes the nodes without an answer, which are not known to differ. Any node can start a unit that is not blocked. */
static void report_nodes(json_t *list, json_t *row, json_t *answers, const char *nodes)
{
	for (size_t i = json_array_size(answers); i--;) {
		const char *node = field_text(json_array_get(answers, i), "node");
		json_t *description = json_object_get(json_array_get(answers, i), "description");

		if (field_true(description, "unblocked"))
			report(list, row,
			       json_sprintf("%s has not blocked the unit, so systemd can start a second "
					    "server there",
					    node),
			       "if this persists, `journalctl -u netd` on that node shows the cause");
		if (!field_true(description, "transient"))
			continue;
		if (service_allows_node(node, nodes))
			report(list, row,
			       json_sprintf("%s was not compared: %s", node,
					    field_text(description, "error")),
			       field_text(description, "remedy"));
		json_array_remove(answers, i);
	}
}

static void report_protections(json_t *list, json_t *row, json_t *current)
{
	json_t *stored = json_object_get(json_object_get(row, "definition"), "unit");
	const char *new = unit_newly_refused(current, stored),
		   *key = new ?: json_string_value(json_array_get(json_object_get(current, "refused"), 0));

	if (key)
		report(list, row,
		       json_sprintf(UNIT_REFUSED_TEXT "%s", key, new ? ", so the next start fails" : ""),
		       "change the unit, or accept the loss with `netctl service set` and " UNIT_OMIT);
}

static void survey(json_t *row, json_t *list, bool is_cached)
{
	json_t *definition = json_object_get(row, "definition"), *request;
	const char *nodes = option_value(definition, "nodes") ?: "";
	json_auto_t *local = ask_service_node(row, is_cached), *answers = nullptr;
	json_t *current = described(local, "current"), *description = json_object_get(local, "description");
	_free_ char *text = nullptr;

	if (field_string(description, "error"))
		report(list, row,
		       json_sprintf("%s: %s", field_text(local, "node"), field_text(description, "error")),
		       field_text(description, "remedy"));
	if (!described(local, "facts"))
		return;
	request = service_survey_request(local, definition);
	json_object_set(request, "surveys", json_true());
	json_object_set(request, "cached", json_boolean(is_cached));
	answers = ask("unit-describe", request);
	report_nodes(list, row, answers, nodes);
	text = service_survey_differences(local, answers, nodes);
	if (*text)
		report(list, row, json_sprintf("not all nodes match %s: %s", field_text(local, "node"), text),
		       "make the nodes equal before a failover, for example with `netctl push`");
	report_protections(list, row, current);
	if (current && !service_has_same_order(current, json_object_get(definition, "unit")))
		report(list, row, json_string("the unit's dependencies have changed"),
		       "repeat `netctl service add` to apply them");
	json_object_set(row, "current_unit", current);
}

static bool can_survey(json_t *row)
{
	return json_object_get(json_object_get(row, "definition"), "unit") && !field_true(row, "stale") &&
	       !geteuid();
}

void service_survey(json_t *row)
{
	if (can_survey(row) && json_object_set_new(row, "unit_differences", json_array()) == 0)
		survey(row, json_object_get(row, "unit_differences"), false);
}

json_t *service_survey_all(void)
{
	json_auto_t *rows = ask("services", json_pack("{sb}", "given", true));
	const int64_t end_ms = monotonic_ms() + STATUS_MS;
	json_t *list = json_array(), *row;
	size_t i;

	json_array_foreach(rows, i, row)
	{
		if (!can_survey(row))
			continue;
		if (monotonic_ms() < end_ms)
			survey(row, list, true);
		else
			report(list, row, json_string("the nodes were not compared in time"),
			       "see `netctl service show`");
	}
	return list;
}

void service_print_differences(const char *prefix, json_t *differences)
{
	json_t *item;
	size_t i;

	json_array_foreach(differences, i, item)
	{
		const char *problem = field_text(item, "problem");

		printf("%sservice %s: %s; %s\n", prefix, field_text(item, "service"), problem,
		       field_text(item, "remedy"));
	}
}
