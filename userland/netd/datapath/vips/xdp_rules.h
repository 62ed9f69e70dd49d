/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Pure functions that decide whether an interface gets the XDP program. The program only drops the flooded
 * frames of other nodes earlier than tc does, whereas the driver's XDP mode affects all of the node's
 * traffic. With `xdp = auto`, an interface therefore gets it only if that mode is known to cost nothing.
 */
#ifndef SSI_XDP_RULES_H
#define SSI_XDP_RULES_H

#include <stdint.h>

enum xdp_choice {
	XDP_NO_VIP,
	XDP_SET_OFF,
	XDP_NETFILTER,
	XDP_NOT_FLOODED,
	XDP_COSTLY_DRIVER,
	XDP_MERGING_NIC,
	XDP_JUMBO_FRAMES,
	XDP_REFUSED, /* not a result of xdp_choose(): the program is wanted, but attaching it failed */
	XDP_SET_ON,
	XDP_PAYS,
};

struct xdp_facts {
	const char *setting; /* `xdp` in netd.conf */
	const char *driver;
	bool netfilter; /* the dip module steers the interface's packets */
	bool flooded;	/* a VIP of the interface uses the shared MAC */
	bool merges;	/* see nic_merges_packets() */
	uint32_t mtu;
};

enum xdp_choice xdp_choose(const struct xdp_facts *f);
bool xdp_is_wanted(enum xdp_choice choice);
/* Returns the reason for the operator. */
const char *xdp_choice_text(enum xdp_choice choice);
/* Returns true if the driver keeps the link up when XDP changes, or harmlessly rejects native XDP. */
bool xdp_driver_keeps_link(const char *driver);

#endif
