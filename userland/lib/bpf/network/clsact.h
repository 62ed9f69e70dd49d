/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Attaches BPF programs as tc filters, for kernels without tcx (before Linux 6.6). Unlike a link, a filter stays
 * when its process exits.
 */
#ifndef SSI_CLSACT_H
#define SSI_CLSACT_H

/* The priority identifies a filter among those of other software. Lower values run first. */
enum clsact_filter {
	CLSACT_LOOPBACK = 0x534f,
	CLSACT_LOOPBACK_KEPT = 0x5350,
	CLSACT_DATAPATH = 0x5351,
};

/* Adds or replaces a filter. Returns 0 or -errno. */
int clsact_attach(int ifindex, bool egress, enum clsact_filter filter, int prog_fd);
void clsact_detach(int ifindex, bool egress, enum clsact_filter filter);

#endif
