/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads the log files of detached applications that have exited. While an application runs, its supervisor
 * serves the log instead.
 */
#ifndef SSI_APP_LOG_H
#define SSI_APP_LOG_H

#include <jansson.h>
#include <stdint.h>

struct ctl_request;
struct netd;

/*
 * Reply with the last `lines` log lines of an application that is no longer running, fetched from the node
 * where it ran last.
 */
void app_log_reply_for_exited_app(struct netd *n, struct ctl_request *r, const char *app, int64_t lines);
/* Returns a new array with the last lines of the local log, or NULL if there is no log. */
json_t *app_log_tail(const char *app, size_t lines);
int app_log_register_peer_handler(struct netd *n);

#endif
