// SPDX-License-Identifier: GPL-2.0
/* Unit files, the rules of their sandboxes, the command lines of units, and the values of the options that they become. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/options/option_table.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/unit_file.h"
#include "userland/run/unit/syntax.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_setting(void *size, const char *section, const char *key, const char *value)
{
	assert(*key && !strchr(key, '=') && !strchr(value, '\n') &&
	       strlen(section) + strlen(value) < *(size_t *)size);
}

static void try_assignments(char *text, size_t size)
{
	_fclose_ FILE *file = fmemopen(text, size, "r");

	size *= 2; /* UTF-16 can grow when it is decoded */
	unit_file_read(file, check_setting, &size);
}

static void try_sandbox_rules(const char *text)
{
	sandbox_select(text);
	for (size_t i = 0; i < app_sandbox.n; i++)
		assert(*app_sandbox.rules[i].path == '/' && sandbox_nearest_rule(app_sandbox.rules[i].path));
}

/* A shell that removes the quotes gets the word back, and sees no special character outside them. */
static void try_quoting(const char *text)
{
	json_auto_t *words = json_pack("[s]", text);
	_free_ char *literal = syntax_shell_command(words, false),
		    *expanded = syntax_shell_command(words, true);
	bool quoted = false;

	for (const char *at = literal; *at; at++) {
		if (*at == '\'')
			quoted = !quoted;
		else if (!quoted && *at == '\\')
			assert(*++at == *text++);
		else
			assert(*at == *text++ && (quoted || !strchr(" \t\n\"$`;&|<>()*?[#~", *at)));
	}
	assert(!quoted && (!words || !*text) && expanded);
}

/* A refusal names the valid values, and a number that a restart passes on is parsed again as the same. */
static void try_options(const char *text)
{
	each_run_option(option) {
		json_auto_t *value = option_parse_value(option, text);

		assert(value || option->valid);
		if (option->target == TO_FIELD && option->max && json_is_integer(value)) {
			json_auto_t *word = option_format_number(option, (int)json_integer_value(value));
			json_auto_t *again = option_parse_value(option, json_string_value(word));

			assert(json_equal(value, again));
		}
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_free_ char *text = strndup((const char *)data, size);

	try_assignments(text, strlen(text));
	try_sandbox_rules(text);
	try_quoting(text);
	try_options(text);
	return 0;
}
