/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Replicated state about how frames reach a VIP. It is stored as text in the table `conf`. ID
 * identifies one instance of the VIP.
 *
 *   vip/ID/NODE    "MAC near|far [SUBNET]"     that node's interface; owned by the node
 *   vip/ID/NODE/fault  "CAUSE TEXT"            why clients cannot reach that node (reach.h); owned by it
 *   vip/ID/NODE/serve  "ROLE CAUSE OUTSIDE PASSED MISSES"  its state (serve.h); owned by it
 *   vip/ID/NODE/route  "leaving|announced|preferred"  its route to a routed VIP (routed.h); owned by it
 *   vip/ID/front   "FORMER taking|has|failed [owner|hooks]"  owned by the director; FORMER is its predecessor or 0
 *
 * The log entry that declares a node failed also removes the entries it owns. Event loop thread only.
 */
#ifndef SSI_DIRECTOR_ENTRIES_H
#define SSI_DIRECTOR_ENTRIES_H

#include <stdint.h>

#include "userland/netd/datapath/serve/serve_text.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/tables/engine/kddm.h"

struct datapath;
struct vip;
struct vip_record;

#define AUTO_REASON "the mode auto always uses a director"

struct link_entry {
	uint8_t mac[6];
	bool far;	       /* the interface is not on the VIP's subnet */
	struct ipaddr segment; /* see struct vip */
};

enum route_state {
	ROUTE_NONE,
	ROUTE_LEAVING, /* the route is withdrawn, but packets may still arrive */
	ROUTE_ANNOUNCED,
	ROUTE_PREFERRED,
};

struct fault_entry {
	enum serve_fault fault;
	char text[200];
};

enum director_step { DIRECTOR_TAKING, DIRECTOR_HAS, DIRECTOR_FAILED };

/* What keeps a VIP with its director; see director_follow.h. */
enum director_tie { TIE_NONE, TIE_OWNER, TIE_HOOKS };

struct director_entry {
	uint32_t node; /* the director, or 0 */
	uint32_t former;
	enum director_step step; /* progress of its takeover hooks */
	enum director_tie tie;
};

struct kddm_set *director_entries(const struct datapath *dp);
/* Returns true if a change to this `conf` entry can affect the directors. */
bool director_entry_matters(const struct kddm_object *obj);

/* Returns false if the node does not expose the VIP or has no carrier. */
bool link_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node, struct link_entry *out);
/* These return all zeros if the entry does not exist. */
struct fault_entry fault_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node);
struct serve_entry serve_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node);
enum route_state route_entry_get(const struct datapath *dp, const struct vip *v, uint32_t node);
struct director_entry director_entry_get(const struct datapath *dp, const struct vip *v);

/*
 * Each function adds a compare-and-set of the entry to a batch, or its removal if `e` is NULL. Returns 1 if
 * added, 0 if the entry is already up to date, or -errno.
 */
int link_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		   const struct link_entry *e);
int fault_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		    const struct fault_entry *e);
int serve_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		    const struct serve_entry *e);
int route_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v, enum route_state state);
int director_entry_put(struct datapath *dp, struct kddm_batch *b, const struct vip *v,
		       const struct director_entry *e);
/*
 * COMPAT(0.6): its nodes flood a VIP in mode `auto`, unless the entry vip/ID/way says otherwise. This writes the value
 * with which they use a director and stop testing the network. It does nothing in the other modes.
 */
int director_require_of_old_nodes(struct datapath *dp, struct kddm_batch *b, const struct vip_record *vip);
/* Adds the removal of the entries of deleted VIPs to a batch. Returns their number or -errno. */
int director_entries_sweep(struct datapath *dp, struct kddm_batch *b);

#endif
