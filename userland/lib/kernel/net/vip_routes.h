/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel table whose routes a routing daemon announces: one host route for each routed VIP that this node
 * accepts. No rule refers to the table, so its routes affect no packet. netd writes it, and ssi-fence empties it.
 */
#ifndef SSI_VIP_ROUTES_H
#define SSI_VIP_ROUTES_H

#include <stddef.h>
#include <stdint.h>

#define VIP_ROUTES_TABLE 7949
#define VIP_ROUTES_PROTO 77

/* The routing daemons' configurations in docs/examples depend on these values. */
#define VIP_METRIC_PREFERRED 100
#define VIP_METRIC_NORMAL    200

/* It has no padding, so that memcmp() can compare it. */
struct vip_route {
	uint32_t af, metric;
	uint8_t addr[16]; /* IPv4 uses the first four bytes, and the rest is zero */
};

/*
 * Adds the missing routes, and then deletes all others with VIP_ROUTES_PROTO, so a change of the metric never
 * withdraws a VIP. Returns 0 or the first -errno.
 */
int vip_routes_set(const struct vip_route *wanted, size_t n);

#endif
