/* SPDX-License-Identifier: GPL-2.0 */
/* The description of netctl's JSON output, for `netctl help` and the manual pages. */
#ifndef SSI_FIELD_TABLE_H
#define SSI_FIELD_TABLE_H

#include "userland/tools/netctl.h"

struct field_row {
	/*
	 * Names with spaces between them. "NAME?" can be absent, ".NAME" is a key within the preceding field, and
	 * "*" stands for the fields of the command that `help` names.
	 */
	const char *names;
	const char *help; /* describes the last field; may be NULL */
};

struct field_list {
	const struct netctl_command *command;
	const char *variant;	      /* continues the word "Fields"; NULL for the usual result */
	const struct field_row *rows; /* ends with an empty row */
};

extern const struct field_list field_lists[]; /* ends with an empty list */

/* field_help.c */
json_t *field_help_json(const struct netctl_command *cmd);
void field_help_print(const struct netctl_command *cmd);

#endif
