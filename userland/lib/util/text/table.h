/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Prints JSON objects as an aligned, human-readable table. A column list selects the fields and their
 * formatting.
 */
#ifndef SSI_TABLE_H
#define SSI_TABLE_H

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

#define TABLE_RIGHT 0x01 /* right-aligned, for numbers */
#define TABLE_STATE 0x02 /* coloured according to the state name */
#define TABLE_BOLD  0x04
#define TABLE_AGE   0x08 /* timestamp, shown as an age */
#define TABLE_CUT   0x10 /* last column: truncated to the terminal width */
#define TABLE_BYTES 0x20
#define TABLE_HIDE  0x40 /* omitted if empty in all rows */

struct table_column {
	const char *title;
	const char *field;
	unsigned int flags;
	/* Optional formatter. Returns a malloc'ed string, or NULL for "-". */
	char *(*text)(json_t *object);
};

/*
 * Formats a value for display: lists are joined with ',' and null becomes "-". The caller frees the string.
 */
char *table_text(json_t *value, unsigned int flags);
void table_print(FILE *f, const json_t *objects, const struct table_column *columns, size_t n);

#endif
