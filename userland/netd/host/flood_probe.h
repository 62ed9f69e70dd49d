/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Frames that try whether a segment floods a MAC. They have an EtherType for local experiments, so no stack answers them. The
 * kernel counts those that come; nobody is woken and none is read.
 */
#ifndef SSI_FLOOD_PROBE_H
#define SSI_FLOOD_PROBE_H

#include <stdint.h>

/* Who sends them, see datapath/flood.c. */
enum flood_kind { FLOOD_JUDGE = 1, FLOOD_ECHO };

/* A socket on the interface that counts nothing yet; -errno. */
int flood_probe_open(int ifindex);
/* From now on it counts those of one kind to `mac`. 0 or -errno. */
int flood_probe_listen(int fd, const uint8_t mac[6], enum flood_kind kind);
/* How many since the last call. */
unsigned int flood_probe_heard(int fd);
/* How many of the n have left. */
unsigned int flood_probe_send(int fd, const uint8_t to[6], const uint8_t from[6], enum flood_kind kind,
			      unsigned int n);

#endif
