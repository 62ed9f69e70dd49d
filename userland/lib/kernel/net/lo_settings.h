/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Changes the sysctls of lo so that it accepts injected packets from 127.0.0.1 to 127.0.0.1. The original
 * values are saved in a file while they are changed, because the process that changed them may be killed.
 */
#ifndef SSI_LO_SETTINGS_H
#define SSI_LO_SETTINGS_H

/* Applies the settings in this network namespace. Returns 0 or -errno. */
int lo_settings_open(void);
bool lo_settings_changed(void);
/* Restores the original values, even if another process changed them. */
void lo_settings_restore(void);
/*
 * Sets a per-interface sysctl. `family` is "ipv4" or "ipv6". Returns the previous value as a character, or
 * -errno.
 */
int lo_settings_set(const char *family, const char *interface, const char *name, char value);

#endif
