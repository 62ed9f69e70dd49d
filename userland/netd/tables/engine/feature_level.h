/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What a node can do. Each release adds a level, which is also the protocol version in a node's hello
 * (membership/rules/member_version.h). Stored records may name the lower levels of earlier releases.
 */
#ifndef SSI_FEATURE_LEVEL_H
#define SSI_FEATURE_LEVEL_H

enum feature_level {
	LEVEL_0_6 = 5,
	LEVEL_0_7,
};

#endif
