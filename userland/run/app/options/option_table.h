/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The table of all options of ssi-run. A row says how the value is parsed, where it is stored, how the hello carries
 * it, and whether a restart passes it on. A new option belongs in the settings (settings.h), for which a name and a
 * parser are enough. The others have their own fields because earlier releases and checkpoints know them there.
 */
#ifndef SSI_RUN_OPTION_TABLE_H
#define SSI_RUN_OPTION_TABLE_H

#include "userland/run/app/options/opts.h"

enum option_target {
	TO_SETTINGS,
	TO_RULES,
	TO_IMAGE, /* image/options.h parses the value */
	/* These are stored in `field`. */
	TO_SWITCH, /* bool */
	TO_NUMBER, /* int */
	TO_NAME,   /* array of char */
	TO_TEXT,   /* pointer to the word of the command line */
	/* Each of these is one option. */
	TO_DATA,
	TO_HEALTH,
	TO_AGAIN,
	TO_AGAIN_WITH,
	TO_HELP,
	TO_VERSION,
};

enum option_flags {
	OPTION_REPEATS = 1,
	OPTION_ONCE = 2,
	OPTION_NOT_IN_IMAGE = 4,
	OPTION_MAY_BE_UNLIMITED = 8,
	OPTION_RESTARTS = 16, /* a restart passes the option on; the settings are passed as a whole */
};

struct run_option {
	const char *name;
	/* Returns NULL for an invalid value. An option without a value has no parser. */
	json_t *(*parse)(const struct run_option *option, const char *text);
	const char *valid; /* describes the valid values */
	int flags;
	long long min, max;
	enum option_target target;
	size_t field;	       /* offset in struct run_opts */
	const char *hello_key; /* a word in "flags" for a switch, and otherwise a field; may be NULL */
};

#define RUN_OPTIONS_MAX 128
extern const struct run_option run_options[RUN_OPTIONS_MAX]; /* ends with an empty row */
#define each_run_option(option)		 for (const struct run_option *option = run_options; option->name; option++)
#define option_field(type, opts, option) (*(type *)((char *)(opts) + (option)->field))

/* Returns a new reference to the value, or NULL if `text` is invalid. */
json_t *option_parse_value(const struct run_option *option, const char *text);
/* Returns the text that option_parse_value() turns into `number`, or NULL if there is none. */
json_t *option_format_number(const struct run_option *option, int number);

/* option_store.c. Parses and stores one option. Returns OPTS_RUN to continue, OPTS_DONE or OPTS_ERROR. */
enum opts_result option_parse_and_store(struct run_opts *o, const struct run_option *option, char *text);
/* Returns the words that pass the options on to a restart, or NULL. The strings need not be UTF-8. */
json_t *options_to_restart_words(const struct run_opts *o);

#endif
