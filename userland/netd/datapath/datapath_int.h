/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the parts of the data path share; private to datapath*.c, vips*.c, outports.c and
 * half_open.c. See datapath.h. One thread: the loop.
 *
 *   datapath.c          life: the lease, the fence, following the sets
 *   datapath_load.c     programs and tables into the kernel, and out
 *   datapath_state.c    ... how far that is
 *   datapath_attach.c   what is attached once, whatever the addresses
 *   datapath_nodes.c    the set `nodes` -> homes and MACs of peers
 *   datapath_ports.c    the sets `ports` and `blocks` -> slots
 *   datapath_groups.c   ... of ports that several nodes serve
 *   group_pulse.c       ... and whether the others of them are heard
 *   datapath_opening.c  new claims of this node, until their home knows of them
 *   datapath_hold.c     held ports of applications that move
 *   datapath_flows.c    the set `flows` -> connections that stay where their port has been
 *   half_open.c         handshakes under way when their port moves
 *   outports.h          the set `blocks` -> which source ports programs get
 *   vips.c              the set `vips`  -> addresses, routes, programs on interfaces
 *   vips_hooks.h        BPF programs on their interfaces, or the module dip
 *   vips_xdp.c          native XDP on their interfaces, one node after the other
 *   front.h             addresses whose frames come to one node, which sends them on
 *   vips_cmd.c          vip-add, vip-del, vips
 *   vips_check.c        can this node expose an address?
 *   vips_probe.c        is an address free? it is ours
 *   datapath_kept.c     connections that are kept for a checkpoint
 *   datapath_ask.c      one question to all nodes
 */
#ifndef SSI_DATAPATH_INT_H
#define SSI_DATAPATH_INT_H

#include <linux/types.h>
#include <uv.h>

#include "datapath.h"
#include "datapath_ask.h"
#include "datapath_flows.h"
#include "datapath_groups.h"
#include "datapath_state.h"
#include "front.h"
#include "vips.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/host/beat.h"
#include "userland/netd/host/claim_lsm.h"
#include "userland/netd/host/dip_bpf.h"
#include "userland/netd/host/hold.h"
#include "userland/netd/host/ipaddr.h"
#include "userland/netd/host/rtnl.h"
#include "userland/netd/host/sockdiag.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/sets/nodes.h"
#include "userland/netd/sets/objects.h"

#define DATAPATH_ERROR 256

#define VIP_STARTING "starting" /* a state */

/* A port with connections that stay, see datapath_flows.c. */
struct flow_port {
	struct flow_port *next;
	struct port_key key;
	size_t all, here; /* how many there are, and on this node */
};

struct datapath {
	struct netd *netd;
	const struct datapath_events *events;
	enum datapath_state state;
	struct dip_bpf *bpf;		/* NULL: not loaded */
	struct claim_lsm *lsm;		/* NULL: programs do not wait in listen() */
	char lsm_error[DATAPATH_ERROR]; /* why not */
	struct hold *hold;		/* NULL: no queue, moves lose packets */
	enum vip_hooks queue_hooks;	/* on its device */
	struct dip_loading module;
	struct rtnl *rtnl, *watch;
	struct sockdiag *diag;
	bool synced;
	bool behind; /* the sets show the past */
	struct load_waiter *waiters;
	bool leftovers;	   /* of an earlier netd may be pinned */
	bool outdated;	   /* the tables are those of a life that is over: no lease in them */
	uint64_t slice;	   /* control group (inode) that the hooks are on */
	uint64_t lease_ns; /* CLOCK_MONOTONIC */
	bool lease_known;  /* by this netd */
	struct vip vips[DATAPATH_VIPS];
	struct deferred *deferred; /* datapath_hold.c */
	struct opening *openings;  /* datapath_opening.c */
	struct flow_port *flow_ports;
	struct {		      /* sets have a bit for each group of the tables */
		uint64_t pulsed;      /* this node has a member, or is the front or its deputy */
		uint64_t untold;      /* its member has stood in where the ring does not say so */
		unsigned int forgets; /* see datapath_group_forget_begin() */
		struct front_pair fronts[DIP_GROUPS];
		struct group_pulse *pulse;
	} groups;
	bool comers;	/* ports are about to come to this node */
	bool postponed; /* the kernel could not be asked about an address */
	struct outports *outports;
	struct front *front;
	struct flood *flood;
	int tunnel_error;		    /* why nodes behind a router are not reached: -errno, or 0 */
	uint16_t lessee[BLOCKS];	    /* who has a block of source ports, 0: nobody */
	bool gives[BLOCKS];		    /* ... and gives a port of it to who asks */
	uint8_t pushed_mac[6];		    /* told to the peers */
	uint8_t told_mac[NODES_MAX + 1][6]; /* by them */
	bool push_pending;
	uv_poll_t watch_poll;
	uv_timer_t settle; /* netlink said something: look soon */
	uv_timer_t retry;  /* what failed is tried again */
	uv_timer_t flows_look, kept_look;
	uv_timer_t half_open;
	struct beat xdp_tick;
	struct xdp_turn {
		enum { TURN_NONE, TURN_LEASES, TURN_LINK } step;
		uint64_t since_ms;   /* uv_now(): the step began */
		uint64_t granted_ms; /* not all had their long leases then */
		uint64_t asked_ms;   /* something was sent to the cluster */
		uint64_t later_ms;   /* not before */
	} xdp_turn;
	int handles;
	char error[DATAPATH_ERROR];
};

/* datapath.c */
__attribute__((format(printf, 2, 3))) void datapath_set_error(struct datapath *dp, const char *fmt, ...);
/* Handles of the loop and work in threads keep the memory: dp->handles. */
void datapath_put(struct datapath *dp);
void datapath_settle(struct datapath *dp); /* look at the addresses soon */
void datapath_write_lease(struct datapath *dp);
/* Call when the tables are loaded, or synchronised: once both are true they say what the sets say. */
void datapath_renewed(struct datapath *dp);

/* datapath_load.c */
/* Something happened that dp->state follows from. */
void datapath_step(struct datapath *dp, enum datapath_event event);
/* Programs and tables, nothing attached: 0 loaded, -EINPROGRESS, or why not (dp->error). */
int datapath_load(struct datapath *dp);
/* While in progress: call fn(arg) at the end, unless netd ends before. */
int datapath_load_wait(struct datapath *dp, void (*fn)(void *arg), void *arg);
void datapath_unload(struct datapath *dp);

/* datapath_attach.c */
int datapath_attach(struct datapath *dp);
void datapath_detach(struct datapath *dp);
void datapath_open_hold(struct datapath *dp);
void datapath_keep_hooks(struct datapath *dp);
void datapath_keep_hold(struct datapath *dp);

/* datapath_nodes.c */
void datapath_nodes_start(struct datapath *dp);
void datapath_nodes_apply(struct datapath *dp);
void datapath_nodes_peers(struct datapath *dp); /* their MACs only */
/* The MAC that a node has told for all its addresses, else that of its cluster interface; zeros: none is known. */
const uint8_t *datapath_nodes_mac(const struct datapath *dp, const struct node_info *info);
/* Our MAC on the VIPs' segment may have changed: tell the peers. */
void datapath_nodes_push(struct datapath *dp);

/* datapath_ports.c */
void datapath_ports_start(struct datapath *dp);
/* The VIP of a port where it is exposed on this node, or NULL. */
const struct vip *datapath_ports_vip(struct datapath *dp, const struct port_key *k);
/* All ports of one VIP, or of all; one port. */
void datapath_ports_apply(struct datapath *dp, const struct vip *only);
void datapath_ports_look(struct datapath *dp, const struct port_key *k);
/* The port is that of pv->node; releasing: what was held for it is still on its way to the sockets. */
void datapath_ports_own(struct datapath *dp, const struct vip *v, const struct port_key *k,
			const struct port_value *pv, uint16_t epoch, bool releasing);
/* The port is another's now: what was held goes. */
void datapath_ports_hold_over(struct datapath *dp, const struct vip *v, const struct port_key *k);

/* datapath_groups.c */
/* The table of one such port, or of all, as the sets and the pulse say. */
void datapath_group_look(struct datapath *dp, const struct port_key *k);
void datapath_groups_look(struct datapath *dp);
/* Before its slot is another's. */
void datapath_group_ended(struct datapath *dp, const struct port_key *k);
/* ... of all of an address, before it is exposed no more. */
void datapath_groups_withdraw(struct datapath *dp, const struct vip *v);
/* A fill of kddm_write.h: where this node has stood in. */
int datapath_groups_tell(struct datapath *dp, struct kddm_batch *b);

static inline bool port_is_udp(const struct port_key *k)
{
	return k->proto == IPPROTO_UDP;
}

static inline struct hold_key datapath_hold_key(const struct vip *v, const struct port_key *k)
{
	return (struct hold_key){.addr = vips_addr(v), .port = k->port, .proto = k->proto};
}

/* datapath_opening.c */
/* A claim was committed. True: it is this node's, and opens later. */
bool datapath_opening_claimed(struct datapath *dp, const struct kddm_object *port);
/* Something else decides about the port, or about all ports. */
void datapath_opening_end(struct datapath *dp, const struct port_key *k);
void datapath_opening_stop(struct datapath *dp);

/* datapath_hold.c */
/* A move has still to say that the ports of this application open; that they are held. */
bool datapath_hold_is_deferred(const struct datapath *dp, const char *app);
bool datapath_hold_is_late(const struct datapath *dp, const char *app);
void datapath_hold_stop(struct datapath *dp);

/* datapath_flows.c */
void datapath_flows_start(struct datapath *dp);
void datapath_flows_stop(struct datapath *dp);
/* Of one VIP, or of all: before its ports. */
void datapath_flows_apply(struct datapath *dp, const struct vip *only);
/* Do connections of this port stay on this node? Does this one? */
bool datapath_flows_here(const struct datapath *dp, const struct port_key *k);
bool datapath_flows_stays(void *dp, const struct sockdiag_sock *s);

/* Does this port of this node move with the application? */
bool datapath_moves_with(const struct datapath *dp, const struct port_key *k, const char *app);

/* half_open.c */
/* Records of a file of lib/queued.h: the kernel is told what to expect, until it came or is given up. */
void datapath_half_open_expect(struct datapath *dp, const uint8_t *file, size_t size);
void datapath_half_open_stop(void);

/* vips.c */
void vips_start(struct datapath *dp);
void vips_apply(struct datapath *dp);
/* Was one taken back a moment ago, for it could not be exposed? */
bool vips_any_rests(const struct datapath *dp);
void vips_withdraw(struct datapath *dp); /* all, the set notwithstanding */
/* The entry of an address in the tables, as it is to be now. 0 or -errno, and v->state. */
int vips_set_table(struct datapath *dp, struct vip *v);
/* The interface that `devs` (of a vip_value) names for this node, "" for none. */
void vips_dev_of(const char *devs, const char *node, char out[IFNAMSIZ]);

/* One line why not, and what to do. */
struct vips_why {
	char text[DATAPATH_ERROR];
	char remedy[DATAPATH_ERROR];
};
/* Can this node expose the address? Fills v->link and v->far from v->key and v->value. 0 or -errno. */
int vips_check(struct datapath *dp, struct vip *v, struct vips_why *why);

/* vips_xdp.c */
void vips_xdp_start(struct datapath *dp);
/* Drops in the driver what others take, at once or when it is this node's turn; fills v->xdp. */
void vips_xdp_attach(struct datapath *dp, struct vip *v);
/* The other way round, for an interface that the module has. */
void vips_xdp_detach(struct datapath *dp, struct vip *v);
/* Is that still to come, or the link to come back? */
bool vips_xdp_waits(const struct datapath *dp, const struct vip *v);
/* May the program be taken out of the interface at once? Else that is done in turn, followed by vips_apply(). */
bool vips_xdp_may_end(struct datapath *dp, const char *ifname);
/* Is there one for which that must be waited? */
bool vips_xdp_stays(struct datapath *dp);
/* Is a cluster address on this interface? */
bool vips_use_link(const struct datapath *dp, const char *ifname);

/* vips_probe.c */
/* Tells the segment where the address is, unless that is for its front to do. */
void vips_announce(const struct vip *v);
/* Does a machine on this segment, other than our nodes, have the address? Its MAC, or NULL. */
typedef void vips_probe_fn(void *arg, const uint8_t *holder);
int vips_probe(struct datapath *dp, const struct vip *v, vips_probe_fn *done, void *arg);

/* vips_check.c: a peer_handler_fn, whose `arg` is the data path */
void vips_check_asked(void *arg, uint32_t from, json_t *request, struct peer_call *call);

/* vips_cmd.c: commands */
void vips_cmd_start(struct datapath *dp);

/* datapath_kept.c: an object of the set `flows` came or changed. */
void datapath_kept_seen(struct datapath *dp, const struct kddm_object *obj);
void datapath_kept_look(uv_timer_t *t);

#endif
