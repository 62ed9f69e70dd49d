// SPDX-License-Identifier: GPL-2.0
/* Unit files, the rules of their sandboxes, the command lines of units, and the values of the options that they become. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/unit_file.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/unit/syntax.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_setting(void *size, const char *section, const char *key, const char *value)
{
	assert(*key && !strchr(key, '=') && !strchr(value, '\n') &&
	       strlen(section) + strlen(value) < *(size_t *)size);
}

static void try_assignments(char *text, size_t size)
{
	_fclose_ FILE *file = fmemopen(text, size + 1, "r");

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

/* A value is either stored or refused. */
static void try_settings(const char *text)
{
	json_auto_t *settings = json_object();
	const char *name;
	bool has_value;

	for (size_t i = 0; (name = setting_name(i, &has_value)); i++) {
		const char *valid = setting_parse(settings, name, text);

		assert(!valid != !json_object_get(settings, name));
	}
	settings_conflict(settings, true);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_free_ char *text = strndup((const char *)data, size);

	try_assignments(text, strlen(text));
	try_sandbox_rules(text);
	try_quoting(text);
	try_settings(text);
	return 0;
}
