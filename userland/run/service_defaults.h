/* SPDX-License-Identifier: GPL-2.0 */
/* Gives the start of a service the conditions that systemd would give it. */
#ifndef SSI_RUN_SERVICE_DEFAULTS_H
#define SSI_RUN_SERVICE_DEFAULTS_H

/* Replaces what this process has inherited from netd. With `is_unit`, the limits are exactly those of systemd. */
void service_reset_process(bool is_unit);
/* While the machine boots, waits for its mounts and for what `unit`, which may be NULL, is ordered after. */
void service_await_boot(const char *unit);

#endif
