/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives a systemd unit control of its application again. The application was migrated and outlived the unit's
 * supervisor, typically because the unit's node rebooted. The new supervisor begins in the state moved.
 *
 * The application may have returned to this node since. The supervisor that runs it then has the name's socket,
 * so the unit's supervisor relays through that one, and takes over the socket when the application leaves.
 */
#ifndef SSI_RUN_ATTACH_H
#define SSI_RUN_ATTACH_H

#include "userland/run/stdio/relay.h"

/* Returns true if this process has taken control of a running application, and must not start one. */
bool attach_begin(const struct relay_events *events);
/* Call while there is no stream to the application. */
void attach_again(void);

#endif
