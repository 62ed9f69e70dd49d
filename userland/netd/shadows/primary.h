/* SPDX-License-Identifier: GPL-2.0 */
/* Provides a shadow for each application of this node that has --shadow, and writes its record. */
#ifndef SSI_SHADOW_PRIMARY_H
#define SSI_SHADOW_PRIMARY_H

struct netd;

int shadow_primary_start(struct netd *n);
void shadow_primary_stop(void);
/* Examines all local applications in the next iteration of the event loop. */
void shadow_primary_wake(void);

#endif
