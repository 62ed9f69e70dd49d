/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * The generic netlink interface of the dip module, which steers VIP traffic in an interface's netfilter
 * hooks as an alternative to the tc programs. It receives the BPF maps of <ssi/dip.h> as file descriptors,
 * reads the tables from them and updates the counters in them.
 *
 * ATTACH  Registers hooks on the device and takes references to the maps. If the device is
 *         already attached, its maps are replaced atomically. -EPROTO: a map is incompatible.
 * DETACH  Removes the hooks and waits until no packet is in them. Succeeds for a device that is
 *         not attached. Without IFINDEX, all devices are detached.
 * GET     Dumps the attached devices.
 *
 * Requests apply to the caller's network namespace and need CAP_NET_ADMIN in the initial user namespace.
 * Hooks outlive the caller. They are removed when their device is unregistered or changes its namespace.
 * The module cannot be unloaded while any device is attached.
 *
 * Each packet of a traced flow (dip_wants) produces a TRACE message to the multicast group.
 */
#ifndef _UAPI_SSI_DIP_NETFILTER_H
#define _UAPI_SSI_DIP_NETFILTER_H

#define SSI_DIP_FAMILY	"dip"
#define SSI_DIP_TRACES	"traces" /* the multicast group */
#define SSI_DIP_VERSION 1	 /* version of this protocol; the tables are versioned by DIP_ABI */

enum ssi_dip_cmd {
	SSI_DIP_CMD_UNSPEC,
	SSI_DIP_CMD_ATTACH, /* IFINDEX, ROLE, all maps, EXPECTS_AT; the reply may have PENDING_BEGIN */
	SSI_DIP_CMD_DETACH, /* [IFINDEX] */
	SSI_DIP_CMD_GET,    /* replies with IFINDEX, ROLE */
	SSI_DIP_CMD_TRACE,  /* from the kernel: TRACE */
};

enum ssi_dip_role {
	SSI_DIP_INTERFACE, /* an interface with VIPs */
	SSI_DIP_QUEUE,	   /* the hold queue device; released packets go to the VIP's interface */
	SSI_DIP_TUNNEL,	   /* dip_net.tunnel_ifindex; tunnelled packets go to the VIP's interface */
};

enum ssi_dip_attr {
	SSI_DIP_A_UNSPEC,
	SSI_DIP_A_IFINDEX,	 /* u32 */
	SSI_DIP_A_ROLE,		 /* u8: enum ssi_dip_role */
	SSI_DIP_A_TRACE,	 /* struct dip_trace */
	SSI_DIP_A_PENDING_BEGIN, /* flag: this kernel supports creating connections from dip_pending */
	SSI_DIP_A_EXPECTS_AT,	 /* u32: offset in EXPECTS of the __u32 that is 0 if dip_pending is empty */
	/* The maps, each passed as a u32 file descriptor. */
	SSI_DIP_A_CONF,
	SSI_DIP_A_PORTS,
	SSI_DIP_A_FLOWS,
	SSI_DIP_A_GROUPS,
	SSI_DIP_A_WANTS,
	SSI_DIP_A_STATS,
	SSI_DIP_A_PORT_STATS,
	/* LRU_HASH, __u64 to __u64: when each flow was last forwarded to another backend */
	SSI_DIP_A_ASKED,
	SSI_DIP_A_PENDING,
	SSI_DIP_A_EXPECTS, /* ARRAY with one value */
	__SSI_DIP_A_MAX,
};
#define SSI_DIP_A_MAX	    (__SSI_DIP_A_MAX - 1)
#define SSI_DIP_A_FIRST_MAP SSI_DIP_A_CONF

#endif
