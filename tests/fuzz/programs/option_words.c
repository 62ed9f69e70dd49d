// SPDX-License-Identifier: GPL-2.0
/*
 * Stored words must keep the meaning that they had for getopt_long() in release 0.5. Compare the converted words with
 * it, for lines of words and for every prefix of an option's name.
 */
#include <assert.h>
#include <getopt.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/proto/options/option_words.h"

#define WORDS_MAX 16

/* getopt_long() accepts an abbreviation that fits several options of one group, and takes the first. */
enum { SETTING = 1000, RULE, IMAGE };

/* This table describes a release, so it never changes. The second column is has_arg. */
/* clang-format off */
static const struct option released[] = {
	{"name", 1, NULL, 257}, {"user", 1, NULL, 258}, {"data", 1, NULL, 259},
	{"home", 1, NULL, 260}, {"hostname", 1, NULL, 261}, {"detach", 0, NULL, 262},
	{"standby", 0, NULL, 263}, {"ipc", 1, NULL, 264}, {"source", 1, NULL, 265},
	{"calls", 1, NULL, 266}, {"affinity", 1, NULL, 267}, {"share", 0, NULL, 268},
	{"weight", 1, NULL, 269}, {"local-tcp", 1, NULL, 270}, {"health", 1, NULL, 271},
	{"health-interval", 1, NULL, 272}, {"health-timeout", 1, NULL, 273}, {"health-failures", 1, NULL, 274},
	{"help", 0, NULL, 275}, {"version", 0, NULL, 276}, {"keeper", 0, NULL, 277},
	{"queued", 0, NULL, 278}, {"again", 2, NULL, 279}, {"again-with", 1, NULL, 280},
	{"node", 1, NULL, 281}, {"nodes", 1, NULL, RULE}, {"apart", 1, NULL, RULE},
	{"move", 1, NULL, RULE}, {"checkpoint", 1, NULL, RULE}, {"job", 0, NULL, RULE},
	{"cpus", 1, NULL, RULE}, {"memory", 1, NULL, RULE}, {"image", 1, NULL, IMAGE},
	{"mount", 1, NULL, IMAGE}, {"env", 1, NULL, IMAGE}, {"env-file", 1, NULL, IMAGE},
	{"entrypoint", 1, NULL, IMAGE}, {"workdir", 1, NULL, IMAGE}, {"pull", 1, NULL, IMAGE},
	{"init", 0, NULL, IMAGE}, {"health-from-image", 0, NULL, IMAGE}, {"listen", 1, NULL, SETTING},
	{"memory-max", 1, NULL, SETTING}, {"memory-high", 1, NULL, SETTING}, {"swap-max", 1, NULL, SETTING},
	{"cpu-max", 1, NULL, SETTING}, {"cpu-weight", 1, NULL, SETTING}, {"tasks-max", 1, NULL, SETTING},
	{"groups", 1, NULL, SETTING}, {"capabilities", 1, NULL, SETTING}, {"no-new-privileges", 0, NULL, SETTING},
	{"ulimit", 1, NULL, SETTING}, {"umask", 1, NULL, SETTING}, {"nice", 1, NULL, SETTING},
	{"oom-score-adj", 1, NULL, SETTING}, {"directory", 1, NULL, SETTING}, {"runtime-directory", 1, NULL, SETTING},
	{"exclusive", 1, NULL, SETTING}, {"volume", 1, NULL, SETTING}, {"type", 1, NULL, SETTING},
	{"pid-file", 1, NULL, SETTING}, {"pre", 1, NULL, SETTING}, {"post", 1, NULL, SETTING},
	{"reload", 1, NULL, SETTING}, {"stop", 1, NULL, SETTING}, {"post-stop", 1, NULL, SETTING},
	{"kill-mode", 1, NULL, SETTING}, {"reload-signal", 1, NULL, SETTING}, {"stop-signal", 1, NULL, SETTING},
	{"start-timeout", 1, NULL, SETTING}, {"stop-timeout", 1, NULL, SETTING}, {"shadow", 1, NULL, SETTING},
	{"shadow-max-age", 1, NULL, SETTING}, {"replaces", 1, NULL, SETTING},
	{0},
};
/* clang-format on */

/* Returns the result of getopt_long() for the first option of `argv`. */
static int read_as_released(int argc, char **argv, int *index)
{
	struct option options[sizeof(released) / sizeof(*released)];

	memcpy(options, released, sizeof(options));
	for (struct option *o = options; strcspn(argv[1], "=") <= strlen("--sha") && o->name; o++)
		if (!strcmp(o->name, "listen") || !strncmp(o->name, "shadow", strlen("shadow")))
			o->name = "\n"; /* no word has this character */
	optind = 0;
	opterr = 0;
	return getopt_long(argc, argv, "+:", options, index);
}

static bool is_released(const char *name)
{
	for (const struct option *o = released; o->name; o++)
		if (!strcmp(o->name, name))
			return true;
	return false;
}

/* No release has stored the other options in a definition. */
static bool can_be_stored(const char *name)
{
	return option_find(name) && option_find(name)->scope != FOR_SSI_RUN;
}

static void compare(char *word, char *next)
{
	char *argv[] = {"ssi-run", word, next, NULL};
	json_auto_t *definition = json_pack("{s[s s*]}", "options", word, next);
	int index;
	const int c = read_as_released(next ? 3 : 2, argv, &index);
	struct option_use use;

	if (!definition ||
	    (next && !json_array_get(json_object_get(definition, "options"), 1))) /* not UTF-8 */
		return;
	definition_convert(definition);
	use = option_read_stored(definition, 0);
	if (c == -1) {
		assert(use.kind == (optind == 2 ? WORD_DASHES : WORD_ARGUMENT));
	} else if (c == '?') {
		assert(use.kind == WORD_UNKNOWN ||
		       (!is_released(use.name) && strcspn(word + 2, "=") == strlen(use.name)));
	} else if (c != ':' && can_be_stored(released[index].name)) {
		assert(use.kind == WORD_OPTION && !strcmp(use.name, released[index].name));
		assert(!strcmp(use.value ?: "", optarg ?: "") && use.n_words == optind - 1);
	}
}

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	char word[80];

	for (const struct option *o = released; o->name; o++) {
		for (int len = 0; len <= (int)strlen(o->name); len++) {
			snprintf(word, sizeof(word), "--%.*s", len, o->name);
			compare(word, NULL);
			compare(word, "--");
			snprintf(word, sizeof(word), "--%.*s=", len, o->name);
			compare(word, "x");
		}
	}
	return 0;
}

/* Stored words may be anything, and the readers visit each of them once. */
static void read_stored(json_t *definition)
{
	size_t n = 0;

	definition_convert(definition);
	each_option_use(use, definition)
		n += (size_t)use.n_words;
	assert(n == json_array_size(json_object_get(definition, "options")));
	assert(fixed_options_match(definition, definition) && options_mean_the_same(definition, definition));
	option_remove(definition, "health");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size), *rest = text, *words[WORDS_MAX + 1] = {0};
	json_auto_t *definition = json_pack("{s[]}", "options");

	for (int i = 0; i < WORDS_MAX && rest; i++)
		words[i] = strsep(&rest, "\n");
	for (int i = 0; words[i]; i++) {
		compare(words[i], words[i + 1]);
		json_array_append_new(json_object_get(definition, "options"), json_string(words[i]));
	}
	read_stored(definition);
	free(text);
	return 0;
}
