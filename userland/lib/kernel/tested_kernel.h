/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The TCP bypass and ssi_core's migration of connections write to TCP's private state. DKMS builds them for any
 * kernel, but a successful build does not show that the state has kept its meaning. The other parts of the
 * modules do not write to that state, and are used on every kernel.
 */
#ifndef SSI_TESTED_KERNEL_H
#define SSI_TESTED_KERNEL_H

#define KERNEL_NEWEST_TESTED "7.3" /* raise it when tests/vm/systems/newest.sh has passed on a newer kernel */

/* Returns true if `release` belongs to a later series than KERNEL_NEWEST_TESTED, or has no version number. */
bool kernel_release_is_untested(const char *release);
/* The same for the running kernel. */
bool kernel_is_untested(void);
/* Returns true if the running kernel is tested, or netd.conf has `untested_kernel = yes`. */
bool kernel_permits_tcp_internals(void);

#endif
