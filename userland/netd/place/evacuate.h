/* SPDX-License-Identifier: GPL-2.0 */
/* Migrates or fails over this node's applications when it has lost the link of a VIP that they use. */
#ifndef SSI_EVACUATE_H
#define SSI_EVACUATE_H

struct netd;

void evacuate_on_link_loss_init(struct netd *n);

#endif
