// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/service_unit.h"

#include "userland/lib/util/print.h"

int service_unit_read(struct netctl *c, const char *unit, json_t *definition)
{
	return print_error(EXIT_USAGE, "specify the command", "--unit %s: units are not supported", unit);
}

int service_unit_take(struct netctl *c, const char *service, json_t *definition, const char *nodes)
{
	return EXIT_OK;
}
