/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The parser of the options in option_table.h, for a command line of ssi-run and for the stored words of a service
 * (service.h). It has the syntax of getopt_long() without short options and abbreviations, and checks no values.
 */
#ifndef SSI_OPTION_WORDS_H
#define SSI_OPTION_WORDS_H

#include "userland/lib/proto/options/option_table.h"

enum word_kind {
	WORD_OPTION,
	WORD_LACKS_VALUE,
	WORD_UNKNOWN, /* also a short option, and one with a value that it does not take */
	WORD_ARGUMENT,
	WORD_DASHES, /* "--" */
};

/* One occurrence of an option. The strings point into the words. */
struct option_use {
	enum word_kind kind;
	const struct run_option *option; /* NULL unless the kind is WORD_OPTION or WORD_LACKS_VALUE */
	char name[64];			 /* of a long option, without dashes; otherwise "" */
	const char *value;		 /* NULL if there is none */
	int n_words;			 /* 1 or 2; 0 at the end of the stored words */
	size_t at;			 /* the index in the stored words */
};

/* `next` is the following word, or NULL. */
struct option_use option_read(const char *word, const char *next);

/*
 * The other functions read the "options" of a definition or of its unit; `layer` may be NULL. A newer release may have
 * stored an unknown option. That option is not live, and its value is the next word unless that begins with "--".
 */
struct option_use option_read_stored(const json_t *layer, size_t at);
#define each_option_use(use, layer)                                             \
	for (struct option_use use = option_read_stored(layer, 0); use.n_words; \
	     use = option_read_stored(layer, use.at + (size_t)use.n_words))

/* Returns the last value of the option, "" if it takes none, or NULL if it is absent. */
const char *option_value(const json_t *layer, const char *name);
/* Returns a new object {NAME: [VALUE]}. */
json_t *options_by_name(const json_t *layer);
/* Removes each use of the option. Returns false if there is none. */
bool option_remove(json_t *layer, const char *name);

/* Returns the option with the highest `since` in a definition and its unit, or NULL if none has that field. */
const struct run_option *options_find_newest(const json_t *definition);

/* Returns true if the options of two definitions are the same, apart from their order and the live ones. */
bool fixed_options_match(const json_t *a, const json_t *b);
/* Returns true if the options of two definitions differ only in their order or spelling, or by stating a default. */
bool options_mean_the_same(const json_t *a, const json_t *b);
/* A service with an image uses the image's health check unless it has --no-healthcheck. */
bool options_imply_image_check(const json_t *definition);

#endif
