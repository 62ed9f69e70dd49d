/* SPDX-License-Identifier: GPL-2.0 */
/* The device whose files are carriers and filters, and their list in /proc/net; see ssi/carrier.h. */
#ifndef DYNSTREAM_CARRIER_DEVICE_H
#define DYNSTREAM_CARRIER_DEVICE_H

#include <linux/init.h>

int __init carrier_device_init(void);
void carrier_device_exit(void);

#endif
