/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The directions in which an application's loopback TCP traffic is blocked during a migration. See
 * userland/lib/hush.h.
 */
#ifndef SSI_HUSH_WAY_H
#define SSI_HUSH_WAY_H

enum hush_way {
	HUSH_NOT,
	HUSH_IN,   /* block incoming packets */
	HUSH_BOTH, /* block incoming and outgoing packets */
};

#endif
