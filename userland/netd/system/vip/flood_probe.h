/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Probe frames that test whether a segment floods a MAC. They use the local experimental EtherType, so no
 * network stack responds. The kernel counts them, and they are never read.
 */
#ifndef SSI_FLOOD_PROBE_H
#define SSI_FLOOD_PROBE_H

#include <stdint.h>

/* The sender's role: the test coordinator or the echoing node. See datapath/director/flood.c. */
enum flood_kind { FLOOD_COORDINATOR = 1, FLOOD_ECHO };

/* Returns a socket on the interface that counts nothing yet, or -errno. */
int flood_probe_open(int ifindex);
/* Starts counting frames of one kind sent to `mac`. Returns 0 or -errno. */
int flood_probe_listen(int fd, const uint8_t mac[6], enum flood_kind kind);
/* Returns the number of frames received since the last call. */
unsigned int flood_probe_received(int fd);
/* Sends `n` frames and returns how many were sent. */
unsigned int flood_probe_send(int fd, const uint8_t to[6], const uint8_t from[6], enum flood_kind kind,
			      unsigned int n);

#endif
