// SPDX-License-Identifier: GPL-2.0
/*
 * The dynstream module provides the TCP bypass between programs on one machine (ssi/dynstream.h) and relays
 * streams between machines (ssi/carrier.h).
 */
#include <linux/module.h>
#include <linux/stringify.h>

#include "relay/carrier_device.h"
#include "groups.h"
#include "netlink.h"
#include "sockets.h"

static int __init dynstream_init(void)
{
	int err;

	err = groups_init();
	if (err)
		return err;
	err = sockets_init();
	if (err)
		goto undo_groups;
	err = carrier_device_init();
	if (err)
		goto undo_sockets;
	/* Register netlink last, because from then on sockets can be given this module's proto_ops. */
	err = dynstream_netlink_init();
	if (err)
		goto undo_carriers;
	return 0;

undo_carriers:
	carrier_device_exit();
undo_sockets:
	sockets_exit();
undo_groups:
	groups_exit();
	return err;
}

static void __exit dynstream_exit(void)
{
	dynstream_netlink_exit();
	carrier_device_exit();
	sockets_exit();
	groups_exit();
}

module_init(dynstream_init);
module_exit(dynstream_exit);

MODULE_DESCRIPTION("netssi: local TCP bypass and stream relay between nodes");
MODULE_LICENSE("GPL");
MODULE_VERSION(__stringify(SSI_DYNSTREAM_VERSION)); /* netlink protocol version */
