/* SPDX-License-Identifier: GPL-2.0 */
/* The kernel's watchdog device, which resets a machine that hangs as a whole. */
#ifndef SSI_FENCE_WATCHDOG_H
#define SSI_FENCE_WATCHDOG_H

/*
 * Arms the device `path`, so that the reset comes at most `limit_s` after a ping. An empty path disarms it. Returns 0, or -errno with the
 * device disarmed; -ERANGE means that the device supports only longer timeouts.
 */
int watchdog_configure(const char *path, unsigned int limit_s);
/* Returns that limit if the device is armed, or 0. */
unsigned int watchdog_reset_s(void);
void watchdog_ping(void);

#endif
