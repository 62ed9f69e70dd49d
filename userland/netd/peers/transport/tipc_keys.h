/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Derives the kernel's TIPC key from the cluster key. AES-GCM is insecure if a nonce is reused with a key,
 * and the kernel restarts its counter at 0 whenever a key is set. A key is therefore set only once per boot
 * (its fingerprint is stored in RUN_DIR/tipc), and the node identity, which is part of the nonce, is random
 * in every boot.
 */
#ifndef SSI_TIPC_KEYS_H
#define SSI_TIPC_KEYS_H

#include <stdint.h>

/* Set the identity and the key unless they are already set. -EBUSY means retry later. */
int tipc_keys_set(const char *run_dir, const uint8_t secret[32]);
/* Remove a key left by another cluster. Call before enabling the bearer. */
void tipc_keys_forget(const char *run_dir, const uint8_t secret[32]);
/* Remove the keys, so that TIPC is unencrypted. */
int tipc_keys_drop(const char *run_dir);

#endif
