/* SPDX-License-Identifier: GPL-2.0 */
/* Decides what happens to each setting of a unit. */
#ifndef SSI_RUN_UNIT_TREATMENT_H
#define SSI_RUN_UNIT_TREATMENT_H

#include "userland/run/unit/properties.h"

enum treatment {
	TREAT_NEEDLESS, /* an option replaces it, or every service behaves as it demands */
	TREAT_OMITTED,	/* it protects nothing, or an option has named it */
	TREAT_REPLAYED, /* systemd applies it to the probe (probe.h) */
	/* The remaining ones are protections. */
	TREAT_FILTER,		  /* systemd applies it to the application's cgroup (filters.h) */
	TREAT_REFUSED,		  /* netssi cannot apply it, or does not know it */
	TREAT_SANDBOX,		  /* replayed; --no-sandbox omits this kind and the next two */
	TREAT_SANDBOX_EQUIVALENT, /* netssi provides the protection in another way */
	TREAT_SANDBOX_REFUSED,
};

/* Takes --no-sandbox, --omit and --ipc from a service's definition. Returns NULL, or a name in --omit that is no protection. */
const char *unit_apply_options(struct unit_source *u, json_t *definition);
enum treatment unit_treatment(const struct unit_source *u, const char *key);
/* Returns true if the value of a property, which may be NULL, restricts nothing. */
bool unit_property_is_off(json_t *value);
/* Returns the name of the setting's D-Bus property. */
const char *unit_setting_property(const char *key);

#endif
