/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The full reply of ssi-streams to STREAMS_HERE. ssi-streams outlives an upgrade of netd, so netd cannot infer
 * its features. Release 0.2 sends only `error`.
 */
#ifndef SSI_STREAMS_FEATURES_H
#define SSI_STREAMS_FEATURES_H

#include <stdint.h>

#define STREAMS_RECREATES_PENDING 1 /* it can recreate unaccepted loopback TCP connections */

struct streams_reply {
	int32_t error;
	uint32_t features;
};

#endif
