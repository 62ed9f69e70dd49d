/* SPDX-License-Identifier: GPL-2.0 */
/* Replaces the names of nodes in the lines of a command file. */
#ifndef SSI_APPLY_RENAME_H
#define SSI_APPLY_RENAME_H

#include <jansson.h>

/* Maps the old names in a list such as "n1=a,n2=b" to the new ones. Returns NULL if the list is malformed. */
json_t *apply_parse_renames(const char *renames);
/* The array `kept` owns the new words. */
void apply_rename_nodes(json_t *names, const char **words, int n, json_t *kept);

#endif
