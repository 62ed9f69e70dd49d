/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The range of inter-node protocol versions that this netd supports. A hello contains the range ("vmin",
 * "v"), and nodes whose ranges do not overlap refuse each other. The maximum is this release's feature level,
 * and the minimum is that of the previous release, which allows rolling upgrades.
 *
 * The protocol runs inside TLS. The hello (secure.h) is followed, depending on its purpose, by peer frames
 * (peer_int.h), Raft messages in libraft's format (kddm_message.h), or a byte stream.
 */
#ifndef SSI_MEMBER_VERSION_H
#define SSI_MEMBER_VERSION_H

#include <jansson.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/tables/engine/feature_level.h"

#define MEMBER_PROTOCOL	    LEVEL_0_7
#define MEMBER_PROTOCOL_MIN LEVEL_0_6

#define MEMBER_VERSION_REMEDY                                                                       \
	"run the same or adjacent versions of netssi on all nodes: upgrade one release at a time, " \
	"or all nodes at the same time"

extern const unsigned int member_protocol;
extern const unsigned int member_protocol_min;

/* Returns the highest protocol version that both nodes support, or 0 if there is none. */
static inline unsigned int member_common_protocol_version(json_t *hello)
{
	json_int_t v = field_int(hello, "v");
	json_t *min = json_object_get(hello, "vmin");
	json_int_t vmin = min ? json_integer_value(min) : v, common;

	common = v < (json_int_t)member_protocol ? v : (json_int_t)member_protocol;
	if (v < 1 || vmin < 1 || vmin > v || common < vmin || common < (json_int_t)member_protocol_min)
		return 0;
	return (unsigned int)common;
}

#endif
