/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the nodes agree on about the way of frames to a cluster address. Entries of the set `conf`, which every release
 * replicates, as text. ID names one life of the address.
 *
 *   vip/ID/NODE    "MAC near|far"                 that node's interface; owned by it
 *   vip/ID/way     "shared|front RATE WHY"        what `auto` has found (flood.c)
 *   vip/ID/front   "FORMER taking|has|failed"     its owner is the front; FORMER was it, or 0
 *
 * What a node owns goes with its death, by the entry that says so. One thread: the loop.
 */
#ifndef SSI_FRONT_ENTRIES_H
#define SSI_FRONT_ENTRIES_H

#include <stdbool.h>
#include <stdint.h>

#include "userland/netd/sets/kddm.h"

struct datapath;
struct vip;

struct link_entry {
	uint8_t mac[6];
	bool far; /* the interface is not on the address's network */
};

enum way { WAY_UNKNOWN, WAY_SHARED, WAY_FRONT };

struct way_entry {
	enum way way;
	unsigned int rate; /* frames a second at which the segment was found not to flood */
	char why[200];
};

enum front_step { FRONT_TAKING, FRONT_HAS, FRONT_FAILED };

struct front_entry {
	uint32_t node; /* 0: there is none */
	uint32_t former;
	enum front_step step; /* of its takeover hooks */
};

struct kddm_set *front_entries(const struct datapath *dp);
/* Is a change of this object of that set one that fronts follow? */
bool front_entry_matters(const struct kddm_object *obj);

/* False: the node does not expose the address, has no carrier there, or is of a release without fronts. */
bool link_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node, struct link_entry *out);
struct way_entry way_entry_get(const struct datapath *dp, const struct vip *v);
struct front_entry front_entry_get(const struct datapath *dp, const struct vip *v);

/*
 * Each adds to a batch what makes the entry so, unless somebody else changes it first; NULL removes it. 1: added, 0: it is
 * so already, or -errno. Link and front are this node's.
 */
int link_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		   const struct link_entry *e);
int way_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v, const struct way_entry *e);
int front_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		    const struct front_entry *e);
/* ... what removes those of addresses that are gone: how many, or -errno. */
int front_entries_sweep(struct datapath *dp, struct kddm_batch *b);

#endif
