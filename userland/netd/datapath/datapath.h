/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This node's data path: the BPF tables that steer each packet, the programs that read them, and the
 * related addresses and routes. Apply callbacks on the replicated tables (`vips`, `ports`, membership)
 * write the BPF tables. Everything is pinned and outlives netd, so a restarted netd takes over without
 * interruption.
 *
 * main.c must call datapath_start() and claims_subsystem_start() before kddm_close_set_registration(). It calls datapath_sync_bpf_with_cluster() once
 * this node is a member and has caught up with the cluster, so that stale state from log replay never
 * reaches the BPF tables.
 */
#ifndef SSI_DATAPATH_H
#define SSI_DATAPATH_H

#include <jansson.h>
#include <stdint.h>

struct netd;
struct datapath;
struct dip_bpf;	   /* system/bpf/dip_bpf.h */
struct hold_stats; /* hold.h */
struct kddm_batch;
struct rtnl;
struct sockdiag;

/* Callbacks into higher subsystems. They concern the local node only. */
struct datapath_callbacks {
	/*
	 * Socket events may have been missed, or the BPF programs that report them were loaded or unloaded.
	 */
	void (*resync)(struct netd *n);
	/* A port's default responder has applied this node's claim. */
	void (*claim_known)(struct netd *n);
	/* Queued packets are about to be delivered to an application that migrated to this node. */
	void (*settle)(struct netd *n, const char *app);
	/*
	 * Returns true if the application runs here again, so that the connections kept for its restore can
	 * be released.
	 */
	bool (*kept_over)(struct netd *n, const char *app);
	/* The BPF programs are about to be unloaded. */
	void (*unload)(struct netd *n);
};

/*
 * Initializes n->datapath and registers commands, apply callbacks and peer handlers. Does not change kernel
 * state yet.
 */
int datapath_start(struct netd *n, const struct datapath_callbacks *events);
/* Frees memory. The pinned programs and tables keep running. */
void datapath_stop(struct netd *n);
/*
 * Starts mirroring the replicated tables into the BPF tables. May be called repeatedly. Returns 0 or
 * -errno; on error, datapath_last_error() has a message for the user.
 */
int datapath_sync_bpf_with_cluster(struct datapath *dp);
/* Returns the loaded BPF objects, or NULL. */
struct dip_bpf *datapath_get_bpf(const struct datapath *dp);
/* Returns the sock_diag handle for listing and destroying sockets. */
struct sockdiag *datapath_get_sock_diag(const struct datapath *dp);
/* Returns the rtnetlink handle for interfaces and routes. */
struct rtnl *datapath_get_rtnl(const struct datapath *dp);
/* Returns this node's number, or 0 if it is not a cluster member. */
uint32_t datapath_own_node_number(const struct datapath *dp);
/* Returns "?" for an unknown node. */
const char *datapath_node_name(const struct datapath *dp, uint32_t number);
/*
 * Returns true while the programs are loading and the BPF tables are still those of the previous netd. In
 * that case fn(arg) is called when loading ends.
 */
bool datapath_defer_call_if_loading(struct datapath *dp, void (*fn)(void *arg), void *arg);
/*
 * Returns true while the programs or the module are loading, unless an earlier attempt has failed. Loading
 * runs at normal priority and can take minutes on a busy node, so commands wait up to DATAPATH_LOAD_MS for it.
 */
bool datapath_load_is_pending(const struct datapath *dp);
#define DATAPATH_LOAD_MS 600000
bool datapath_is_synced(const struct datapath *dp);
const char *datapath_last_error(const struct datapath *dp); /* NULL if there is no error */
/* Removes everything from the kernel. Called when the node leaves the cluster. */
void datapath_leave_cluster(struct datapath *dp);
bool datapath_is_unloaded(const struct datapath *dp);

/*
 * Sets the lease expiry (CLOCK_MONOTONIC, ns), until which this node may respond on the VIPs. 0 revokes the
 * lease.
 */
void datapath_set_node_lease_expiry(struct datapath *dp, uint64_t expiry_monotonic_ns);
/* Sets whether this node lags behind the log. A lagging node is not the default responder for any port. */
void datapath_set_node_lagging(struct datapath *dp, bool behind);
/*
 * Destroys the sockets on the VIPs after this node was declared dead, so that none can send later. If `continues` is not
 * NULL and returns true for a socket's cgroup, a socket that will get its packets again is spared.
 */
void datapath_destroy_vip_sockets(struct datapath *dp, bool (*continues)(uint64_t cgroup));
/* Stops all VIP traffic of a node that was declared dead, until its next lease. */
void datapath_stop_traffic(struct datapath *dp);

/*
 * Packet queueing during migration.
 *
 * Packets for a port in state PORT_HOLD are queued on both the source and the target node, and the queue is
 * set up before the BPF table changes. Afterwards the port's owner automatically releases its queue in
 * order, and the other node discards its copy.
 *
 * The target calls datapath_hold_defer_release() before the switchover and keeps queueing until it calls
 * datapath_hold_release_packets() when the restored application runs. The source calls datapath_hold_postpone_start() first
 * and keeps accepting packets until it calls datapath_hold_start_now() when the target is known to queue.
 * Otherwise packets in between would be queued only on the source and be lost. The source goes on queueing after
 * the switchover, until datapath_hold_end_on_source() or the release, because the target can return the application.
 */
void datapath_hold_postpone_start(struct datapath *dp, const char *app);
void datapath_hold_end_on_source(struct datapath *dp, const char *app);
/* For a returned application: returns true if the source's queue has missed no packet since the switchover. */
bool datapath_hold_has_all_packets(struct datapath *dp, const char *app);
void datapath_hold_start_now(struct datapath *dp, const char *app);
void datapath_hold_defer_release(struct datapath *dp, const char *app);
void datapath_hold_release_packets(struct datapath *dp, const char *app);
/*
 * Returns the TCP handshakes in progress on the application's ports, as lib/proto/formats/queued.h records. The
 * caller frees them.
 */
uint8_t *datapath_list_half_open_conns(struct datapath *dp, const char *app, size_t *size);
/* Returns true if this kernel can recreate pending connections, which wait in the accept queue. */
bool datapath_can_restore_accept_queue(const struct datapath *dp);
/*
 * Sets saved socket data (a lib/proto/formats/queued.h file) to inject on release, ahead of the queued packets. Takes
 * ownership of `queued`.
 */
void datapath_hold_set_saved_packets(struct datapath *dp, const char *app, uint8_t *queued, size_t size);

/* Returns the statistics of the current or most recent hold of the application's ports on this node. */
void datapath_hold_get_stats(struct datapath *dp, const char *app, struct hold_stats *out);

/*
 * Adds flow exceptions to the batch for orphaned connections on the application's ports, which stay on this
 * node. Skips those already in the table `flows`. Returns the number added or -errno. If one with unsent data
 * does not fit, appends a loss to `losses`, which may be NULL.
 */
int datapath_add_orphan_conn_exceptions_to_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
						 json_t *losses);
/*
 * Removes those exceptions whose client has opened a new connection with the same address pair before the exception
 * was in force. Returns their number or -errno.
 */
int datapath_remove_reused_exceptions_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app);
/*
 * Prepares for an application that migrates back to this node. The kernel keeps a closed connection for a
 * minute, and would refuse to restore a connection that reuses its source port. This destroys such
 * leftovers (Linux 6.5 and later).
 */
void datapath_destroy_time_wait_sockets(struct datapath *dp, const char *app);
/* Destroys the time-wait sockets whose address pair another node may have reused. Call this before connections arrive. */
void datapath_destroy_stray_time_wait_sockets(struct datapath *dp);
/* Destroys the closed sockets of a discarded copy, whose FIN the fence of socket_fence.h drops. */
void datapath_destroy_fenced_sockets(struct datapath *dp, uint64_t cgroup);
/* If the cgroup is unknown, as after a restart of netd, the next periodic sweeps find them by their ports. */
void datapath_expect_fenced_sockets(struct datapath *dp);
void datapath_sweep_fenced_sockets(struct datapath *dp);

/*
 * Connections that are kept while their application is checkpointed. No node responds to them until
 * `until_ms`. The application name and `since_ms` identify the checkpoint.
 *
 * datapath_kept_conns_add_to_batch() records the connections that the frozen application has now, datapath_kept_conns_renew_in_batch()
 * changes their expiry, and datapath_kept_conns_remove_in_batch() deletes them. Each returns the number of connections or
 * -errno. Renewals are conditional on the entries' versions.
 */
int datapath_kept_conns_add_to_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
				     uint64_t since_ms, uint64_t until_ms);
int datapath_kept_conns_renew_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
				       uint64_t since_ms, uint64_t until_ms);
int datapath_kept_conns_remove_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
					uint64_t since_ms);
/*
 * For a restore: datapath_kept_conns_claim_ports_in_batch() claims and holds the ports of the kept connections on this node
 * (-E2BIG if there are too many), and datapath_kept_conns_release_ports_in_batch() releases them.
 */
int datapath_kept_conns_claim_ports_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app,
					     uint64_t since_ms);
int datapath_kept_conns_release_ports_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app);
uint64_t datapath_unix_time_ms(void);

/* Returns true if the VIPs of all the application's ports are exposed on this node. */
bool datapath_are_app_vips_exposed(struct datapath *dp, const char *app);
/* Returns true if this node queues packets for a migration, or is about to. */
bool datapath_is_holding_packets(struct datapath *dp);
bool datapath_has_hold_queue(const struct datapath *dp);
/* Returns true while this node is still bringing up VIPs. */
bool datapath_is_bringing_up_vips(const struct datapath *dp);

/*
 * Destroys the leftover connections of an application that migrated away. The resulting packets are not
 * sent because another node owns the ports.
 */
void datapath_destroy_migrated_app_connections(struct datapath *dp, const char *app);

/* Returns a new reference to the data for `status`: {"xdp", "vips", "datapath", "hold", ..., "problem"}. */
json_t *datapath_status_json(struct datapath *dp);

/* Progress of moving the director role off a drained node. Across VIPs, the highest value wins. */
enum datapath_handover { HANDOVER_DONE, HANDOVER_NOBODY, HANDOVER_FAILED, HANDOVER_UNDER_WAY };
struct ipaddr;
/* Sets *addr to a VIP that is in the returned state. */
enum datapath_handover datapath_get_director_handover_state(struct datapath *dp, uint32_t node,
							    struct ipaddr *addr);

#endif
