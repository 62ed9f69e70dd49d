/* SPDX-License-Identifier: GPL-2.0 */
/* Translates a systemd service into the options and the command of ssi-run. */
#ifndef SSI_RUN_UNIT_TRANSLATE_H
#define SSI_RUN_UNIT_TRANSLATE_H

#include "userland/run/unit/properties.h"

struct translation_terms {
	json_t *data;	  /* {PATH: true} */
	bool has_no_data; /* a state directory is created on each node instead of being migrated */
};

/* Returns {"error","remedy"} if the program would not work without a setting that cannot be applied, or NULL. */
json_t *unit_refusal(const struct unit_source *u);
/* Returns WorkingDirectory= as a path, or "". The text is valid until the next lookup of a user. */
const char *unit_working_directory(json_t *properties);
/* Returns the words of ExecStart= for the probe. */
json_t *unit_command_words(json_t *properties);
/* Returns true if systemd runs this element of a property such as ExecStopEx outside the sandbox. */
bool unit_command_leaves_sandbox(json_t *properties, json_t *exec);
/* Returns the fields "unit", "notes" and "state" of lib/proto/options/unit.h. It changes u->settings. */
json_t *unit_translate(struct unit_source *u, const struct translation_terms *terms);
/* Returns the present translation of a stored service's unit, with the stored data directories. */
json_t *unit_translate_again(struct unit_source *u, json_t *definition);

#endif
