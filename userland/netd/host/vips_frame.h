/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Builds and parses the broadcast and multicast frames for VIPs: duplicate address probes (ARP request,
 * neighbour solicitation) and announcements (gratuitous ARP, neighbour advertisement).
 */
#ifndef SSI_VIPS_FRAME_H
#define SSI_VIPS_FRAME_H

#include <net/ethernet.h>
#include <stdbool.h>
#include <stddef.h>

#include "ipaddr.h"

#define VIPS_FRAME_MAX 96

struct vips_frame {
	uint8_t data[VIPS_FRAME_MAX];
	size_t len;
};

/*
 * Builds a probe. As RFC 5227 and RFC 4862 require, the sender address is zero, so neighbour caches are not
 * affected.
 */
struct vips_frame vips_frame_probe(const struct ipaddr *addr, const uint8_t from[6]);
/*
 * Builds an unsolicited announcement of `mac` with Ethernet source `from`. For ARP, `answer` selects a
 * reply instead of a request.
 */
struct vips_frame vips_frame_announce(const struct ipaddr *addr, const uint8_t mac[6], const uint8_t from[6],
				      bool answer);
/* If the frame's sender uses `addr`, returns the MAC that it advertises. Otherwise returns NULL. */
const uint8_t *vips_frame_owner(const uint8_t *data, size_t len, const struct ipaddr *addr);
/*
 * Returns a packet socket on the interface that receives only ARP or neighbour discovery frames, or -errno.
 */
int vips_frame_socket(uint8_t family, int ifindex);

#endif
