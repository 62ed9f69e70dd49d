/* SPDX-License-Identifier: GPL-2.0 */
/* Moves a process back into its application's cgroup as soon as something has moved it out. */
#ifndef SSI_APP_STRAYS_H
#define SSI_APP_STRAYS_H

#include <uv.h>

void app_cgroup_start_returning_escaped_pids(uv_loop_t *loop);
void app_cgroup_stop_returning_escaped_pids(void);

#endif
