/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The hold queue. The tc programs redirect packets for a held port to this device, where they wait. They
 * are later reinjected through the same device, whose ingress program passes them to the VIP's interface.
 * With the ssi_core module, packets wait in the kernel (hold_core.c, ssi/core.h). Without it, the device is
 * a TAP and they wait in netd (hold_tap.c).
 *
 * A port is open, held or releasing. While it is releasing, the queue is reinjected in order and new
 * packets are appended to it. ssi/core.h describes the limits and timeouts of both implementations. Event
 * loop thread only.
 */
#ifndef SSI_HOLD_H
#define SSI_HOLD_H

#include <stdint.h>
#include <uv.h>

#include "userland/netd/system/net/ipaddr.h"

#define HOLD_DEVICE "ssi-hold"

struct hold;

struct hold_key {
	struct ipaddr addr; /* the VIP */
	uint8_t proto;
	uint16_t port; /* host byte order */
};

/* Creates the device, or takes over that of a previous netd. */
int hold_open(struct hold **out, uv_loop_t *loop);
/* If `remove` is set, also deletes the device. */
void hold_close(struct hold *h, bool remove);
/* Deletes the device left by a previous netd. */
int hold_remove(void);
int hold_ifindex(const struct hold *h);
/* Returns the name of the implementation: "ssi_core" or "tap". */
const char *hold_name(const struct hold *h);
/*
 * Brings the device back up if something took it down. Returns false if it was deleted; the caller must
 * then close and reopen the queue.
 */
bool hold_keep(struct hold *h);

/* Starts queueing the port's packets. Call before setting its slot to HOLD. */
int hold_begin(struct hold *h, struct hold_key key, const char *app);
/*
 * Reinjects the queued packets. `opened` is called, immediately or later, when the queue is empty, and must
 * open the port's slot. Packets already on their way to the queue are still passed on after that.
 */
typedef void hold_opened_fn(void *arg, struct hold_key key);
void hold_release(struct hold *h, struct hold_key key, hold_opened_fn *opened, void *arg);
/* Drops the queued packets because another node serves the port. */
void hold_discard(struct hold *h, struct hold_key key);
bool hold_is_held(const struct hold *h, struct hold_key key);

struct hold_stats {
	uint64_t packets;    /* packets queued since the hold began */
	uint64_t dropped;    /* packets dropped as duplicates, as too old, or for lack of space */
	uint64_t duplicates; /* dropped packets that repeat a queued segment, so nothing is lost */
	uint32_t ms_max;     /* longest time that a packet was queued */
};
/* Returns the application's statistics for the holds not reported by an earlier call. */
void hold_stats(struct hold *h, const char *app, struct hold_stats *out);

#endif
