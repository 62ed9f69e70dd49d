/* SPDX-License-Identifier: GPL-2.0 */
/* Internal header of the files that implement ephemeral_ports.h. Event loop thread only. */
#ifndef SSI_EPHEMERAL_INT_H
#define SSI_EPHEMERAL_INT_H

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/system/vip/source_reserved.h"
#include "userland/netd/system/vip/source_route.h"

/* The cgroup of an application with --source. */
struct source_group {
	uint64_t cgroup;
	struct ipaddr vip; /* has no family for `--source node` */
};

enum state { NONE, LEASED, OURS, LEAVING };

struct ephemeral_ports {
	struct datapath *dp;
	uint8_t state[BLOCKS]; /* enum state */
	uint32_t self;	       /* node that `state` refers to */
	/* the log index that peers are asked for */
	uint64_t known;
	uint64_t applied;	  /* the peers have the leases up to this index */
	uint16_t low, high;	  /* ip_local_port_range */
	unsigned int used, have;  /* ports in use and ports available, at the last count */
	struct port_map foreign;  /* ports that netd reserves */
	struct port_map closed;	  /* `foreign` plus the operator's reserved ports */
	struct port_map given;	  /* ports that other nodes are about to claim */
	uint64_t given_until;	  /* uv_now() at which `given` expires; 0 if it is empty */
	struct port_map migrated; /* ports that loopback sockets on other nodes have */
	uint64_t ask_at_ms;	  /* uv_now() at which `migrated` is due, or 0 */
	bool counted;		  /* sockets were counted in this check, with the current reservations */
	bool settled;		  /* the last check found nothing to do */
	int sockstat[2];	  /* /proc/net/sockstat and sockstat6, or -1 */
	uint64_t count_at_ns;
	struct port_map tcp, udp; /* source ports in use at the last dump */
	bool submitting, waiting, stopped;
	bool stale;	/* `foreign` must be recomputed */
	bool exhausted; /* no further blocks can be leased */
	bool routed; /* the other ports are reserved, and outgoing connections use a VIP as their source if there is one */
	bool knows_localhost;	 /* ephemeral_ports_note_localhost() has been called */
	uint64_t split_until_ms; /* uv_now() until which a localhost needs the leases */
	int trouble;		 /* last error from configuring the kernel, or 0 */
	struct source_group *groups;
	size_t n_groups, groups_size; /* elements used, bytes allocated */
	uv_timer_t soon;	      /* triggers an immediate check */
	struct source_vip vips[DATAPATH_VIPS];
	struct source_routes routes;
	bool routes_current; /* `routes` is installed, and neither the VIPs nor the node's routes have changed since */
	struct beat look, rerouted;
	unsigned int looks;
	int refs;
};

static inline uint32_t ephemeral_own_node_number(const struct ephemeral_ports *s)
{
	return datapath_own_node_number(s->dp);
}

static inline unsigned int ephemeral_range_first_block(const struct ephemeral_ports *s)
{
	return s->low / BLOCK_PORTS;
}

static inline unsigned int ephemeral_range_end_block(const struct ephemeral_ports *s)
{
	return s->high / BLOCK_PORTS + 1;
}

/* ephemeral_quota.c */
/* Counts the blocks of the ephemeral range that are in this state. */
unsigned int ephemeral_count_blocks_in_state(const struct ephemeral_ports *s, enum state state);
unsigned int ephemeral_count_owned_blocks(const struct ephemeral_ports *s);
/* Counts the blocks in state OURS, including those outside the range. */
unsigned int ephemeral_count_usable_blocks(const struct ephemeral_ports *s);
unsigned int ephemeral_blocks_per_lease(const struct ephemeral_ports *s);
/*
 * Returns the most blocks this node may hold. It may exceed its share while no other node needs the blocks.
 */
unsigned int ephemeral_max_blocks_allowed(const struct ephemeral_ports *s);
/*
 * Returns how many blocks to give back: the shortfall of the free reserve, limited to the excess over the
 * fair share.
 */
unsigned int ephemeral_count_surplus_blocks(const struct ephemeral_ports *s);
/*
 * Returns the desired number of blocks. It doubles each time, because a burst of connections can take
 * thousands of ports in a second.
 */
unsigned int ephemeral_desired_block_count(const struct ephemeral_ports *s);

/* ephemeral_usage.c */
/* Returns the sockets of all protocols in this network namespace, an upper bound for the ports in use. */
unsigned int ephemeral_count_netns_sockets(const struct ephemeral_ports *s);
/* Dumps the sockets and updates `tcp`, `udp` and `used`. Returns 0 or -errno. */
int ephemeral_scan_used_ports(struct ephemeral_ports *s);
/* Returns the number of ports in the block that have sockets. */
int ephemeral_count_used_ports_in_block(const struct ephemeral_ports *s, unsigned int block);
/* Updates `have` and `used`. */
void ephemeral_update_port_usage(struct ephemeral_ports *s);

/* ephemeral_blocks.c */
/*
 * Spreads the leases over the range, because the kernel searches linearly from a random port and has to
 * skip the reserved ones.
 */
void ephemeral_lease_more_blocks(struct ephemeral_ports *s, unsigned int more);
/*
 * Waits until all nodes have applied the new leases; otherwise they would refuse the replies. Leases added
 * meanwhile wait for the next call.
 */
void ephemeral_start_wait_peers_applied_leases(struct ephemeral_ports *s);
void ephemeral_use_applied_leases(struct ephemeral_ports *s);
/* Returns the unused blocks in state LEAVING to the cluster, or all blocks if `all` is set. */
void ephemeral_return_blocks_to_cluster(struct ephemeral_ports *s, bool all);
/* A block is first closed to new connections, and returned once a later dump shows it unused. */
void ephemeral_drain_surplus_blocks(struct ephemeral_ports *s, unsigned int surplus);

/* ephemeral_kernel.c */
void ephemeral_expire_peer_reservations(struct ephemeral_ports *s);
/* Restores the reserved ports if another program has changed them. */
void ephemeral_repair_reserved_ports_sysctl(struct ephemeral_ports *s);
/* Installs or removes the reservations and the routes, as the leases permit. */
void ephemeral_configure_kernel(struct ephemeral_ports *s);

/* ephemeral_loopback.c */
int ephemeral_serve_loopback_ports(struct netd *n);
/* Returns true if this node must use only leased ports, for a VIP or for a localhost that spans nodes. */
bool ephemeral_leases_are_needed(const struct ephemeral_ports *s);
/* Updates `migrated` if that is due, and then calls ephemeral_use_applied_leases(). */
void ephemeral_ask_for_loopback_ports(struct ephemeral_ports *s);

/* ephemeral_routes.c */
/* Both return -errno after a failure. */
int ephemeral_set_routes(struct ephemeral_ports *s);
int ephemeral_clear_routes(struct datapath *dp);
/* Frees the plan, and leaves the kernel configuration in place. */
void ephemeral_forget_routes(struct ephemeral_ports *s);

/* ephemeral_ports.c */
void ephemeral_ports_unref(struct ephemeral_ports *s);
void ephemeral_schedule_reservation_update(struct ephemeral_ports *s);

#endif
