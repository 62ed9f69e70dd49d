/* SPDX-License-Identifier: GPL-2.0 */
/* Since 7.x, kfunc arguments are always trusted and KF_TRUSTED_ARGS no longer exists. */
#ifndef SSI_COMPAT_KFUNC_H
#define SSI_COMPAT_KFUNC_H

#include <linux/btf.h>

#ifndef KF_TRUSTED_ARGS
#define KF_TRUSTED_ARGS 0
#endif

#endif
