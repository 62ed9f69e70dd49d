/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal header of the membership subsystem. struct member holds the shared state. All other state is
 * private to one file and is accessed through that file's functions, which are declared below.
 *
 * Lifecycle
 *   member.c             creation, boot and teardown
 *   member_engine.c      starts and stops Raft, the connections and the request core
 *   member_life.h        state machines, as pure functions
 *   member_self.c        this node's state: coming up, lease, lagging, fencing
 *   member_loop.c        event loop hooks
 *   member_stop.c        shutdown of netd
 * Commands
 *   member_job.h         the running init, join or leave operation
 *   member_machine.c     this machine's name, address and transport
 *   member_join.c        the init and join protocols
 *   member_no_vote.h     nodes that never vote
 *   member_leave.c       leaving, and removing other nodes
 *   member_recover.c     rebuilding the cluster from surviving nodes
 * Leader
 *   member_lead.c        grants leases and declares nodes dead
 *   member_succession.c  determines when the previous leader's lease has expired
 *   member_voters.c      applies Raft configuration changes
 *   member_change.h      computes the next configuration change
 *   member_suspect.c     detects unreachable nodes before they are declared dead
 * Other nodes
 *   member_link.c        dispatches hellos and messages
 *   member_level.h       the feature level of each node
 *   member_raft.c        transport for Raft messages
 *   member_key.c         authenticates connections by cluster key or token
 *   member_rotate.c      key rotation, on request and after a removal
 *   member_credential.c  lets a member fetch a key that it has missed
 *   member_generation.c  tells the generations of a rebuilt cluster apart
 *   member_clone.c        detects cloned nodes
 * State
 *   member_ask.c         queries about the cluster and its nodes
 *   member_conf.c        cluster settings
 *   member_drain.h       drained nodes
 *   member_state.c       on-disk state: identity and log directory
 *   member_known.c       on-disk list of the other members' addresses
 *   member_disk.c        disk failures and damaged logs
 */
#ifndef SSI_MEMBER_INT_H
#define SSI_MEMBER_INT_H

#include <jansson.h>
#include <stdlib.h>

#include "userland/netd/membership/rules/lease.h"
#include "member.h"
#include "userland/netd/membership/rules/member_change.h"
#include "userland/netd/membership/state/member_level.h"
#include "member_life.h"
#include "userland/netd/membership/rules/member_no_vote.h"
#include "userland/netd/membership/rules/member_version.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/peers/transport/keys.h"
#include "userland/netd/peers/peer_int.h"
#include "userland/netd/peers/tls/secure.h"
#include "userland/netd/peers/transport/transport.h"
#include "userland/netd/peers/transport/transport_bearer.h"
#include "userland/netd/peers/transport/transport_topology.h"
#include "userland/netd/tables/engine/kddm_core.h"
#include "userland/netd/tables/raft/kddm_raft.h"
#include "userland/netd/tables/engine/kddm_retry.h"

#define MEMBER_PORT	    7946
#define MEMBER_TICK_MS	    50	/* used while the engine is stopped, and with short leases */
#define MEMBER_HEARTBEAT_MS 100 /* also the normal tick; commits do not wait for it (kddm_tell.h) */
#define MEMBER_ELECTION_MS  500 /* for the default lease, see member_loop.c */
#define MEMBER_SILENT_MS    (2 * MEMBER_ELECTION_MS)

/* Generation of a cluster that was rebuilt from surviving nodes (member_generation.c). */
#define GENERATION_BYTES 16
#define GENERATIONS_KEPT 16
struct cluster_generation {
	uint32_t number;					   /* number of rebuilds */
	char lineage[2 * GENERATION_BYTES * GENERATIONS_KEPT + 1]; /* recent IDs in hex, oldest first */
};
enum generation_is { GENERATION_SAME, GENERATION_OLDER, GENERATION_NEWER, GENERATION_OTHER };

/* Content of STATE_DIR/identity: the cluster ID and this node's membership parameters. */
struct member_identity {
	char cluster[33];
	char name[NODES_NAME_SIZE];
	char tcp[TRANSPORT_ADDRESS_MAX];     /* TCP listen address */
	char address[TRANSPORT_ADDRESS_MAX]; /* transport address for Raft and peer links */
	char bearer[16];
	char transport[8];
	uint64_t raft_id; /* stored in the log directory */
	bool witness;	  /* the node only votes */
	bool no_vote;	  /* the node never votes */
	struct cluster_generation generation;
	bool recover;			    /* become the only voter at the next start */
	char rejoin[TRANSPORT_ADDRESS_MAX]; /* rejoin through this address at the next start */
	char diverged[320]; /* if set, how the log diverged from the cluster's; the node stays out */
};

struct member {
	struct member_params params;
	char state_dir[200], run_dir[200];
	/* Replicated state and connections to other nodes. */
	struct kddm *kddm;
	struct kddm_set *nodes, *conf;
	struct peers *peers;
	struct secure_context *secure; /* NULL if the engine is stopped */
	struct kddm_raft *raft;	       /* NULL if the engine is stopped or stopping */
	struct bearer *bearer;	       /* TIPC only */
	/* Identity of this node. */
	struct member_identity id;
	struct keyring keys;
	bool insecure;
	uint32_t self;	      /* node number; 0 until this node is in the `nodes` table */
	uint64_t incarnation; /* member_self.c */

	/* Per-file private state, allocated by that file's init function. */
	struct member_parts *parts;		  /* member_engine.c */
	struct member_loop *loop;		  /* member_loop.c */
	struct member_own_life *own;		  /* member_self.c */
	struct member_leadership *lead;		  /* member_lead.c */
	struct member_succession *succession;	  /* member_succession.c */
	struct member_voters *voters;		  /* member_voters.c */
	struct member_suspicion *suspicion;	  /* member_suspect.c */
	struct member_links *links;		  /* member_link.c */
	struct member_levels *levels;		  /* member_level.c */
	struct member_wires *wires;		  /* member_raft.c */
	struct member_known *known;		  /* member_known.c */
	struct member_disk *disk;		  /* member_disk.c */
	struct member_rotating *rotating;	  /* member_rotate.c */
	struct member_credential *credential;	  /* member_credential.c */
	struct member_former_lease *former_lease; /* member_conf.c */
	struct member_generations *generations;	  /* member_generation.c */
	struct member_recovery *recovery;	  /* member_recover.c */
	struct member_clones *twins;		  /* member_clone.c */
	struct member_join_leave_op *job;	  /* member_job.h; NULL if no job is running */
	struct member_departure *departure;	  /* member_leave.c */
	struct member_ending *ending;		  /* member_stop.c */
};

static inline uint64_t member_now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}
static inline uint64_t member_now_ms(void)
{
	return member_now_ns() / 1000000u;
}
uint64_t member_unix_time_ms(void);
/* member_engine.c */
void member_consensus_init(struct member *m);
enum member_engine member_consensus_get_state(const struct member *m);
bool member_consensus_is_running(const struct member *m);
bool member_belongs_to_cluster(const struct member *m);		/* in a cluster, running or not */
void member_consensus_mark_as_cluster_member(struct member *m); /* on-disk state shows membership */
/* start the engine; m->id must be set */
int member_consensus_start(struct member *m, bool bootstrap);
void member_consensus_stop(struct member *m,
			   void (*halted)(struct member *m)); /* stop it; `halted` may be NULL */
/* stop, wipe the state, become idle */
void member_consensus_stop_and_wipe_state(struct member *m);

/* member_loop.c */
void member_event_loop_init_handles(struct member *m);
void member_on_leader_heartbeat(struct member *m); /* the leader's heartbeat has arrived */
/* Returns false once the leader, or its majority, is silent. With a long lease, the election comes much later. */
bool member_hears_leader(const struct member *m);
/* Leader: returns true while the next poll should wait. `more`: further renewals are expected. */
bool member_should_delay_lease_poll(struct member *m, bool more);
/*
 * Close the connections to `node`. Deferred until later in this loop iteration, because closing completes
 * pending calls.
 */
void member_disconnect_peer_deferred(struct member *m, uint32_t node);
void member_event_loop_close_handles(struct member *m, void (*closed)(struct member *m));

/* member_self.c */
void member_own_node_state_init(struct member *m);
const struct node_info *member_own_node_info(struct member *m); /* this node's entry in `nodes`, or NULL */
void member_fill_own_node_info(struct member *m, struct node_info *info);
bool member_has_caught_up(const struct member *m); /* the replicated tables have caught up */
bool member_holds_lease(const struct member *m);   /* holds a lease, which implies a quorum */
const struct lease_holder *member_get_own_lease(const struct member *m);
void member_lease_mark_renewal_due(struct member *m); /* renew as soon as possible */
/* renew along with another node, unless just renewed */
void member_lease_mark_due_unless_just_renewed(struct member *m);
void member_lease_extend_for_restart(struct member *m,
				     unsigned int ms); /* request a lease that covers a netd restart */
/* Stop answering on the VIPs immediately, regardless of any granted lease. */
void member_lease_give_up_now(struct member *m);
uint32_t
member_request_number(const struct member *m); /* number in the request core, else KDDM_LEADER_UNNUMBERED */
void member_fail_pending_table_requests(
	struct member *m); /* no longer a live member: fail its pending requests */
void member_update_own_status(struct member *m);
void member_begin_incarnation(struct member *m, bool next); /* `next`: use a new incarnation */
void member_end_incarnation(struct member *m);		    /* the next start uses a new incarnation */
void member_own_node_fence(struct member *m);		    /* the same, and fence this node now */
void member_on_lease_granted(struct member *m, const struct lease_grant *g);
void member_own_node_tick(struct member *m);
void member_own_node_go_live_if_caught_up(struct member *m); /* each loop iteration: check for catch-up */
void member_own_node_report_if_lagging(struct member *m);    /* report if this node is lagging */

/* member_stop.c */
void member_shutdown_state_init(struct member *m);
bool member_is_stopping(const struct member *m); /* netd is shutting down */
bool member_awaits_extended_lease(const struct member *m);
void member_on_peer_shutdown(struct member *m); /* a node has announced its own shutdown */
void member_shutdown_tick(struct member *m);

/* member_lead.c */
void member_leader_state_init(struct member *m);
uint32_t member_get_leader(const struct member *m);	    /* node number; 0 if none, or not in `nodes` */
uint64_t member_leader_raft_id(const struct member *m);	    /* the leader's Raft ID */
void member_leader_state_reset(struct member *m);	    /* called when the engine stops */
uint64_t member_leader_since_ms(const struct member *m);    /* time of this node's election */
bool member_leader_may_grant_lease(const struct member *m); /* leader: an entry of this term is applied */
bool member_leader_is_caught_up(const struct member *m);    /* leader: earlier terms' entries are applied */
bool member_leader_is_any_renewal_late(struct member *m);   /* leader: a node is late with its renewal */
void member_leader_tick(struct member *m);
void member_track_leader_and_run_lease_poll(struct member *m); /* each loop iteration */
void member_leader_on_lease_renew_request(struct member *m, uint32_t from,
					  const struct lease_renew_request *r);
void member_leader_on_lease_poll_ack(struct member *m, uint32_t from, uint64_t poll, uint64_t term);
void member_leader_add_log_persist_waiter(
	struct member *m, uint32_t node); /* `node` waits for entries that the leader is writing to disk */
void member_leader_notify_log_persist_waiters(struct member *m); /* each loop iteration */
/*
 * Leader: remove a node permanently. If `silent`, the node has already stopped answering and is removed
 * now; otherwise it is removed after its lease has expired.
 */
void member_leader_remove_node(struct member *m, const struct node_info *info, bool silent);
/* Returns true if the removal of this node was requested recently. */
bool member_leader_is_node_removal_requested(const struct member *m, const struct node_info *info);
/* The leader's view of a node: applied index, remaining lease time, and whether renewals are missing. */
uint64_t member_leader_node_applied_index(const struct member *m, uint32_t node);
bool member_leader_has_node_renewed_lease(const struct member *m,
					  uint32_t node); /* has renewed in this term */
uint64_t member_leader_node_lease_left_ms(struct member *m, const struct node_info *info);
bool member_leader_is_node_renewal_late(struct member *m, const struct node_info *info);

/* member_succession.c */
void member_prev_term_lease_init(struct member *m);
void member_prev_term_lease_reset(struct member *m);
void member_record_lease_poll_confirmed(struct member *m); /* call when this node confirms a lease poll */
void member_prev_term_lease_query_voters(struct member *m, const uint32_t *voters,
					 size_t n); /* call after election */
/*
 * Leader: returns the latest possible start time (member_now_ns()) of any lease from an earlier term, or 0
 * if not known yet.
 */
uint64_t member_prev_term_lease_latest_start_ns(const struct member *m);

/* member_voters.c */
void member_voter_reconfig_init(struct member *m);
void member_voter_reconfig_tick(struct member *m); /* leader only */
void member_voter_reconfig_stop(struct member *m);
void member_start_leadership_transfer(struct member *m); /* leader: transfer leadership if possible */

/* member_job.c */
void member_join_leave_op_tick(struct member *m);
void member_join_leave_op_on_cluster_left(struct member *m); /* this machine has left the cluster */
bool member_join_is_rolling_back(const struct member *m);    /* leaving because a join or init failed */
void member_call_done_with_error(member_done_fn *done, void *arg, int code, const char *remedy,
				 const char *fmt, ...) __attribute__((format(printf, 5, 6)));

/* member_join.c */
void member_register_join_request_handler(struct member *m);
void member_handle_cluster_info_hello(struct member *m, struct secure_conn *c, const char *identity,
				      json_t *hello);
void member_handle_join_hello(struct member *m, struct secure_conn *c, json_t *hello);

/* member_leave.c */
void member_leave_init(struct member *m);
void member_leave_on_own_removal_confirmed(
	struct member *m);			      /* another node reports that this node was removed */
bool member_leave_is_pending(const struct member *m); /* a leave is pending and may already have committed */
/* leave committed; the engine runs while its vote is needed */
bool member_has_left_cluster(const struct member *m);
void member_leave_finish_when_safe(struct member *m); /* state is NODE_LEFT: stop once that is safe */
void member_leave_finish(struct member *m);	      /* the node has left: reset the state */

/* member_suspect.c */
void member_failure_detector_init(struct member *m);
void member_tipc_topology_watch_start(struct member *m);
void member_tipc_topology_watch_stop(struct member *m);
/* 1, 0, or -1 if unknown on this node */
int member_node_is_suspected(struct member *m, const struct node_info *info);

/* member_recover.c */
void member_quorum_recovery_init(struct member *m);
void member_schedule_failing_nodes_after_recovery(
	struct member *m); /* this node is the only voter of a new generation */
/*
 * Leader, after a recovery: marks the other nodes that are listed as up as failed, and removes those that are
 * listed as joining. Returns false while any such node remains.
 */
bool member_fail_other_nodes_after_recovery(struct member *m);
/* Returns true until that has ended. */
bool member_recovery_is_settling(const struct member *m);

/* member_generation.c */
void member_cluster_generation_init(struct member *m);
/* Returns how `theirs` relates to `ours`. */
enum generation_is cluster_generation_compare(const struct cluster_generation *theirs,
					      const struct cluster_generation *ours);
int cluster_generation_advance(struct cluster_generation *g);
void cluster_generation_to_json(json_t *obj, const struct cluster_generation *g);
void cluster_generation_from_json(json_t *obj, struct cluster_generation *g);
/* If the hello comes from another generation, refuses it and returns true. */
bool member_refuse_if_other_generation(struct member *m, struct secure_conn *c, json_t *hello);
/* Handle a refusal of this node's hello. Returns true if the cause is a different generation. */
bool member_cluster_generation_on_hello_refused(struct member *m, json_t *reply);
/* Returns an error message if a conflicting rebuilt cluster exists, else NULL. */
const char *member_cluster_generation_describe_conflict(const struct member *m, const char **remedy);
void member_cluster_generation_tick(struct member *m);

/* member_clone.c */
int member_clone_detection_init(struct member *m); /* -EIO if getrandom() fails */
void member_clone_add_instance_id_to_json(const struct member *m, json_t *obj);
/* If the hello comes from a known or suspected clone, refuses it and returns true. */
bool member_refuse_if_clone(struct member *m, struct secure_conn *c, json_t *hello);
void member_clone_reply_with_instance_id(const struct member *m,
					 struct secure_conn *c); /* reply with the instance ID */
/* Handle a refusal of this node's hello, which may say that this machine is a clone. */
void member_clone_on_hello_refused(struct member *m, json_t *reply);
/* Returns an error message if two machines run as the same node (possibly this one), else NULL. */
const char *member_clone_describe_conflict(const struct member *m, const char **remedy);
void member_clone_detection_tick(struct member *m);
void member_clone_forget_instance_ids(struct member *m); /* the engine stops: forget all instance IDs */
void member_clone_on_cluster_left(struct member *m);	 /* this machine has left the cluster */

/* member_link.c */
int member_peer_links_init(struct member *m);
void member_handle_hello(void *arg, struct secure_conn *c, const char *identity, json_t *hello);
json_t *member_make_hello(void *arg, const char *purpose);
uint64_t member_get_json_hex_field(json_t *obj, const char *name); /* hex ID in a hello; 0 if absent */
/* Returns "" if both nodes support a common protocol version, else an error message. */
const char *member_describe_protocol_mismatch(json_t *hello);

/* Refuse a hello. The sender keeps retrying, so each reason is logged only once. */
void member_refuse_hello(struct member *m, struct secure_conn *c, const char *remedy, const char *text);
void member_refuse_former_member(struct secure_conn *c);
bool member_log_once_is_first_occurrence(struct member *m, const char *text);
/* Handle the refusal of an outgoing connection. */
void member_on_hello_refused(struct member *m, json_t *reply);

/* member_level.c */
void member_feature_level_init(struct member *m);
void member_feature_level_tick(struct member *m);
/* Notes a hello without a common protocol version for member_version_describe_failure(). */
void member_record_version_mismatch(struct member *m, json_t *hello);
/* The same for the refusal of this node's hello, because a node without a vote may never connect. */
void member_record_version_refusal(struct member *m, uint64_t raft_id, const char *address, json_t *reply);
/* Returns the lowest level with which a node can be a member now. */
unsigned int member_lowest_feature_level(struct member *m);
/* Returns why the last known release of a member is too old, or NULL. The text is valid until the next call. */
const char *member_why_node_is_refused(struct member *m, const struct node_info *info);
/* If the hello comes from a node that is too old, refuses it and returns true. Otherwise records the level. */
bool member_refuse_if_version_too_old(struct member *m, struct secure_conn *c, json_t *hello,
				      const char *purpose);
/* Returns an error message if a member is refused because of its release, else NULL. */
const char *member_version_describe_failure(const struct member *m, const char **remedy);

/* member_key.c */
int member_cluster_key_load(struct member *m); /* 1: loaded, 0: no key, or a negative errno */
int member_cluster_key_create(struct member *m);
int member_cluster_key_store(struct member *m, const uint8_t key[SECURE_KEY_BYTES], unsigned int generation);
void member_get_own_psk_identity(void *arg, char identity[SECURE_IDENTITY_MAX]);
int member_find_psk_by_identity(void *arg, const char *identity, uint8_t key[SECURE_KEY_BYTES]);
bool member_psk_identity_is_join_token(const char *identity);
/* Parse the content of a token or key file into the identity, the secret and an optional address hint. */
int member_parse_key_or_token(const char *text, char identity[SECURE_IDENTITY_MAX],
			      uint8_t key[SECURE_KEY_BYTES], char hint[TRANSPORT_ADDRESS_MAX]);

/* member_rotate.c */
void member_key_rotation_init(struct member *m);
void member_key_rotation_reset_state(struct member *m);
void member_key_rotation_tick(struct member *m);
void member_key_rotation_stop(struct member *m);
void member_key_rotation_on_unknown_key(struct member *m); /* a peer used an unknown key */
void member_handle_key_fetch_hello(struct member *m, struct secure_conn *c);
void member_key_rotation_on_removal(struct member *m);
void member_key_rotation_follow(struct member *m); /* each loop iteration */
bool member_key_is_known_to_removed_node(struct member *m);
bool member_key_matches_tables(struct member *m); /* this node uses the key that its tables name */
/* Returns the generation of the last key that `netctl key rotate` made, or 1. */
unsigned int member_key_rotation_last_manual(struct member *m);

/* member_credential.c */
void member_credential_init(struct member *m);
void member_credential_load(struct member *m);
void member_credential_delete(struct member *m);
void member_credential_tick(struct member *m);
/* Connects with this node's credential instead of the key. Returns NULL if there is none. */
struct secure_conn *member_credential_connect(struct member *m, struct secure_connect_params params);
bool member_credential_is_valid(struct member *m, const struct node_info *info);
/* Returns true if the node has left, and the key has not been rotated since. */
bool member_credential_awaits_revocation(struct member *m, const struct node_info *info);
void member_credential_revoke(struct member *m, struct kddm_batch *b, const struct node_info *info);
bool member_psk_identity_is_credential(const char *identity);
const struct node_info *member_credential_find(struct member *m, const char *identity,
					       uint8_t verifier[SECURE_KEY_BYTES]);
void member_handle_credential_hello(struct member *m, struct secure_conn *c, const char *identity,
				    json_t *hello);

/* member_conf.c */
void member_settings_init(struct member *m);
uint32_t member_lease_duration_ms(struct member *m);	    /* lease time for new grants */
uint32_t member_max_outstanding_lease_ms(struct member *m); /* longest lease that a node may still hold */
void member_forget_old_lease_duration(
	struct member *m); /* leader: drop the old lease time once it has expired */
void member_end_expired_failover_off(struct member *m); /* leader */

/* member_known.c */
void member_known_addresses_init(struct member *m);
void member_known_addresses_load(struct member *m);
void member_known_addresses_add(struct member *m, const char *address);
/* Returns the i-th known address, wrapping around, or NULL if none is known. */
const char *member_known_addresses_get_nth(const struct member *m, size_t i);
void member_known_addresses_save_changes(struct member *m);

/* member_state.c */
int member_identity_load(struct member *m); /* 1: loaded, 0: no state, or a negative errno */
int member_identity_save(struct member *m);
void member_wipe_on_disk_state(struct member *m);
int member_raft_prepare_log_dir(struct member *m,
				bool fresh); /* create the directory; read or generate the Raft ID */
bool member_disk_is_full(struct member *m);
void member_raft_log_rename_as_damaged(struct member *m);
void member_raft_log_delete_damaged(struct member *m);
uint64_t member_load_or_bump_incarnation(struct member *m, bool next);
void member_encode_hex(const void *data, size_t len, char *out);
int member_decode_hex(const char *text, void *out, size_t len);

/* member_disk.c */
int member_consensus_start_from_disk(struct member *m); /* start the engine of an existing member */
void member_disk_monitor_init(struct member *m);
void member_disk_on_cluster_left(struct member *m); /* the log has been removed */
bool member_is_rejoining_with_empty_log(
	const struct member *m); /* waiting for readmission with an empty log */
/* Leader: notify a node that it has lost entries that it had acknowledged. */
void member_disk_notify_node_of_lost_entries(struct member *m, uint64_t raft_id, uint64_t stored);
/* Handle a failure of member_consensus_start() or its preparation. Returns 0 if handled, else `r`. */
int member_disk_on_consensus_start_failure(struct member *m, int r);
void member_disk_monitor_tick(struct member *m);
const char *member_disk_describe_failure(const struct member *m, const char **remedy);

/* member_raft.c */
void member_raft_transport_init(struct member *m);
void member_raft_send(struct member *m, const struct raft_message *message);
void member_raft_handle_hello(struct member *m, struct secure_conn *c, uint64_t id, const char *address);
void member_raft_prioritize_messages_to_node(
	struct member *m, uint32_t node);	   /* `node` waits for a result: send its messages first */
void member_raft_flush_messages(struct member *m); /* call before the loop sleeps */
bool member_raft_has_inbound_link(const struct member *m, uint64_t id); /* `id` has an inbound connection */
bool member_raft_was_just_heard(const struct member *m, uint64_t id);	/* within MEMBER_SILENT_MS */
/* Returns true if `id` has acted as the leader on its newest connection, and has not asked for votes since. */
bool member_raft_sends_as_leader(const struct member *m, uint64_t id);
void member_raft_close_links_to_node(struct member *m, uint64_t id);
void member_raft_transport_tick(struct member *m);
void member_raft_transport_stop(struct member *m);

#endif
