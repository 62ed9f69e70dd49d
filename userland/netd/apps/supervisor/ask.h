/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Forwards a control command to another node: the node that runs the application, or the node that the user
 * named.
 */
#ifndef SSI_ASK_H
#define SSI_ASK_H

#include <jansson.h>
#include <stdint.h>

struct ctl_request;
struct netd;

#define ASK_MS 15000 /* timeout for requests that the node answers immediately */

/*
 * Send `request` to `node` and complete `r` with the reply, or fail `r` if there is none. Steals the
 * reference to `request`.
 */
void ask_node(struct netd *n, struct ctl_request *r, uint32_t node, const char *op, json_t *request,
	      unsigned int ms);

#endif
