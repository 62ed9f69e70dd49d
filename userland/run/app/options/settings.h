/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The options of ssi-run that correspond to the settings of a systemd service: limits, process attributes and
 * the commands that start, reload and stop the program.
 *
 * They form one JSON object, whose keys are the names of the options, so that the hello, a checkpoint and a
 * restart pass them on as a whole. Sizes are in bytes, durations in milliseconds and --cpu-max in microseconds
 * per second; -1 means no limit. An option that can be repeated has an array.
 */
#ifndef SSI_RUN_SETTINGS_H
#define SSI_RUN_SETTINGS_H

#include "userland/lib/util/json/json_fields.h"

/* Returns true if the health check is only for readiness, and never stops the program. */
static inline bool settings_withhold(json_t *settings)
{
	return field_equals(settings, "health-action", "withhold");
}

/* No option sets these keys. */
#define SETTING_UNIT "unit" /* the application is a service from `--unit` */
#define SETTING_SANDBOX \
	"sandbox" /* the start record has mounts, without which the application must not resume */
/* {PROPERTY: value} of a unit's IPAddressAllow=, IPAddressDeny=, DevicePolicy= and DeviceAllow=; see unit/properties.h. */
#define SETTING_FILTERS "filters"

#endif
