/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The character device whose open files are carriers or filters, and their list in /proc/net. See
 * ssi/carrier.h.
 */
#ifndef DYNSTREAM_CARRIER_DEVICE_H
#define DYNSTREAM_CARRIER_DEVICE_H

#include <linux/init.h>

int __init carrier_device_init(void);
void carrier_device_exit(void);

#endif
