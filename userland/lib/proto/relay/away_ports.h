/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file in which netd lists the localhost ports of this node that applications on other nodes serve.
 * ssi-streams reads it while netd is down, to tell these ports from closed ones. The file is absent if there
 * are no such ports.
 */
#ifndef SSI_AWAY_PORTS_H
#define SSI_AWAY_PORTS_H

#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

#define AWAY_PORTS_FILE STREAMS_SOCKET ".away"

/* One bit per port: bit `port % 8` of byte `port / 8`. */
struct away_ports {
	uint8_t tcp[65536 / 8], udp[65536 / 8];
};

#endif
