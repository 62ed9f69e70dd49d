/* SPDX-License-Identifier: GPL-2.0 */
/* The TCP ports on which this node refuses no connection, because a listener is expected. */
#ifndef SSI_DATAPATH_EXPECTED_H
#define SSI_DATAPATH_EXPECTED_H

#include "userland/netd/datapath/vips/vips.h"

void datapath_expect_listener(struct datapath *dp, const struct port_claim_key *k, bool is_expected);
/* Fills the slots of a newly exposed VIP, and removes the flags that an earlier netd has left. */
void datapath_expected_write_to_bpf(struct datapath *dp, const struct vip *v);

#endif
