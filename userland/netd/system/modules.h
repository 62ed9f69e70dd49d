/* SPDX-License-Identifier: GPL-2.0 */
/* Unloads and replaces netssi's kernel modules. The functions block. */
#ifndef SSI_NETD_MODULES_H
#define SSI_NETD_MODULES_H

/* Waits up to `limit_ms` while the module is in use. Returns 0, also if it is not loaded, or -errno. */
int kernel_module_unload(const char *name, unsigned int limit_ms);
/* Also removes the hold device and the programs that keep ssi_core in use. Returns as kernel_module_unload(). */
int kernel_module_unload_ssi_core(unsigned int limit_ms);
/* Replaces the loaded modules that do not fit this release. Call it before the data path is opened. */
void kernel_modules_replace_outdated(void);
/* Returns true if the loaded dip has another table format. Does not block. */
bool kernel_module_dip_is_outdated(void);
/* Loads dip, or replaces an outdated one that is unused. Returns 0, -EPROTO if dip is still outdated, or -errno. */
int kernel_module_load_dip(void);

#endif
