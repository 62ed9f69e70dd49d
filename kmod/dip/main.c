// SPDX-License-Identifier: GPL-2.0
/* dip: the data path of the distributed IP in netfilter's hooks. See ssi/dip_netfilter.h. */
#include <linux/module.h>
#include <linux/stringify.h>
#include <net/genetlink.h>

#include "links.h"
#include "netlink.h"

static int __init dip_init(void)
{
	int err = dip_links_init();

	if (err)
		return err;
	err = dip_netlink_init();
	if (err)
		dip_links_exit();
	return err;
}

static void __exit dip_exit(void)
{
	dip_netlink_exit();
	dip_links_exit();
}

module_init(dip_init);
module_exit(dip_exit);

MODULE_DESCRIPTION("netssi: one address on many machines, in netfilter's hooks");
MODULE_LICENSE("GPL");
MODULE_VERSION(__stringify(DIP_ABI)); /* of the tables that it reads */
MODULE_ALIAS_GENL_FAMILY(SSI_DIP_FAMILY);
MODULE_INFO(import_ns, "BPF_INTERNAL"); /* bpf_map_get(); MODULE_IMPORT_NS() differs between kernels */
