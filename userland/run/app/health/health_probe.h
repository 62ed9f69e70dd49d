/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A health probe is a separate process in the application's namespaces. It is not part of the application
 * and is never migrated.
 */
#ifndef SSI_RUN_HEALTH_PROBE_H
#define SSI_RUN_HEALTH_PROBE_H

#include "userland/run/app/options/opts.h"

/* Exit status of an inconclusive probe: this node currently has no lease for the VIPs. */
#define HEALTH_UNKNOWN 75

/*
 * Runs the probe and returns its exit status, 0 if healthy. The reason for a failure is written to stderr.
 * SIGTERM ends the probe with all its processes.
 */
int health_probe(const struct run_opts *o);

#endif
