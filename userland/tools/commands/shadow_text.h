/* SPDX-License-Identifier: GPL-2.0 */
/* Formats the field `shadow` of a row. */
#ifndef SSI_SHADOW_TEXT_H
#define SSI_SHADOW_TEXT_H

#include <jansson.h>

#define SHADOW_COLUMN {"SHADOW", "shadow", TABLE_HIDE, shadow_text}

/* Returns a new string such as "n2 (3s old)", or NULL. A shared service has a part for each instance. */
char *shadow_text(json_t *row);
/* Prints a line for each thing that a takeover would not restore. */
void shadow_print_notes(json_t *row, const char *prefix);
/* Prints the rounds, the problem and the notes, if the row has a shadow. */
void shadow_print_details(json_t *row);

#endif
