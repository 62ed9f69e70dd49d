/* SPDX-License-Identifier: GPL-2.0 */
/* Connection to the systemd manager, and queries of the system state. */
#ifndef SSI_RUN_MANAGER_H
#define SSI_RUN_MANAGER_H

#include <systemd/sd-bus.h>

#define MANAGER	      "org.freedesktop.systemd1"
#define MANAGER_PATH  "/org/freedesktop/systemd1"
#define MANAGER_IFACE "org.freedesktop.systemd1.Manager"

/* Returns 0 or -errno. The connection is completed by the first method call. */
int manager_open(sd_bus **out);
/* Makes a call that returns a job, and waits until the job has finished. Returns 0 or -errno. */
int manager_run_job(sd_bus *bus, sd_bus_message *call, sd_bus_error *error);
/* The same for a method such as "StartUnit". The result of the job is not reported. */
int manager_run_unit_job(sd_bus *bus, const char *method, const char *unit, const char *mode);
/* Reloads all units, like `systemctl daemon-reload`. Returns a negative errno on failure. */
int manager_reload(sd_bus *bus);
/*
 * Returns true if the machine is shutting down, and false if it is not or the state is unknown. May block
 * for several seconds.
 */
bool manager_stops(void);

#endif
