/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The members of struct run_opts that hold the options with the target TO_FIELD. A new option needs no member, because
 * it belongs in the settings.
 */
#ifndef SSI_RUN_OPTION_FIELDS_H
#define SSI_RUN_OPTION_FIELDS_H

#include <stddef.h>

enum option_field_type {
	FIELD_SWITCH, /* bool; a value that is text goes to the settings instead */
	FIELD_NUMBER, /* int */
	FIELD_NAME,   /* an array for a name */
	FIELD_WORD,   /* a pointer to the word of the command line */
};

struct option_field {
	const char *name;
	size_t offset;
	enum option_field_type type;
	const char *hello_key; /* a word in "flags" for a switch, and otherwise a field; may be NULL */
};

extern const struct option_field option_fields[]; /* in the order of the hello; ends with an empty row */

/* `name` must be that of a row. */
const struct option_field *option_field_find(const char *name);
#define option_field(type, opts, field) (*(type *)((char *)(opts) + (field)->offset))

#endif
