/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports whether connections between applications on this node use the TCP bypass of the dynstream module.
 */
#ifndef SSI_EXPLAIN_LOCAL_H
#define SSI_EXPLAIN_LOCAL_H

#include <jansson.h>

/*
 * Returns a check result for explain_host(), or NULL if the module is not loaded or has seen no traffic.
 * `node` is this node's name.
 */
json_t *explain_local(const char *node);

#endif
