/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Publishes the results of health checks (`ssi-run --health`). The `apps` table records whether an
 * application has a health check and whether it is failing, so `netctl watch` reports changes on every
 * node.
 */
#ifndef SSI_APP_HEALTH_H
#define SSI_APP_HEALTH_H

#include <jansson.h>

struct app_record;
struct netd;

/*
 * Returns "ok", "failing", "starting" for a backend that gets no clients because it has no result yet, or
 * NULL for any other application without a result.
 */
const char *app_health_state(const struct app_record *v);
/* Returns why the last check failed as a new JSON string, or NULL if it passed or the reason is unknown. */
json_t *app_health_failure_reason_to_json(const struct app_record *v);
/* Returns true if the supervisor's check is only for readiness. */
bool app_health_withholds(json_t *hello);

/*
 * Handle a health event from the supervisor of the local application `name` and update the `apps` table.
 * `event` is borrowed.
 */
void app_health_handle_supervisor_event(struct netd *n, const char *name, json_t *event);
/*
 * Update the `apps` table from the supervisor's last health report. This catches up on reports that could
 * not be recorded while the application was starting or netd was down.
 */
void app_health_sync_from_supervisor(struct netd *n, const char *name);

#endif
