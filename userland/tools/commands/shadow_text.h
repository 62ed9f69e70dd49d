/* SPDX-License-Identifier: GPL-2.0 */
/* Formats the field `shadow` of a row. */
#ifndef SSI_SHADOW_TEXT_H
#define SSI_SHADOW_TEXT_H

#include <jansson.h>

#define SHADOW_COLUMN {"SHADOW", "shadow", TABLE_HIDE, shadow_text}

/* Returns a new string such as "n2 (3s old)", or NULL. A shared service has a part for each instance. */
char *shadow_text(json_t *row);
/* Prints the rounds and the problem, if the row has a shadow. */
void shadow_print_details(json_t *row);

#endif
