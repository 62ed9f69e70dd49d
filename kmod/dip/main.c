// SPDX-License-Identifier: GPL-2.0
/*
 * The dip (distributed IP) module steers VIP traffic in netfilter hooks. Its interface is described in
 * ssi/dip_netfilter.h.
 */
#include <linux/module.h>
#include <linux/stringify.h>
#include <net/genetlink.h>

#include "links.h"
#include "netlink.h"
#include "target.h"

static int __init dip_init(void)
{
	int err = dip_links_init();

	if (err)
		return err;
	err = dip_target_init();
	if (err)
		goto undo_links;
	err = dip_netlink_init();
	if (err)
		goto undo_target;
	return 0;

undo_target:
	dip_target_exit();
undo_links:
	dip_links_exit();
	return err;
}

static void __exit dip_exit(void)
{
	dip_netlink_exit();
	dip_target_exit();
	dip_links_exit();
}

module_init(dip_init);
module_exit(dip_exit);

MODULE_DESCRIPTION("netssi: netfilter data path for cluster-wide virtual IPs");
MODULE_LICENSE("GPL");
MODULE_VERSION(__stringify(DIP_ABI)); /* version of the table layout */
MODULE_ALIAS_GENL_FAMILY(SSI_DIP_FAMILY);
MODULE_INFO(import_ns, "BPF_INTERNAL"); /* for bpf_map_get(); MODULE_IMPORT_NS() differs between kernels */
