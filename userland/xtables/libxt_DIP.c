// SPDX-License-Identifier: GPL-2.0
/* The iptables and ip6tables extension for the DIP target of the dip module. The target has no options. */
#include <stdio.h>

#include <xtables.h>

static void dip_help(void)
{
	puts("The DIP target has no options. It steers packets for netssi's virtual IPs: those for\n"
	     "this node continue with the next rule, and the others are dropped, forwarded or held.\n"
	     "It is valid in the PREROUTING chain of the raw and mangle tables, and takes effect on\n"
	     "interfaces with the netfilter data path (netctl vip add --datapath netfilter).");
}

static struct xtables_target dip_target = {
	.version = XTABLES_VERSION,
	.name = "DIP",
	.family = NFPROTO_UNSPEC,
	.help = dip_help,
};

static void __attribute__((constructor)) dip_register(void)
{
	xtables_register_target(&dip_target);
}
