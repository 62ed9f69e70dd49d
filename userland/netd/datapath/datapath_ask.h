/* SPDX-License-Identifier: GPL-2.0 */
/* Sends one request to every node that is up and not a witness. Event loop thread only. */
#ifndef SSI_DATAPATH_ASK_H
#define SSI_DATAPATH_ASK_H

#include <jansson.h>
#include <stdint.h>

struct datapath;

/* `answers` maps node names to replies and is borrowed. A node that did not reply has an error. */
typedef void ask_done_fn(void *arg, json_t *answers);
/* `only` selects one node, or all nodes if 0. `request` is borrowed. */
void datapath_ask(struct datapath *dp, uint32_t only, const char *name, json_t *request,
		  unsigned int timeout_ms, ask_done_fn *done, void *arg);

#endif
