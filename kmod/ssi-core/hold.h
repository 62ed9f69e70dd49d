/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The hold queue buffers the packets of a port while the port migrates. ssi/core.h describes its behaviour.
 */
#ifndef SSI_CORE_HOLD_H
#define SSI_CORE_HOLD_H

#include <linux/in6.h>
#include <linux/types.h>
#include <ssi/core.h>

struct net;
struct net_device;
struct netlink_ext_ack;

struct hold_key {
	struct in6_addr addr; /* IPv4 addresses are IPv4-mapped */
	u16 port;	      /* host order */
	u8 proto;
	u8 pad;
};

/* The state of a held port, as reported to user space. */
struct hold_info {
	struct hold_key key;
	enum ssi_hold_state state;
	u32 waiting; /* queued packets */
	u32 held_ms;
	u64 reasons[SSI_HOLD_REASON_COUNT];
};

int __init hold_init(void);
void hold_exit(void);

/*
 * Return the hold queue device with this ifindex; release it with dev_put(). Returns ERR_PTR(-ENODEV) or
 * ERR_PTR(-EINVAL) with an extack message. May sleep.
 */
struct net_device *hold_dev_get(struct net *net, u32 ifindex, struct netlink_ext_ack *extack);

/*
 * These four functions may sleep and are serialized per queue. They return -ENODEV if the device is being
 * removed and -ENOENT if the port is unknown.
 */
int hold_begin(struct net_device *dev, const struct hold_key *key);
int hold_release(struct net_device *dev, const struct hold_key *key, u32 budget, struct hold_info *out);
int hold_discard(struct net_device *dev, const struct hold_key *key);
int hold_get(struct net_device *dev, const struct hold_key *key, struct hold_info *out);
/* Get the n-th port, in no particular order. Returns -ENOENT after the last one. */
int hold_get_nth(struct net_device *dev, unsigned long n, struct hold_info *out);

#endif
