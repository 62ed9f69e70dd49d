/* SPDX-License-Identifier: GPL-2.0 */
/* The field `shadow` in the replies to netctl. A round writes no log entry, so only two nodes know a shadow's age. */
#ifndef SSI_APP_SHADOW_H
#define SSI_APP_SHADOW_H

#include <jansson.h>

struct ctl_request;
struct netd;

/* Returns what the table says, or NULL if the application has no record there. */
json_t *app_shadow_to_json(struct netd *n, const char *app);
/* Completes such an object with one entry of a shadow_list, which may be NULL. */
void app_shadow_merge(struct netd *n, const char *app, json_t *shadow, json_t *entry);
/* Like ctl_reply_ok(), but first adds the shadows to the rows, and to their arrays "instances" and "shadows". */
void app_shadow_reply(struct netd *n, struct ctl_request *r, json_t *rows);

#endif
