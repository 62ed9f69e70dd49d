/* SPDX-License-Identifier: GPL-2.0 */
/* `netctl logs` for services: merges the output that all nodes have recorded (lib/proto/formats/history_file.h). */
#ifndef SSI_APP_HISTORY_H
#define SSI_APP_HISTORY_H

#include <jansson.h>
#include <stdint.h>

struct ctl_request;
struct netd;

/* Returns true if `name` is a service or one of its instances. */
bool service_log_name_is_service_or_instance(struct netd *n, const char *name);
/*
 * Replies with {"lines","state","cursor","missing"}. "missing" lists the nodes that did not contribute. `after` is
 * NULL, or the "cursor" of an earlier reply, whose lines are then left out. The cursor {"*":STAMP} leaves out
 * the lines up to that time. With `stamps`, the reply has "stamps", one for each line.
 */
void service_log_reply_with_merged_lines(struct netd *n, struct ctl_request *r, const char *name,
					 int64_t lines, json_t *after, bool stamps);
int service_log_register_peer_handler(struct netd *n);

#endif
