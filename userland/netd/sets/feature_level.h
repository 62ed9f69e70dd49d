/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What a node can do. A release that adds a replicated table or a request between nodes adds a level. The
 * level is also the protocol version in a node's hello (member/member_version.h).
 */
#ifndef SSI_FEATURE_LEVEL_H
#define SSI_FEATURE_LEVEL_H

enum feature_level {
	LEVEL_0_2 = 1,
	LEVEL_0_3, /* the tables `data`, `services` and `volumes` */
};

#endif
