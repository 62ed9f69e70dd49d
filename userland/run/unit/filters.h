/* SPDX-License-Identifier: GPL-2.0 */
/* Collects the address and device filters that systemd would put on a unit's cgroup, including those of its slices. */
#ifndef SSI_RUN_UNIT_FILTERS_H
#define SSI_RUN_UNIT_FILTERS_H

#include "userland/run/unit/properties.h"

/* Returns the value of SETTING_FILTERS, which may be empty. */
json_t *unit_filters(const struct unit_source *u);
/* Appends the protections of the unit's slices that the application cannot get. */
void unit_refuse_slice_settings(const struct unit_source *u, json_t *refused);

#endif
