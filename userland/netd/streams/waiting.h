/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports the applications whose localhost connections are refused because their home node is dead. Most applications do
 * not need their home, so only those appear that have tried to connect during the last minute.
 */
#ifndef SSI_NETD_WAITING_H
#define SSI_NETD_WAITING_H

#include <jansson.h>
#include <stdint.h>

struct netd;

void localhost_waits_start(struct netd *n);
void localhost_waits_note(struct netd *n, const char *app, uint32_t home, uint16_t port);
void localhost_waits_append_problems(struct netd *n, json_t *problems);

#endif
