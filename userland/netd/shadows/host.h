/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the shadows that other nodes place on this one, and starts their takeovers. */
#ifndef SSI_SHADOW_HOST_H
#define SSI_SHADOW_HOST_H

#include "userland/netd/apps/supervisor/supervisors.h"

int shadow_host_start(struct netd *n);
void shadow_host_stop(void);
/* Examines all shadows in the next iteration of the event loop. */
void shadow_host_wake(void);
/* Returns false while netd is starting, has no lease, or awaits the hello of the application's supervisor. */
bool shadow_host_knows_supervisor(const char *app);
/* Returns true if the supervisor was spawned for a shadow. */
bool shadow_host_on_hello(struct supervisor *k);
void shadow_host_on_gone(struct supervisor *k);

#endif
