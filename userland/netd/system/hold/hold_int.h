/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Interface between hold.h and its two implementations. To add another, define a struct hold_ops in its own
 * file and try it in hold_open().
 */
#ifndef SSI_HOLD_INT_H
#define SSI_HOLD_INT_H

#include "hold.h"

struct hold_ops {
	const char *name;
	void (*close)(struct hold *h, bool remove);
	bool (*keep)(struct hold *h);
	int (*begin)(struct hold *h, struct hold_key key, const char *app);
	void (*release)(struct hold *h, struct hold_key key, hold_opened_fn *opened, void *arg);
	void (*discard)(struct hold *h, struct hold_key key);
	void (*stats)(const struct hold *h, const char *app, struct hold_stats *out);
};

/* A port that is or recently was held. Must be the first member of an implementation's per-port struct. */
struct hold_port {
	struct hold_port *next;
	struct hold_key key;
	enum { HOLD_OPEN, HOLD_HELD, HOLD_RELEASING } state;
	char app[64];
	bool told;		/* its statistics were already reported or discarded */
	hold_opened_fn *opened; /* in state HOLD_OPEN, set only if the port was released */
	void *opened_arg;
};

/* Must be the first member of an implementation's queue struct. */
struct hold {
	const struct hold_ops *ops;
	int ifindex;
	struct hold_port *ports; /* newest first */
};

static inline bool hold_same_key(struct hold_key a, struct hold_key b)
{
	return ipaddr_equal(&a.addr, &b.addr) && a.port == b.port && a.proto == b.proto;
}

struct hold_port *hold_port_find(const struct hold *h, struct hold_key key);
/* Marks the port as held, allocating a zeroed entry of `size` bytes if there is none. */
struct hold_port *hold_port_hold(struct hold *h, struct hold_key key, const char *app, size_t size);
/* Marks the port as releasing. If it is already open, calls `opened` and returns NULL. */
struct hold_port *hold_port_release(struct hold *h, struct hold_key key, hold_opened_fn *opened, void *arg);
void hold_port_open(struct hold_port *p);
/* Unlinks and returns an open port beyond the retention limit, or NULL. */
struct hold_port *hold_port_too_many(struct hold *h);

int hold_tap_open(struct hold **out, uv_loop_t *loop);
/* Returns -ENOENT if ssi_core is not available, or -EPROTONOSUPPORT if it is from another release. */
int hold_core_open(struct hold **out, uv_loop_t *loop);

/* Disables IPv6 on the device, which would otherwise send packets of its own. */
void hold_device_quiet(void);

#endif
