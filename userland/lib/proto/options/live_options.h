/* SPDX-License-Identifier: GPL-2.0 */
/* The options of a service (service.h) that can change while its instances run. */
#ifndef SSI_LIVE_OPTIONS_H
#define SSI_LIVE_OPTIONS_H

#include <jansson.h>
#include <stdbool.h>

/* `name` has no leading dashes. An abbreviation is not recognized, and so causes a restart. */
bool option_is_live(const char *name);
/* Returns true if the options of two definitions are the same, apart from their order and the live ones. */
bool fixed_options_match(json_t *a, json_t *b);

#endif
