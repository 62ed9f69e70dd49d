/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parser for /etc/netssi/netd.conf, which holds only node-local settings. The file consists of "key =
 * value" lines and '#' comments. An unknown key is an error. See netd.conf(5).
 */
#ifndef SSI_CONF_H
#define SSI_CONF_H

#include <stdint.h>

struct netd_conf {
	char name[64];	       /* node name, default: host name */
	char address[64];      /* address for cluster traffic, default: given to init/join */
	char bearer[16];       /* interface for cluster traffic, "" = derived from address */
	char transport[8];     /* "auto", "tcp", "tipc" */
	uint16_t port;	       /* TCP port for peer connections, default 7946 */
	char bulk_address[64]; /* address for migration data, "" = the cluster address */
	char bulk[8];	       /* its protocol: "tcp" or "smc" */
	char bulk_lanes[8];    /* "auto", or the connections for the memory of a migration */
	char criu[256];	       /* CRIU binary, default: "criu" from PATH */
	/* "auto": migrate TCP connections with ssi_core if possible; "criu": always with CRIU */
	char connections[8];
	/* overrides the cluster setting (lib/proto/relay/streams_mode.h); "" if it does not */
	char streams[8];
	/* "auto": node-local TCP between applications uses the dynstream module; "plain": it does not */
	char local_tcp[8];
	char untested_criu[32];	 /* one version, or ""; see lib/proto/tested_criu.h */
	char untested_kernel[8]; /* "yes" or "no"; see lib/kernel/tested_kernel.h */
	char metrics[64];	 /* listen address of the metrics endpoint, "" = off */
	/* "auto" (as configured for the VIP), "ebpf" or "netfilter" */
	char datapath[16];
	char xdp[8];	   /* "auto", "on", "turns" (on, and always one node at a time) or "off" */
	char exec[8];	   /* "yes" or "no": whether `netctl exec` may run commands on this node */
	char list_vips[8]; /* "yes" or "no": whether each IPv4 VIP is also an address of its interface */
	char watchdog[64]; /* watchdog device, "" = none */
	bool insecure;	   /* command line only */
};

/*
 * Set the defaults, then read `path`; a missing file is not an error. Returns 0, or -errno after logging
 * the file, the line and a remedy.
 */
int netd_conf_read_file(struct netd_conf *c, const char *path);

#endif
