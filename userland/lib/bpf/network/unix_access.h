/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps local programs from connecting to the UNIX sockets of applications whose home node is another node.
 * They could not reach these sockets before the migration either.
 */
#ifndef SSI_UNIX_ACCESS_H
#define SSI_UNIX_ACCESS_H

/*
 * Enforces the restriction until the calling process (ssi-streams) exits. `guests` is the BPF map of those
 * applications. Returns 0 or -errno, for example without BPF LSM; only file ownership and mode then protect
 * the sockets.
 */
int unix_access_guard(int guests);
void unix_access_end(void);

#endif
