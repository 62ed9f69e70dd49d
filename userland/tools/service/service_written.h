/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether a request says the same as the stored definition `old`, which any release may have stored. Only what the
 * operator wrote counts: the words that `netctl export` prints, and the unit. If these are the same, the request takes over
 * all derived fields from `old`, so that netd sees no change.
 */
#ifndef SSI_SERVICE_WRITTEN_H
#define SSI_SERVICE_WRITTEN_H

#include <jansson.h>

/* Returns true if the field has the same value in both objects, or is in neither. */
bool fields_match(json_t *a, json_t *b, const char *key);
/* Compares the dependencies in two translations. */
bool service_has_same_order(json_t *fresh, json_t *stored);
/* If the unit is unchanged, replaces the translation in `definition` with the stored one. */
void service_keep_translation(json_t *definition, json_t *old);
/* If the operator has changed nothing that needs a restart, takes over the derived fields, and returns true. */
bool service_keep_derived(json_t *definition, json_t *old);

#endif
