/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of the data path; see datapath.h for the public ones. Event loop thread only.
 *
 *   datapath.c          life cycle, lease and fencing
 *   datapath_load.c     loads and unloads the BPF programs and tables
 *   datapath_state.c    state machine for loading
 *   datapath_attach.c   hooks that do not depend on a VIP
 *   datapath_nodes.c    table `nodes` -> default responders and peer MACs
 *   datapath_ports.c    tables `ports` and `blocks` -> port slots
 *   datapath_groups.c   BPF tables of load-balanced ports
 *   group_heartbeat.c       heartbeats between backends
 *   datapath_opening.c  new claims, until the default responder has applied them
 *   datapath_hold.c     packet queueing for migrating applications
 *   datapath_flows.c    table `flows` -> per-connection exceptions
 *   datapath_closed.c   exceptions for closed connections, and the removal of exceptions
 *   datapath_time_wait.c  time-wait sockets whose address pair another node may use
 *   half_open.c         TCP handshakes in progress during a migration
 *   ephemeral_ports.h          table `blocks` -> this node's ephemeral ports
 *   vips.c              table `vips` -> addresses, routes and interface hooks
 *   vips_hooks.h        attaches BPF programs or the dip module to interfaces
 *   vips_host.h         adapts to the host's routing rules, arp_ignore and forwarding
 *   vips_xdp.c          enables native XDP, one node at a time
 *   director.h          VIPs in director mode
 *   routed.h            VIPs that every node announces
 *   reach.h             tests that clients reach the VIPs
 *   serve.h             whether a node can serve a VIP
 *   vips_cmd.c          the commands vip-add and vip-del
 *   vips_list.h         the command vips
 *   vips_check.c        checks that this node can expose a VIP
 *   vips_probe.c        duplicate address detection and announcements
 *   datapath_kept.c     connections kept for a checkpoint
 *   datapath_ask.c      sends a request to all nodes
 */
#ifndef SSI_DATAPATH_INT_H
#define SSI_DATAPATH_INT_H

#include <linux/types.h>
#include <uv.h>

#include "datapath.h"
#include "datapath_ask.h"
#include "userland/netd/datapath/ports/datapath_flows.h"
#include "userland/netd/datapath/ports/datapath_groups.h"
#include "datapath_state.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/datapath/vips/vips_host.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/system/bpf/claim_lsm.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/hold/hold.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/system/net/rtnl.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/engine/nodes.h"
#include "userland/netd/tables/records/objects.h"

#define DATAPATH_ERROR 256

#define VIP_STARTING "starting" /* a value of vip.state */

/* A port with flow exceptions; see datapath_flows.c. */
struct port_flow_exception_counts {
	struct port_flow_exception_counts *next;
	struct port_claim_key key;
	size_t all, here; /* number of exceptions in total and on this node */
};

struct datapath {
	struct netd *netd;
	const struct datapath_callbacks *events;
	enum datapath_state state;
	struct dip_bpf *bpf;		/* NULL if not loaded */
	struct claim_lsm *lsm;		/* NULL if listen() does not wait for claims */
	char lsm_error[DATAPATH_ERROR]; /* why `lsm` is NULL */
	struct hold *hold;		/* NULL if there is no queue; migrations then lose packets */
	enum vip_hooks queue_hooks;	/* hooks attached to the hold queue device */
	struct dip_loading module;
	struct rtnl *rtnl, *watch;
	struct sockdiag *diag;
	bool synced;
	bool behind; /* this node lags behind the log */
	struct load_waiter *waiters;
	bool leftovers;	     /* a VIP or a previous netd may have left pinned objects */
	unsigned int sweeps; /* since datapath_expect_fenced_sockets(), or since the start */
	bool outdated;	     /* the BPF tables predate a fencing and must not get a lease */
	uint64_t slice;	     /* inode of the cgroup that the hooks are attached to */
	uint64_t lease_ns;   /* CLOCK_MONOTONIC */
	bool lease_known;    /* this netd has learned its lease */
	struct vip vips[DATAPATH_VIPS];
	struct vips_host_nft_state host;
	struct deferred *deferred; /* datapath_hold.c */
	struct opening *openings;  /* datapath_opening.c */
	struct port_flow_exception_counts *flow_ports;
	struct {		 /* each mask has one bit per BPF group */
		uint64_t pulsed; /* this node is a backend, the director or the backup director */
		/* this node served as a backup in buckets that the ring does not record yet */
		uint64_t untold;
		unsigned int forgets; /* see datapath_lb_bucket_release_try_begin() */
		struct director_node_pair directors[DIP_GROUPS];
		struct group_heartbeat *pulse;
	} groups;
	bool postponed; /* a kernel query about a VIP failed and must be retried */
	struct ephemeral_ports *ephemeral_ports;
	struct director_selection *selection;
	struct director_follow *follow;
	struct routed *routed;
	struct reach *reach;
	struct reach_client *reach_client;
	struct tunnel_peers *tunnel_peers;
	size_t unguarded_addrs; /* see vips_host_guard_own_addresses() */
	/* -errno if the tunnel to nodes behind a router failed, else 0 */
	int tunnel_error;
	uint16_t lessee[BLOCKS]; /* node that leased each block of ephemeral ports, or 0 */
	uv_poll_t watch_poll;
	uv_timer_t settle;  /* delays the check after a netlink notification */
	uint64_t settle_ms; /* the duration of the last such check */
	struct beat retry;  /* retries failed operations */
	uv_timer_t flows_look, kept_look;
	uv_timer_t half_open;
	struct beat xdp_tick;
	struct xdp_turn {
		enum { TURN_NONE, TURN_LEASES, TURN_LINK } step;
		uint64_t since_ms;   /* uv_now() at the start of the step */
		uint64_t granted_ms; /* last time that a node still lacked its extended lease */
		uint64_t asked_ms;   /* time of the last request to the cluster */
		uint64_t later_ms;   /* earliest time of the next attempt */
	} xdp_turn;
	int handles;
	char error[DATAPATH_ERROR];
};

/* datapath.c */
__attribute__((format(printf, 2, 3))) void datapath_set_error(struct datapath *dp, const char *fmt, ...);
/* Drops a reference (dp->handles). Event loop handles and worker jobs each hold one. */
void datapath_unref(struct datapath *dp);
void datapath_schedule_vip_check(struct datapath *dp); /* schedules a check of the VIPs */
void datapath_write_node_lease_to_bpf(struct datapath *dp);
/*
 * Call after loading and after synchronizing. Once both are done, the BPF tables match the replicated
 * state.
 */
void datapath_reenable_node_lease_if_synced(struct datapath *dp);

/* datapath_load.c */
/* Feeds an event into the dp->state machine. */
void datapath_load_state_machine_handle_event(struct datapath *dp, enum datapath_event event);
/*
 * Loads the programs and tables without attaching them. Returns 0 if loaded, -EINPROGRESS, or -errno with
 * dp->error set.
 */
int datapath_load_bpf(struct datapath *dp);
/*
 * While loading is in progress, registers fn(arg) to be called when it ends. It is not called if netd stops
 * first.
 */
void datapath_add_load_done_callback(struct datapath *dp, void (*fn)(void *arg), void *arg);
void datapath_unload_bpf(struct datapath *dp);

/* datapath_attach.c */
int datapath_attach_socket_hooks(struct datapath *dp);
void datapath_remove_from_kernel(struct datapath *dp);
void datapath_open_hold_queue(struct datapath *dp);
void datapath_reattach_lost_cgroup_hooks(struct datapath *dp);
void datapath_recreate_lost_hold_device(struct datapath *dp);

/* datapath_nodes.c */
void datapath_nodes_observe_replicated_table(struct datapath *dp);
void datapath_nodes_write_to_bpf(struct datapath *dp);
void datapath_nodes_update_peer_macs(struct datapath *dp); /* updates only the peer MACs */

/* datapath_ports.c */
void datapath_ports_observe_replicated_tables(struct datapath *dp);
/* Returns the port's VIP if it is exposed on this node, or NULL. */
const struct vip *datapath_port_get_exposed_vip(struct datapath *dp, const struct port_claim_key *k);
/* Rewrite the slots of all ports of one VIP (of all VIPs if `only` is NULL), or the slot of one port. */
void datapath_ports_write_to_bpf(struct datapath *dp, const struct vip *only);
void datapath_port_write_to_bpf(struct datapath *dp, const struct port_claim_key *k);
/* Marks the port as owned by pv->node. `releasing` means that queued packets are still being delivered. */
void datapath_port_write_owner_to_bpf(struct datapath *dp, const struct vip *v,
				      const struct port_claim_key *k, const struct port_claim_record *pv,
				      uint16_t epoch, bool releasing);
/* Ends the hold of a port that now belongs to another node. */
void datapath_port_end_packet_hold(struct datapath *dp, const struct vip *v, const struct port_claim_key *k);

/* datapath_groups.c */
/*
 * Rewrite the BPF table of one load-balanced port, or of all, from the replicated state and the heartbeats.
 */
void datapath_lb_group_write_to_bpf(struct datapath *dp, const struct port_claim_key *k);
void datapath_lb_groups_write_to_bpf(struct datapath *dp);
/* Call before the port's slot is reused. */
void datapath_lb_group_stop_heartbeat(struct datapath *dp, const struct port_claim_key *k);
/* Does the same for all ports of a VIP. Call before the VIP is withdrawn. */
void datapath_lb_groups_stop_vip_heartbeats(struct datapath *dp, const struct vip *v);
/* A kddm_write.h fill function that records the buckets this node served as a backup backend. */
int datapath_lb_add_backup_buckets_to_batch(struct datapath *dp, struct kddm_batch *b);

static inline bool port_claim_key_is_udp(const struct port_claim_key *k)
{
	return k->proto == IPPROTO_UDP;
}

static inline struct hold_key datapath_hold_key_for_port(const struct vip *v, const struct port_claim_key *k)
{
	return (struct hold_key){.addr = vip_ip_address(v), .port = k->port, .proto = k->proto};
}

/* datapath_opening.c */
/* Called when a claim is committed. Returns true if it is this node's claim and the port will open later. */
bool datapath_port_delay_open_on_claim_commit(struct datapath *dp, const struct kddm_object *port);
/* Cancel the delayed opening of one port, or of all ports. */
void datapath_port_cancel_delayed_open(struct datapath *dp, const struct port_claim_key *k);
void datapath_ports_cancel_delayed_opens(struct datapath *dp);

/* datapath_hold.c */
/*
 * Return true if a migration has yet to release the application's ports (deferred), or to start holding
 * them (late).
 */
bool datapath_hold_is_release_deferred(const struct datapath *dp, const char *app);
bool datapath_hold_is_start_postponed(const struct datapath *dp, const char *app);
/* Returns true on the source of a migration until the application has certainly left. */
bool datapath_hold_outlasts_switchover(const struct datapath *dp, const char *app);
void datapath_hold_free_deferral_records(struct datapath *dp);

/* datapath_flows.c */
#define FLOW_EXCEPTIONS_MAX 4096 /* per migration; the BPF table holds four times as many */

static inline struct port_claim_key datapath_flow_port_key(const struct tcp_flow_exception_key *k)
{
	return (struct port_claim_key){.vip = k->vip, .proto = IPPROTO_TCP, .port = k->lport};
}

void datapath_flows_observe_replicated_table(struct datapath *dp);
void datapath_flows_stop_observing_table(struct datapath *dp);
/* Writes the exceptions of one VIP, or of all. Call before writing the VIP's ports. */
void datapath_flow_exceptions_write_to_bpf(struct datapath *dp, const struct vip *only);
/*
 * Return true if any connection of the port, or this particular socket, stays on this node by an exception.
 */
bool datapath_port_has_local_flow_exceptions(const struct datapath *dp, const struct port_claim_key *k);
bool datapath_socket_has_flow_exception(void *dp, const struct sockdiag_sock *s);

/* Returns true if this node owns the port and it migrates with the application. */
bool datapath_port_migrates_with_app(const struct datapath *dp, const struct port_claim_key *k,
				     const char *app);

/* datapath_closed.c */
/* Polls the sockets until this node has no flow exceptions left. */
void datapath_closed_start_polling(struct datapath *dp);

/* half_open.c */
/* Tells the kernel to expect the connections in a lib/proto/formats/queued.h file, until they arrive or time out. */
void datapath_expect_half_open_conns(struct datapath *dp, const uint8_t *file, size_t size);
void datapath_free_expected_half_open_conns(void);

/* vips.c */
void vips_observe_replicated_table(struct datapath *dp);
void vips_apply_to_kernel(struct datapath *dp);
bool vips_any_exposed(const struct datapath *dp);
/* Returns true if a VIP was withdrawn a moment ago because it could not be exposed. */
bool vips_any_in_backoff(const struct datapath *dp);
void vips_withdraw_all(struct datapath *dp); /* withdraws all VIPs, regardless of the replicated table */
/* Updates the VIP's entry in the BPF tables. Returns 0, or -errno with v->state set. */
int vips_write_bpf_entry(struct datapath *dp, struct vip *v);
/* Returns the interface that `devs` (from a vip_record) specifies for the node, or "" if there is none. */
void vips_get_node_ifname(const char *devs, const char *node, char out[IFNAMSIZ]);

/* A one-line reason for a failure, and its remedy. */
struct vip_failure_reason {
	char text[DATAPATH_ERROR];
	char remedy[DATAPATH_ERROR];
};
/*
 * Checks that this node can expose the VIP. Fills in v->link, v->far and v->outside from v->key and v->value. Returns 0
 * or -errno.
 */
int vips_check_can_expose(struct datapath *dp, struct vip *v, struct vip_failure_reason *why);

/* vips_xdp.c */
void vips_xdp_start_rolling_attach_timer(struct datapath *dp);
/* Returns true if XDP has yet to be attached, or the link has yet to come back up afterwards. */
bool vips_xdp_is_attach_pending(const struct datapath *dp, const struct vip *v);
/*
 * Returns true if XDP may be detached from the interface at once. Otherwise that happens in this node's
 * turn, followed by vips_apply_to_kernel().
 */
bool vips_xdp_may_detach_now(struct datapath *dp, const char *ifname);
/* Returns true if XDP must stay attached to some interface until this node's turn. */
bool vips_xdp_is_detach_pending(struct datapath *dp);
/* Returns true if a VIP uses this interface. */
bool vips_any_uses_interface(const struct datapath *dp, const char *ifname);

/* vips_probe.c */
/* Announces the VIP's MAC on the segment, unless that is another node's job as the director. */
void vips_announce_mac(const struct vip *v);
/*
 * Probes whether a host outside the cluster uses the address on this segment. The callback receives its
 * MAC, or NULL.
 */
typedef void vips_probe_fn(void *arg, const uint8_t *holder);
int vips_probe_duplicate_address(struct datapath *dp, const struct vip *v, vips_probe_fn *done, void *arg);

/* vips_check.c: a peer_handler_fn whose `arg` is the data path. */
void vips_on_peer_can_expose_request(void *arg, uint32_t from, json_t *request, struct peer_call *call);

/* vips_cmd.c: commands */
void vips_register_add_del_commands(struct datapath *dp);

/* datapath_kept.c: called when an entry of the table `flows` is added or changed. */
void datapath_kept_conns_arm_expiry_timer(struct datapath *dp, const struct kddm_object *obj);
void datapath_kept_conns_remove_expired(uv_timer_t *t);

#endif
