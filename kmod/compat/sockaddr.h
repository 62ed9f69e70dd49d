/* SPDX-License-Identifier: GPL-2.0 */
/* Since 6.19, the in-kernel bind and connect functions take a struct sockaddr_unsized. */
#ifndef SSI_COMPAT_SOCKADDR_H
#define SSI_COMPAT_SOCKADDR_H

#include <linux/version.h>

#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 19, 0)
#define ssi_sockaddr sockaddr_unsized
#else
#define ssi_sockaddr sockaddr
#endif

#endif
