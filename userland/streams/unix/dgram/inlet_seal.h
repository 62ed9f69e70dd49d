/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the order of datagrams when a path begins to lead to the server instead of an inlet. A sender looks up the path for each
 * datagram, so later ones would overtake those in the relay.
 *
 * A sealed inlet has a full queue, whose datagrams the server's socket has got already. When the path has changed, the inlet
 * is closed, and Linux repeats the lookup for the senders that wait.
 */
#ifndef SSI_STREAMS_INLET_SEAL_H
#define SSI_STREAMS_INLET_SEAL_H

#include <stddef.h>

struct dgram_inlet;

/*
 * `file` is that of the server's socket. Return false if datagrams remain in the relay. In any case, *queued receives the number
 * of datagrams that inlet_unseal() must discard before the inlet is read again.
 */
bool inlet_seal(const struct dgram_inlet *in, int file, size_t *queued);
void inlet_unseal(int sock, size_t queued);

#endif
