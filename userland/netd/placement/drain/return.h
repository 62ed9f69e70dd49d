/* SPDX-License-Identifier: GPL-2.0 */
/* Migrates applications back to their origin (origins.h). Commands: return, return-at-boot and return-forget. */
#ifndef SSI_PLACE_RETURN_H
#define SSI_PLACE_RETURN_H

#include <stdint.h>

struct netd;

int return_start(struct netd *n);
/* Returns true from `return-at-boot` until the node has booted and completed the return. */
bool return_is_scheduled(struct netd *n, uint32_t node);

#endif
