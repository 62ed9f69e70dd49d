/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Health check configuration from `ssi-run --health` and the related options. It is migrated as part of the
 * application's description.
 */
#ifndef SSI_RUN_HEALTH_SPEC_H
#define SSI_RUN_HEALTH_SPEC_H

#include <jansson.h>

#include "userland/lib/proto/options/option_limits.h"

#define HEALTH_WHAT_MAX 4096

enum health_kind { HEALTH_NONE, HEALTH_COMMAND, HEALTH_TCP, HEALTH_HTTP, HEALTH_HTTPS };

struct health_spec {
	char *what; /* argument of --health; NULL if there is no check */
	int interval_ms, timeout_ms;
	int failures; /* consecutive failures after which the application is killed */
	bool served;  /* a check has passed on any node, so the startup grace period is over */
};

/*
 * Parses `what`. Sets *port and, for HTTP, points *path into `what`. If `what` is invalid, returns
 * HEALTH_NONE and sets *why.
 */
enum health_kind health_kind(const char *what, int *port, const char **path, const char **why);

/*
 * Convert to and from the JSON in the hello. A NULL `what` is omitted. Missing or invalid fields get their
 * defaults.
 */
json_t *health_to_json(const struct health_spec *h);
void health_from_json(struct health_spec *h, json_t *from);
void health_defaults(struct health_spec *h);

#endif
