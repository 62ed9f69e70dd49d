/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fields of struct run_opts that hold an option, because earlier releases and checkpoints know it there. A new
 * option needs no field, since it belongs in the settings.
 */
#ifndef SSI_RUN_OPTION_FIELDS_H
#define SSI_RUN_OPTION_FIELDS_H

#include "userland/lib/proto/options/option_table.h"

struct option_field {
	const char *name;
	size_t offset;
	const char *hello_key; /* a word in "flags" for a switch, and otherwise a field; may be NULL */
};

extern const struct option_field option_fields[]; /* in the order of the hello; ends with an empty row */

/* `name` must be that of a row. */
size_t option_offset(const char *name);
#define option_field(type, opts, option) (*(type *)((char *)(opts) + option_offset((option)->name)))

#endif
