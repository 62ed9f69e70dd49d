/* SPDX-License-Identifier: GPL-2.0 */
/* Lists the UNIX sockets of this node, and writes those that other nodes need to SOCKET_NAMES_PUBLISHED. */
#ifndef SSI_STREAMS_PUBLISH_H
#define SSI_STREAMS_PUBLISH_H

#include <jansson.h>

/* The result of the last publish_scan(), in the format of "names" in ckpt/external/home_list.h. */
extern json_t *node_sockets;

/* Return true if `node_sockets` has changed. */
bool publish_scan(void);
/* A scan that takes too long continues in the background. The second function then returns like publish_scan(). */
bool publish_scan_is_late(void);
bool publish_take_late_scan(void);
/* Write the file, unless it would not change. */
void publish(void);

#endif
