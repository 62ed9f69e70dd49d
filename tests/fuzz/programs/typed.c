// SPDX-License-Identifier: GPL-2.0
/* Text that users write: sizes, durations, times, files of --env-file and netctl -f, and the arguments of ssi-rsh. */
#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/since.h"
#include "userland/lib/util/text/units.h"
#include "userland/run/system/env_file.h"
#include "userland/tools/exec/ssh_args.h"
#include "userland/tools/cli/apply_rename.h"
#include "userland/lib/util/text/quote.h"
#include "userland/tools/cli/words.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_units(const char *text)
{
	int64_t ms = units_ms(text, 0);
	uint64_t since = 0;
	const int err = parse_since(text, 1000000, &since);

	assert(units_bytes(text) >= -1 && ms >= -1);
	assert(ms < 0 || units_ms(text, 1000) == ms);
	assert(ms < 0 || (!err && since == (ms < 1000000 ? 1000000 - (uint64_t)ms : 0)));
}

static void try_env_file(const char *data, size_t size)
{
	_fclose_ FILE *file = fmemopen((char *)data, size, "r");
	json_t *list = json_array();

	env_file_parse("file", file, list);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *variable = json_string_value(json_array_get(list, i));

		assert(strchr(variable, '=') > variable);
	}
	json_decref(list);
}

static void try_arguments(char *text)
{
	char *argv[16] = {"ssi-rsh"};
	struct ssh_args a;
	int argc = 1;

	while (text && argc < 15)
		argv[argc++] = strsep(&text, "\n");
	if (ssh_args_parse(&a, argc, argv))
		assert(a.words > argv && a.words <= argv + argc);
	else
		assert(*a.error && a.remedy);
}

/* Any text survives being quoted as a word of a command file, and is itself a harmless file. */
static void try_command_file(const char *text)
{
	_free_ char *quoted = words_quote(text), *copy = strdup(text);
	const char *words[WORDS_MAX], *why;
	json_auto_t *names = apply_parse_renames(text) ?: apply_parse_renames("a=bc"), *kept = json_array();
	char *rest = quoted, *line;

	words_unify_endings(quoted);
	words_unify_endings(copy);
	line = words_next_line(&rest);
	assert(!rest && words_split(line, words, &why) == 1 && !strcmp(words[0], text));
	for (rest = copy; (line = words_next_line(&rest));)
		apply_rename_nodes(names, words, words_split(line, words, &why), kept);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	_free_ char *text = strndup((const char *)data, size);

	log_init("typed", LOG_CRIT);
	try_units(text);
	try_env_file((const char *)data, size);
	try_command_file(text);
	try_arguments(text);
	return 0;
}
