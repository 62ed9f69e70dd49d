/* SPDX-License-Identifier: GPL-2.0 */
/* Reports the shadows to other nodes, to `netctl status` and to the metrics. */
#ifndef SSI_SHADOW_REPORT_H
#define SSI_SHADOW_REPORT_H

#include <jansson.h>

struct kddm_object;
struct netd;
struct shadow_record;

int shadow_report_start(struct netd *n);
/* Adds the warnings, and the rows "shadows" for app_shadow_reply(). */
void shadow_add_to_status(struct netd *n, json_t *status, json_t *problems);
/* Returns {APP: shadow} for the applications that run on this node; see apps/commands/app_shadow.h. */
json_t *shadow_list_own(struct netd *n);
/* Warns a foreground supervisor on this node if the record has got a problem that leaves the application unprotected. */
void shadow_warn_caller(struct netd *n, const struct shadow_record *old, const struct kddm_object *obj);

#endif
