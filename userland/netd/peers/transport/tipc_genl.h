/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Configures kernel TIPC through its generic netlink family TIPCv2. Each function opens a socket, sends its
 * request and closes the socket. The calls block, but the kernel replies immediately. They return 0 or a
 * negative errno.
 */
#ifndef SSI_TIPC_GENL_H
#define SSI_TIPC_GENL_H

#include <stdint.h>

#define TIPC_ID_BYTES  16
#define TIPC_KEY_BYTES 36 /* AES-256 and 4 bytes of salt */

/* Enable the bearer "eth:INTERFACE". The tolerance is set even if the bearer is already enabled. */
int tipc_bearer_enable(const char *interface, unsigned int tolerance_ms);
int tipc_bearer_disable(const char *interface);
/* Call `fn` with the name of every bearer ("eth:eth0", "udp:NAME"). */
int tipc_bearer_each(void (*fn)(void *arg, const char *name), void *arg);

/* Set this machine's TIPC node identity. Returns -EPERM if one is already set; it then stays until reboot. */
int tipc_id_set(const uint8_t id[TIPC_ID_BYTES]);

/*
 * Set the cluster-wide key for sending and receiving. The first key takes effect immediately, a later key
 * once the peers have it too. The kernel's automatic rekeying is disabled. Returns -EBUSY if the previous
 * key change has not finished.
 */
int tipc_key_set(const uint8_t key[TIPC_KEY_BYTES]);
int tipc_key_flush(void);

#endif
