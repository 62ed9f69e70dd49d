/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The table of the options of ssi-run and of a service. The parser (option_words.h), `ssi-run --help` and netctl's
 * completion read it, and `make docs` derives ssi-run(1) and the completions of ssi-run from the help.
 *
 * A new option belongs in the settings (run/app/options/settings.h), which is the default target.
 */
#ifndef SSI_OPTION_TABLE_H
#define SSI_OPTION_TABLE_H

#include <jansson.h>

/*
 * The place where ssi-run stores the value. COMPAT(0.6): its programs read the rules, the fields and --health at their own
 * keys of the hello, and pass them to a restart as words, so these cannot join the settings yet.
 */
enum option_target {
	TO_SETTINGS,
	TO_RULES,
	TO_IMAGE,    /* run/image/options.h parses the value */
	TO_FIELD,    /* a member of struct run_opts; see run/app/options/option_fields.h */
	TO_FUNCTION, /* run/app/options/option_store.c has a function for the option */
};

enum option_flags {
	OPTION_REPEATS = 1,
	OPTION_ONCE = 2,
	OPTION_NOT_IN_IMAGE = 4,
	OPTION_MAY_BE_UNLIMITED = 8,
	OPTION_RESTARTS =
		16, /* a restart passes the option on; the settings need no flag, because they are passed as a whole */
};

enum option_scope { FOR_BOTH, FOR_SSI_RUN, FOR_SERVICE };

struct run_option {
	const char *name;
	const char *
		value; /* the placeholder in the help, whose words in lower case are completed; NULL for none */
	bool live;     /* a change applies to the running instances of a service */
	const char *help; /* NULL if `ssi-run --help` omits the option */
	/* Returns NULL for an invalid value. An option without a value has no parser. */
	json_t *(*parse)(const struct run_option *option, const char *text);
	const char *valid; /* describes the valid values */
	int flags;
	long long min, max;
	enum option_target target;
	enum option_scope scope;
	int preset;	     /* if not 0, this value means the same as omitting the option */
	const char *heading; /* begins a group in the help */
	/*
	 * The release that has added the option, such as 6 for 0.6; 0 up to release 0.5. A service can get the option only
	 * when all nodes have that release, and an instance with an older supervisor must migrate or restart to get it.
	 */
	int since;
};

extern const struct run_option run_options[]; /* in the order of the help; ends with an empty row */
#define each_run_option(option) for (const struct run_option *option = run_options; option->name; option++)

/* `name` is a full name without dashes. Returns NULL if there is no such option. */
const struct run_option *option_find(const char *name);
/* Returns the highest `since` in the table. */
int option_table_release(void);
/* Returns a new reference to the value, or NULL if `text` is invalid. */
json_t *option_parse_value(const struct run_option *option, const char *text);
/* Returns the text that option_parse_value() turns into `number`, or NULL if there is none. */
json_t *option_format_number(const struct run_option *option, int number);

#endif
