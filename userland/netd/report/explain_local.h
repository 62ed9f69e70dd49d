/* SPDX-License-Identifier: GPL-2.0 */
/* Whether applications of this node call each other past the network stack, as the module dynstream tells. */
#ifndef SSI_EXPLAIN_LOCAL_H
#define SSI_EXPLAIN_LOCAL_H

#include <jansson.h>

/* A check for the list of explain_host(), or NULL: the module is not loaded, or has seen no call. node: this one's name. */
json_t *explain_local(const char *node);

#endif
