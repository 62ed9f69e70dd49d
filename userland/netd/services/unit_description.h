/* SPDX-License-Identifier: GPL-2.0 */
/* Answers the call unit-describe; see lib/proto/options/unit.h. */
#ifndef SSI_UNIT_DESCRIPTION_H
#define SSI_UNIT_DESCRIPTION_H

#include "userland/netd/peers/peer.h"

#define UNIT_DESCRIBE_MS 120000 /* systemd may mount file systems for the probe */

/* `arg` is the struct netd. */
void unit_description_on_call(void *arg, uint32_t from, json_t *request, struct peer_call *call);
/* Afterwards, no pending call is answered. */
void unit_description_stop(void);

#endif
