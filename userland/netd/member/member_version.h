/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The range of inter-node protocol versions that this netd supports. A hello contains the range ("vmin",
 * "v"), and two nodes use the highest version they have in common. A release that changes the wire or log
 * format raises the maximum and keeps supporting the previous version, which allows rolling upgrades.
 *
 * Protocol 1 runs inside TLS. The hello (secure.h) is followed, depending on its purpose, by peer frames
 * (peer_int.h), Raft messages in libraft's format (kddm_message.h), or a byte stream.
 */
#ifndef SSI_MEMBER_VERSION_H
#define SSI_MEMBER_VERSION_H

#include <jansson.h>

#define MEMBER_PROTOCOL	    1
#define MEMBER_PROTOCOL_MIN 1

extern const unsigned int member_protocol;
extern const unsigned int member_protocol_min;

/* Returns the highest protocol version that both nodes support, or 0 if there is none. */
static inline unsigned int member_version_common(json_t *hello)
{
	json_int_t v = json_integer_value(json_object_get(hello, "v"));
	json_t *min = json_object_get(hello, "vmin");
	json_int_t vmin = min ? json_integer_value(min) : v, common;

	common = v < (json_int_t)member_protocol ? v : (json_int_t)member_protocol;
	if (v < 1 || vmin < 1 || vmin > v || common < vmin || common < (json_int_t)member_protocol_min)
		return 0;
	return (unsigned int)common;
}

#endif
