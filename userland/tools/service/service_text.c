// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service/service_text.h"

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/text/quote.h"

static void add_pair(json_t *words, const char *option, json_t *value)
{
	json_array_append_new(words, json_string(option));
	json_array_append_new(words, value);
}

static void add_duration(json_t *words, const char *option, json_t *value)
{
	const json_int_t ms = json_integer_value(value);

	if (value)
		add_pair(words, option,
			 ms % 1000 ? json_sprintf("%lldms", ms) : json_sprintf("%llds", ms / 1000));
}

/* Appends the options that netctl itself interprets, except for the environment. */
static void add_own_options(json_t *words, json_t *definition)
{
	json_t *unit = json_object_get(definition, "unit"), *after = json_object_get(definition, "after");

	if (unit)
		add_pair(words, "--unit", json_string(field_text(unit, "name")));
	if (field_int(definition, "instances") > 1)
		add_pair(words, "--instances", json_sprintf("%d", (int)field_int(definition, "instances")));
	if (field_string(definition, "node"))
		add_pair(words, "--node", json_string(field_text(definition, "node")));
	for (size_t i = 0; i < json_array_size(after); i++)
		add_pair(words, "--after", json_incref(json_array_get(after, i)));
	add_duration(words, "--min-healthy", json_object_get(definition, "min_healthy_ms"));
	add_duration(words, "--drain-timeout", json_object_get(definition, "drain_timeout_ms"));
}

json_t *service_words(json_t *row)
{
	json_t *definition = json_object_get(row, "definition"),
	       *command = json_object_get(definition, "command");
	json_t *words = json_pack("[s s s]", "service", "add", field_text(row, "service")), *value;
	const char *name;

	if (!field_int(row, "wanted"))
		json_array_append_new(words, json_string("--stopped"));
	add_own_options(words, definition);
	json_array_extend(words, json_object_get(definition, "options"));
	json_object_foreach(json_object_get(row, "resolved"), name, value)
		add_pair(words, "--resolved", json_sprintf("%s=%s", name, json_string_value(value) ?: ""));
	json_object_foreach(json_object_get(definition, "env"), name, value)
	{
		if (json_is_string(value))
			add_pair(words, "--env", json_sprintf("%s=%s", name, json_string_value(value)));
		else
			add_pair(words, "--keep-env", json_string(name));
	}
	if (json_array_size(command)) {
		json_array_append_new(words, json_string("--"));
		json_array_extend(words, command);
	}
	return words;
}

/* ---- lines ---- */

/* Continues the last line with the word, or starts a new one. */
static void add_word(json_t *lines, const char *indent, const char *word, bool first)
{
	_free_ char *quoted = must(words_quote(word));
	size_t last = json_array_size(lines) - 1;

	if (first)
		json_array_append_new(lines, json_sprintf("%s%s", indent, quoted));
	else
		json_array_set_new(lines, last,
				   json_sprintf("%s %s", json_string_value(json_array_get(lines, last)),
						quoted));
}

static void add_option_lines(json_t *lines, const char *indent, json_t *layer)
{
	json_t *words = json_object_get(layer, "options");

	each_option_use(use, layer)
		for (size_t i = use.at; i < use.at + (size_t)use.n_words; i++)
			add_word(lines, indent, json_string_value(json_array_get(words, i)) ?: "",
				 i == use.at);
}

static void add_layer(json_t *lines, const char *indent, json_t *layer, bool values)
{
	json_t *command = json_object_get(layer, "command"), *value;
	const char *name;

	add_option_lines(lines, indent, layer);
	json_object_foreach(json_object_get(layer, "env"), name, value)
	{
		json_t *shown = values && json_is_string(value)
					? json_sprintf("%s=%s", name, json_string_value(value))
					: json_string(name);

		add_word(lines, indent, "--env", true);
		add_word(lines, indent, json_string_value(shown) ?: "", false);
		json_decref(shown);
	}
	if (json_array_size(command))
		add_word(lines, indent, "--", true);
	for (size_t i = 0; i < json_array_size(command); i++)
		add_word(lines, indent, json_string_value(json_array_get(command, i)) ?: "", false);
}

char *service_settings_text(json_t *keys)
{
	char *text = nullptr;
	size_t size;
	FILE *out = must(open_memstream(&text, &size));

	for (size_t i = 0; i < json_array_size(keys); i++)
		fprintf(out, " %s=", json_string_value(json_array_get(keys, i)) ?: "");
	fclose(out);
	return text;
}

static void add_unit_lists(json_t *lines, json_t *unit)
{
	_free_ char *sandbox = service_settings_text(json_object_get(unit, "sandbox")),
		    *filters = service_settings_text(json_object_get(unit, "filters")),
		    *omitted = service_settings_text(json_object_get(unit, "omitted"));
	static const char *const orders[] = {"after", "before", "requires"};

	if (field_true(unit, "probe"))
		json_array_append_new(lines, json_string("from the unit: the environment at each start"));
	if (*sandbox)
		json_array_append_new(lines, json_sprintf("from the unit: the sandbox%s", sandbox));
	if (*filters)
		json_array_append_new(lines, json_sprintf("from the unit: the filters%s", filters));
	for (size_t k = 0; k < ARRAY_SIZE(orders); k++)
		for (size_t i = 0; i < json_array_size(json_object_get(unit, orders[k])); i++)
			json_array_append_new(lines,
					      json_sprintf("from the unit: %s %s", orders[k],
							   json_string_value(json_array_get(
								   json_object_get(unit, orders[k]), i))
								   ?: ""));
	if (*omitted)
		json_array_append_new(lines, json_sprintf("not applied:%s", omitted));
}

static json_t *lines_of(json_t *definition, bool values)
{
	json_t *lines = json_array(), *own = json_pack("{s[]}", "options");

	add_own_options(json_object_get(own, "options"), definition);
	add_option_lines(lines, "", own);
	json_decref(own);
	add_layer(lines, "", definition, values);
	add_layer(lines, "from the unit: ", json_object_get(definition, "unit"), values);
	add_unit_lists(lines, json_object_get(definition, "unit"));
	return lines;
}

json_t *service_lines(json_t *definition)
{
	return lines_of(definition, true);
}

/* Appends the lines of `a` that `b` lacks. Values are compared, but not shown. */
static void add_missing(json_t *difference, char sign, json_t *a, json_t *b)
{
	json_t *shown = lines_of(a, false), *full = lines_of(a, true), *line;
	json_t *other = json_pack("{so}", "lines", lines_of(b, true));
	size_t i;

	json_array_foreach(full, i, line)
	{
		if (!field_contains(other, "lines", json_string_value(line)))
			json_array_append_new(difference,
					      json_sprintf("%c %s", sign,
							   json_string_value(json_array_get(shown, i))));
	}
	json_decref(shown);
	json_decref(full);
	json_decref(other);
}

json_t *service_difference(json_t *from, json_t *to)
{
	json_t *difference = json_array();

	add_missing(difference, '-', from, to);
	add_missing(difference, '+', to, from);
	if (!json_array_size(difference) && json_object_get(to, "options") &&
	    !json_equal(json_object_get(from, "options"), json_object_get(to, "options")))
		json_array_append_new(difference, json_string("~ the order of the options"));
	return difference;
}

/* ---- printing ---- */

void service_warn_of_kills(json_t *result)
{
	json_t *text;
	size_t i;

	json_array_foreach(json_object_get(result, "killed"), i, text)
		fprintf(stderr, "netctl: warning: %s; it may have lost data, so raise its --stop-timeout\n",
			json_string_value(text) ?: "");
}

void service_print_indented(const char *text)
{
	_free_ char *copy = must(strdup(text));

	for (char *rest = copy; rest && *rest;)
		printf("  %s\n", strsep(&rest, "\n"));
}

void service_print_lines(json_t *lines)
{
	for (size_t i = 0; i < json_array_size(lines); i++)
		service_print_indented(json_string_value(json_array_get(lines, i)));
}

void service_print_restart(json_t *check)
{
	json_t *restart = json_object_get(check, "restart");

	if (restart)
		service_print_indented(json_is_true(restart) ? "This change needs a restart."
							     : "This change needs no restart.");
}

void service_copy_forecast(json_t *row, json_t *check)
{
	json_object_set(row, "restart", json_object_get(check, "restart"));
}
