// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/unit.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "userland/lib/proto/unit.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/print.h"
#include "userland/run/base/unit_block.h"
#include "userland/run/unit/facts.h"
#include "userland/run/unit/properties.h"
#include "userland/run/unit/translate.h"

static json_t *describe(const char *unit)
{
	json_auto_t *properties = NULL, *files = NULL, *keys = NULL;
	json_t *description;

	if (sd_booted() <= 0)
		return json_pack("{ss ss}", "error", "systemd is not running", "remedy",
				 "specify the command instead");
	properties = unit_properties(unit);
	if (!properties)
		return json_pack("{so ss}", "error", json_sprintf("systemd cannot load the unit: %m"),
				 "remedy",
				 "name a service, and for a template an instance such as postgresql@17-main");
	files = unit_files(properties);
	keys = unit_keys(files);
	description = unit_translate(properties, keys);
	if (json_object_get(description, "unit"))
		json_object_set_new(description, "facts", unit_facts(properties, files));
	return description;
}

int unit_describe_main(const char *name)
{
	json_auto_t *description = NULL;
	char unit[NAME_MAX + 16];

	snprintf(unit, sizeof(unit), "%.255s%s", name,
		 strcmp(strrchr(name, '.') ?: "", ".service") ? ".service" : "");
	description = describe(unit);
	print_json(stdout, description, false);
	return print_finish(0, 1);
}

int unit_block_main(char *const *units)
{
	int err = unit_block_only(units);

	if (err < 0)
		log_err("cannot block packaged units: %s; check that " UNIT_DIR
			" is writable, and see: systemctl list-jobs",
			strerror(-err));
	return err < 0;
}
