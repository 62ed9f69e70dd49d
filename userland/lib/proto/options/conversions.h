/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Brings a definition (service.h) that any release has stored or exported into the current form, in numbered steps.
 * A definition has no version, so each step recognizes its input and leaves a current definition unchanged. No step may
 * change what the instances run, because a converted definition restarts nothing.
 */
#ifndef SSI_CONVERSIONS_H
#define SSI_CONVERSIONS_H

#include <jansson.h>

/* The caller puts the rules that were stored beside the definition into this field, as in app_rules.h. */
constexpr char DEFINITION_OVERRIDES[] = "overrides";

/* `definition` may be NULL. Of its fields, only "options" is required. */
void definition_convert(json_t *definition);

#endif
