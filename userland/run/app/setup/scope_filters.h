/* SPDX-License-Identifier: GPL-2.0 */
/* Looks after SETTING_FILTERS once systemd has created the application's scope. */
#ifndef SSI_RUN_SCOPE_FILTERS_H
#define SSI_RUN_SCOPE_FILTERS_H

/* Returns 0 if the address filter is in place, or -errno after printing an error. Call it before other programs are attached. */
int scope_filters_verify(void);
/* A restore mounts the volume from inside the scope, so the device filter must admit it for that time. Returns 0 or -errno. */
int scope_filters_admit_volume(bool admits);

#endif
