/* SPDX-License-Identifier: GPL-2.0 */
/* Makes bind() fail for the localhost ports that programs with the same home have on other nodes. */
#ifndef SSI_STREAMS_TAKEN_PORTS_H
#define SSI_STREAMS_TAKEN_PORTS_H

#include <jansson.h>

/* Apply the "ports" of all homes in netd's view (lib/proto/relay/socket_names.h). */
void taken_ports_update(json_t *view);

#endif
