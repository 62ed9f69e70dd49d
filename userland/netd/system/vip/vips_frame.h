/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Builds and parses the frames for VIPs: duplicate address probes (ARP request, neighbour solicitation),
 * announcements (gratuitous ARP, neighbour advertisement), and those of the test in datapath/reach/reach.h.
 */
#ifndef SSI_VIPS_FRAME_H
#define SSI_VIPS_FRAME_H

#include <net/ethernet.h>
#include <stddef.h>

#include "userland/netd/system/net/ipaddr.h"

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

/* Builds the ARP request or neighbour solicitation with which the host `own` resolves `addr`. */
struct vips_frame vips_frame_resolve(const struct ipaddr *own, const struct ipaddr *addr,
				     const uint8_t from[6]);
/* Returns true if the frame is the reply of `addr` to such a request. */
bool vips_frame_is_reply(const uint8_t *data, size_t len, const struct ipaddr *addr);
/* Builds a packet of the IP protocol DIP_PROTO_PROBE. */
struct vips_frame vips_frame_reach(const struct ipaddr *own, const struct ipaddr *addr, const uint8_t from[6],
				   const uint8_t to[6]);
/* Returns a packet socket that receives the ARP replies for `addr`, or nothing if that is IPv6, or -errno. */
int vips_frame_reply_socket(const struct ipaddr *addr, int ifindex);
/* Sends a frame with this packet mark. Returns 0 or -errno. */
int vips_frame_send(int fd, const struct vips_frame *f, int ifindex, uint32_t mark);

#define TAP_PROBE   0x01 /* a vips_frame_reach() packet for the VIP */
#define TAP_CONTROL 0x02 /* one from the given MAC for another address */
#define TAP_RESOLVE 0x04 /* ARP or a neighbour solicitation from that MAC */

/* Returns a packet socket that receives these frames before tc does, or -errno. It slows all traffic a little. */
int vips_frame_tap(int ifindex);
/* Reads all frames of the socket and returns their kinds. */
unsigned int vips_frame_tap_read(int fd, const struct ipaddr *vip, const uint8_t from[6]);

#endif
