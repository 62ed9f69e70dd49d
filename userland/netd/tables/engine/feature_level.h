/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What a node can do. Each release adds a level, which is also the protocol version in a node's hello
 * (membership/rules/member_version.h).
 */
#ifndef SSI_FEATURE_LEVEL_H
#define SSI_FEATURE_LEVEL_H

enum feature_level {
	LEVEL_0_2 = 1,
	LEVEL_0_3, /* the tables `data`, `services` and `volumes` */
	LEVEL_0_4, /* the table `kept`, --after and `netctl shutdown` */
	LEVEL_0_5, /* the tables `suspended` and `shadows` */
	LEVEL_0_6,
	LEVEL_0_7,
};

#endif
