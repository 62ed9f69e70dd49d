/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a packaged systemd unit from starting a second copy of a service. A drop-in gives the unit a condition
 * that fails. Unlike masking, this leaves the unit readable and enabled, and a package's maintainer scripts
 * see a successful start. The functions return 0 or -errno, and do nothing without systemd.
 */
#ifndef SSI_RUN_UNIT_BLOCK_H
#define SSI_RUN_UNIT_BLOCK_H

/* Blocks the unit, and waits until it has stopped. */
int unit_block(const char *unit);
/* Blocks the units in the NULL-terminated list, and unblocks all others. */
int unit_block_only(char *const *units);

#endif
