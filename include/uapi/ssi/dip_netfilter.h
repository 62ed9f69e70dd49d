/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * dip: the data path of the distributed IP in netfilter's hooks of an interface, in place of the tc programs.
 * It reads the tables of <ssi/dip.h>, BPF maps that it is given as file descriptors, and counts in the same maps.
 *
 * ATTACH  hooks the device and holds the maps.  A device that is hooked gets these maps in place of
 *         its earlier ones, between two packets.  -EPROTO: a map is not what this module takes it for.
 * DETACH  when it returns no packet is in the device's hooks.  0 for one that has none.  Without IFINDEX: all devices.
 * GET     which devices are hooked (a dump).
 *
 * All is of the caller's network namespace, and needs CAP_NET_ADMIN as root of the machine.  Hooks stay when the caller
 * ends, and end with their device or when it changes its namespace.  The module is in use, and stays, while there is one.
 *
 * Packets of watched flows (dip_wants) are told to the multicast group, a TRACE each.
 */
#ifndef _UAPI_SSI_DIP_NETFILTER_H
#define _UAPI_SSI_DIP_NETFILTER_H

#define SSI_DIP_FAMILY	"dip"
#define SSI_DIP_TRACES	"traces" /* the multicast group */
#define SSI_DIP_VERSION 1	 /* of the requests; that of the tables is DIP_ABI */

enum ssi_dip_cmd {
	SSI_DIP_CMD_UNSPEC,
	SSI_DIP_CMD_ATTACH, /* IFINDEX, ROLE, all maps, EXPECTS_AT; answers EMBRYOS_BEGIN where that is so */
	SSI_DIP_CMD_DETACH, /* [IFINDEX] */
	SSI_DIP_CMD_GET,    /* answers IFINDEX, ROLE */
	SSI_DIP_CMD_TRACE,  /* from the kernel: TRACE */
};

enum ssi_dip_role {
	SSI_DIP_INTERFACE, /* cluster addresses are on it */
	SSI_DIP_QUEUE,	   /* the device of the hold queue: what it gives back goes to the interface */
	SSI_DIP_TUNNEL,	   /* dip_net.tunnel_ifindex: so does what other nodes send through it */
};

enum ssi_dip_attr {
	SSI_DIP_A_UNSPEC,
	SSI_DIP_A_IFINDEX,	 /* u32 */
	SSI_DIP_A_ROLE,		 /* u8: enum ssi_dip_role */
	SSI_DIP_A_TRACE,	 /* struct dip_trace */
	SSI_DIP_A_EMBRYOS_BEGIN, /* flag: this kernel lets the module make connections out of dip_embryos */
	SSI_DIP_A_EXPECTS_AT,	 /* u32: where in EXPECTS a __u32 says whether dip_embryos has any */
	/* The maps: u32, a file descriptor each. */
	SSI_DIP_A_CONF,
	SSI_DIP_A_PORTS,
	SSI_DIP_A_FLOWS,
	SSI_DIP_A_GROUPS,
	SSI_DIP_A_WANTS,
	SSI_DIP_A_STATS,
	SSI_DIP_A_PORT_STATS,
	SSI_DIP_A_ASKED, /* LRU_HASH of __u64 to __u64: when a packet of a flow was last passed on in its group */
	SSI_DIP_A_EMBRYOS,
	SSI_DIP_A_EXPECTS, /* ARRAY of one value */
	__SSI_DIP_A_MAX,
};
#define SSI_DIP_A_MAX	    (__SSI_DIP_A_MAX - 1)
#define SSI_DIP_A_FIRST_MAP SSI_DIP_A_CONF

#endif
