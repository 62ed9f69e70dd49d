/* SPDX-License-Identifier: GPL-2.0 */
/* Infers why systemd starts or stops a proxy, which decides whether the request concerns other nodes. */
#ifndef SSI_RUN_UNIT_CAUSE_H
#define SSI_RUN_UNIT_CAUSE_H

#include <systemd/sd-bus.h>

enum cause {
	CAUSE_COMMAND,	    /* a request for this unit or a related one, or no evidence of another cause */
	CAUSE_PACKAGE,	    /* a script of dpkg or rpm */
	CAUSE_HOUSEKEEPING, /* a stop by `disable --now` or `mask --now` */
	CAUSE_ISOLATION,
};

enum unit_change { CHANGE_START, CHANGE_STOP, CHANGE_RESTART };

/* Must be called by a command of the unit's job. */
enum cause unit_find_cause(sd_bus *bus, const char *unit, enum unit_change change);
/* Returns true while dpkg or rpm holds its lock, unless a systemctl that it has not started is changing the unit. */
bool unit_is_upgrading(const char *unit);
/* Also true for the package manager itself. */
bool cause_is_package_script(pid_t pid);

#endif
