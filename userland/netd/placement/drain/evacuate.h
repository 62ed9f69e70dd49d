/* SPDX-License-Identifier: GPL-2.0 */
/* Migrates or fails over this node's applications when it cannot serve a VIP that they use. */
#ifndef SSI_EVACUATE_H
#define SSI_EVACUATE_H

struct netd;

void evacuate_init(struct netd *n);

#endif
