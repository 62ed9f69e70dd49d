/* SPDX-License-Identifier: GPL-2.0 */
/* Release version of all programs, and version of the protocol between netctl and netd. */
#ifndef SSI_VERSION_H
#define SSI_VERSION_H

#define SSI_VERSION	 "0.7.0"
#define SSI_CTL_PROTOCOL 1 /* increment when an old netctl would misread a new netd */

#endif
