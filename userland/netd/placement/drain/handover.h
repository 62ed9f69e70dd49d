/* SPDX-License-Identifier: GPL-2.0 */
/* Lets other nodes end the supervisors that wait on this node for a migrated application. */
#ifndef SSI_PLACE_HANDOVER_H
#define SSI_PLACE_HANDOVER_H

struct netd;

int handover_start(struct netd *n);

#endif
