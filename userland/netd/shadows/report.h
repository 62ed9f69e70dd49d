/* SPDX-License-Identifier: GPL-2.0 */
/* Reports the shadows to other nodes, to `netctl status` and to the metrics. */
#ifndef SSI_SHADOW_REPORT_H
#define SSI_SHADOW_REPORT_H

#include <jansson.h>

struct netd;

int shadow_report_start(struct netd *n);
/* Adds the warnings, and the rows "shadows" for app_shadow_reply(). */
void shadow_add_to_status(struct netd *n, json_t *status, json_t *problems);
/* Returns {APP: shadow} for the applications that run on this node; see apps/commands/app_shadow.h. */
json_t *shadow_list_own(struct netd *n);

#endif
