/* SPDX-License-Identifier: GPL-2.0 */
/* Migrates or fails over this node's applications when it cannot serve a VIP that they use. */
#ifndef SSI_EVACUATE_H
#define SSI_EVACUATE_H

#include <stdint.h>

struct kddm_object;
struct netd;

/* Returns the node to which its files bind a service, or 0. */
typedef uint32_t evacuate_holder_fn(struct netd *n, const struct kddm_object *service);

void evacuate_init(struct netd *n);
/* The layer of the services provides this function when it starts. */
void evacuate_set_holder_query(evacuate_holder_fn *find_holder);

#endif
