/* SPDX-License-Identifier: GPL-2.0 */
/* The kernel's watchdog device, which resets a machine that hangs as a whole. */
#ifndef SSI_FENCE_WATCHDOG_H
#define SSI_FENCE_WATCHDOG_H

/*
 * Arms the device `path`, or changes its timeout. An empty path disarms it. Returns 0, or -errno with the
 * device disarmed; -ERANGE means that the device supports only longer timeouts.
 */
int watchdog_configure(const char *path, unsigned int timeout_s);
/* Returns the timeout of the armed device, or 0. */
unsigned int watchdog_timeout_s(void);
void watchdog_ping(void);

#endif
