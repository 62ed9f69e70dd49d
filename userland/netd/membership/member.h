/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cluster membership: which nodes are members, which one is the leader, and whether this node may answer on
 * the VIPs. Covers init, join and leave, leases, node failures, the cluster key and the cluster settings.
 * This subsystem owns the consensus engine behind the replicated tables, the connections between nodes and
 * the on-disk state (STATE_DIR/identity, STATE_DIR/raft, the key file).
 *
 * It may use the replicated tables (kddm*.h, nodes.h), the connections (peer.h, secure.h, transport.h,
 * keys.h) and the host helpers. It does not depend on claims, VIPs, applications or migration; those are
 * notified through struct member_callbacks.
 *
 * Call order:
 *   member_new()                 starts idle; then register tables (kddm_set_register),
 *                                peer handlers and apply callbacks
 *   member_rejoin_cluster_at_startup()
 *                                rejoins if this machine belongs to a cluster,
 *                                else returns 0 and stays idle
 *   member_create_cluster(), member_join_cluster(), member_remove_node_from_cluster()
 *                                from the control socket; complete asynchronously
 *   member_stop()                at shutdown
 *
 * Everything runs on the event loop thread. Callbacks are invoked from the loop, never from within a
 * function of this header.
 */
#ifndef SSI_MEMBER_H
#define SSI_MEMBER_H

#include <stdint.h>
#include <uv.h>

#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/engine/kddm.h"
#include "userland/netd/tables/engine/nodes.h"

struct member;

enum member_status {
	MEMBER_IDLE,	/* not in a cluster: exit code 4 */
	MEMBER_JOINING, /* joining, or catching up after a start */
	MEMBER_LIVE,	/* holds a lease */
	MEMBER_FENCED,	/* no lease (partitioned or no quorum): exit code 3 */
};

struct member_callbacks {
	/*
	 * The lease is valid until `expiry_ns` (CLOCK_MONOTONIC). Called on each renewal, and with 0 when
	 * the node releases the lease to leave.
	 */
	void (*lease)(void *arg, uint64_t expiry_ns);
	/*
	 * The node has caught up with the cluster after a start, join or rejoin. Until now the replicated
	 * tables were stale. The callee must synchronize the BPF tables with them.
	 */
	void (*ready)(void *arg);
	/*
	 * This incarnation has ended, and other nodes may own its resources now. The callee must
	 * destroy its VIP sockets and claims before returning. The node then rejoins automatically as a new
	 * incarnation, and `ready` is called again.
	 */
	void (*fenced)(void *arg);
	/* The status changed; used for display and events. */
	void (*status)(void *arg, enum member_status status);
	/*
	 * Called with true when this node still holds a lease but its replicated tables are stale because
	 * it cannot write the log to disk, and with false when it has caught up.
	 */
	void (*behind)(void *arg, bool behind);
	/* Restart netd, because its membership state on disk has changed. */
	void (*restart)(void *arg);
	/*
	 * Optional. Returns true while a planned shutdown should wait for work that needs the cluster. The
	 * shutdown waits for a few seconds at most.
	 */
	bool (*busy)(void *arg);
	/*
	 * Optional. `suspended` replaces `fenced` if the node was declared dead and keeps its log. `may_go_live` is
	 * polled before `ready`, while the node can already write to the tables.
	 */
	void (*suspended)(void *arg);
	bool (*may_go_live)(void *arg);
};

struct member_params {
	uv_loop_t *loop;
	const char *state_dir; /* /var/lib/netssi */
	const char *key_path;  /* /etc/netssi/key */
	const char *run_dir;   /* /run/netssi: state that lasts until reboot */
	bool insecure;	       /* no encryption, for tests */
	const struct member_callbacks *events;
	void *arg;
	unsigned int election_ms; /* 0: derived from the lease time */
	uint64_t log_failed_ms;	  /* member_raft_log_failing_since_ms() before netd restarted itself, or 0 */
};

int member_new(const struct member_params *p, struct member **out);
/* Returns the time (CLOCK_MONOTONIC) since which Raft log writes have been failing, or 0 if they work. */
uint64_t member_raft_log_failing_since_ms(const struct member *m);
void member_free(struct member *m); /* after member_stop() */
struct kddm *member_get_replicated_tables(struct member *m);
struct peers *member_get_peer_connections(struct member *m);

/* Error report of a failed call: a one-line message and the remedy. */
struct member_error {
	int code; /* an enum error_kind */
	char text[256];
	char remedy[160];
};
/* `error` is NULL on success. Called exactly once. */
typedef void member_done_fn(void *arg, const struct member_error *error);

/* Returns 0 on success. On failure, logs the error and returns a negative errno; the node stays idle. */
int member_rejoin_cluster_at_startup(struct member *m);

/* Membership parameters of this machine, stored on disk. Strings may be NULL or "". */
struct member_local_node_config {
	const char *name;    /* NULL: use the host name */
	const char *address; /* IP address of the cluster interface; NULL: route lookup */
	const char *bearer;  /* interface name; with TIPC, also the bearer */
	/*
	 * "tcp", "tipc", or NULL/"auto" (init only): TIPC if a bearer is given and the kernel supports
	 * TIPC, else TCP
	 */
	const char *transport;
	uint16_t port; /* TCP port, 0: 7946 */
	bool witness;  /* join only: the node only votes */
	bool no_vote;  /* join only: the node never votes */
};
/*
 * Create a cluster that consists of this node. `nodes_min` is 0 or the number of nodes that must be up for
 * `status` to report the cluster as healthy.
 */
void member_create_cluster(struct member *m, const struct member_local_node_config *machine,
			   unsigned int nodes_min, member_done_fn *done, void *arg);
/*
 * Join the cluster of the node at `peer` ("IP[:PORT]"). `secret` is the content of a token file or key
 * file. On success the node has caught up and holds a lease.
 */
void member_join_cluster(struct member *m, const struct member_local_node_config *machine, const char *peer,
			 const char *secret, member_done_fn *done, void *arg);
/*
 * Remove a node (0: this node) permanently. Another node must be dead or request its own removal; `force`
 * also removes a node that is up, without its consent.
 */
void member_remove_node_from_cluster(struct member *m, uint32_t node, bool force, member_done_fn *done,
				     void *arg);
/*
 * Rebuild the cluster from this node's log after a majority of the voters is permanently lost. Without
 * `force`, only reports an error that describes the risk. `given_up` names the abandoned nodes and
 * `rejoining` the nodes that responded and will rejoin; both are valid only during the callback. netd then
 * restarts.
 */
typedef void member_recover_fn(void *arg, const struct member_error *error, json_t *given_up,
			       json_t *rejoining);
void member_recover_from_quorum_loss(struct member *m, bool force, member_recover_fn *done, void *arg);
/*
 * Create a token for `netctl join`: one line without a newline. Returns 0, -ENOTCONN, or -ENOTSUP in an
 * insecure cluster.
 */
int member_create_join_token(struct member *m, unsigned int ttl_s, char *out, size_t size);
/*
 * Returns true if `text`, the content of a key or token file, belongs to this cluster. A key must be the
 * current or the previous key. A token must derive from the current key, but may have expired.
 */
bool member_is_own_cluster_key_or_token(struct member *m, const char *text);

/*
 * Rotate the cluster key. The old key stays valid for `overlap_s` seconds so that offline nodes can return;
 * 0 invalidates it immediately. On success, every node that is up has the new key, except those listed by
 * member_get_cluster_key_info(). For `note`, see kddm_batch_set_note().
 */
struct json_t;
void member_rotate_cluster_key(struct member *m, unsigned int overlap_s, struct json_t *note,
			       member_done_fn *done, void *arg);

/* The removal of a node rotates the key without overlap. */
enum member_revocation {
	REVOCATION_DONE,
	REVOCATION_CLOSING, /* the key is new, but connections that used an earlier one are still open */
	REVOCATION_PENDING,
};
enum member_revocation member_get_revocation(struct member *m);
/* Returns true if the node can fetch a key that replaced its own because of a removal. */
bool member_node_can_fetch_key(struct member *m, uint32_t node);

struct member_cluster_key_info {
	char name[17];		     /* public key ID, reveals nothing about the key; "" if unencrypted */
	unsigned int generation;     /* 1 for the first key, +1 per rotation; 0 if unknown */
	uint64_t old_until_ms;	     /* Unix time at which the previous key expires; 0 if none is valid */
	uint32_t without[NODES_MAX]; /* members not known to have the current key */
	size_t n_without;
	const char *failure, *remedy; /* set if the other nodes reject this node's key, else NULL */
};
void member_get_cluster_key_info(struct member *m, struct member_cluster_key_info *out);

/*
 * Shut down membership. If `planned`, first announce the shutdown and obtain a lease of `hold_ms`, so that
 * the node loses nothing if netd is back within that time. `stopped` is called once the engine has no
 * handles left on the event loop.
 */
void member_stop(struct member *m, bool planned, unsigned int hold_ms, void (*stopped)(void *arg), void *arg);

/* ---- node queries ---- */

enum member_status member_get_own_status(const struct member *m);
const char *member_status_name(enum member_status s);
uint32_t member_own_node_number(const struct member *m);  /* 0 when idle */
const char *member_own_node_name(const struct member *m); /* "" when idle */
/* Returns the name of a current or former node, "-" for 0, or "?" if unknown. */
const char *member_node_name(const struct member *m, uint32_t node);
/* Returns the number of the named node, or 0 if there is no such node. */
uint32_t member_find_node_by_name(const struct member *m, const char *name);
bool member_node_is_alive(const struct member *m, uint32_t node); /* up, not declared dead */
bool member_is_leader(const struct member *m);
/* Returns false if this node has a reason to believe that its tables lack changes. */
bool member_are_tables_up_to_date(struct member *m);
/* Returns true on a member that has not caught up since its start. Its tables are empty, or at any point of the log. */
bool member_awaits_tables(const struct member *m);
/* Returns true on a leader with which the node has not yet renewed its lease, as after a power cut. */
bool member_node_has_not_renewed_lease_yet(const struct member *m, uint32_t node);
uint64_t member_lease_expiry_ns(const struct member *m);	    /* CLOCK_MONOTONIC; 0: no lease */
bool member_node_is_witness(const struct member *m, uint32_t node); /* a witness only votes */
/*
 * Request a lease of `ms` with each renewal while netd keeps running. 0 returns to the cluster's lease
 * time.
 */
void member_request_extended_lease(struct member *m, unsigned int ms);
/*
 * Returns true if this node is the leader and another node could take over. In that case, also starts or
 * retries a leadership transfer.
 */
bool member_try_transfer_leadership(struct member *m);
/*
 * Report whether this node's data path is ready. Only then can the node be the default responder for ports.
 */
void member_set_datapath_ready(struct member *m, bool serving);

struct member_node_status {
	const struct node_info *info;
	const char *role; /* "voter", "standby", "-" */
	bool leader;
	uint64_t applied;	/* last reported applied index; 0 if unknown (the leader knows it) */
	uint64_t lease_left_ms; /* known on the leader, and for the local node */
	int64_t latency_us;	/* -1 if unknown */
	int suspect;		/* 1 if the node seems unreachable; -1 if unknown */
	const char *refusal;	/* why its release is too old, or NULL; such a node does not count as up */
	bool idle;		/* up and not a witness, but its data path has not become ready in time */
};
/* Call `fn` for every node that has not left, in order of node number. */
void member_for_each_node(struct member *m, void (*fn)(void *arg, const struct member_node_status *node),
			  void *arg);

struct member_cluster_status {
	char id[33]; /* hex, "" when idle */
	const char *transport;
	bool insecure;
	uint32_t leader; /* 0 if unknown */
	uint64_t term, last_index, commit_index, applied_index;
	unsigned int nodes, up, voters, voters_up, nodes_min;
	unsigned int lease_ms, generation;
	uint64_t lease_left_ms;
	bool quorum;		  /* this node holds a lease */
	bool leaderless;	  /* it holds a lease, but no leader has renewed it for a while */
	bool one_death_from_loss; /* one more voter failure would lose the quorum */
	bool ready;
	const char *failure; /* log, disk, address, split-brain or cloned-node error, or NULL */
	const char *failure_remedy;
};
void member_get_cluster_status(struct member *m, struct member_cluster_status *out);

/* ---- replicated settings: the `conf` table ---- */
/* Keys and values are strings. member_setting_definition_at() enumerates the settings that administrators may change. */
struct member_setting_definition {
	const char *key;
	unsigned long min, max, fallback;
	bool odd;
	const char *help;
	const char *const *words; /* NULL, or the values from `min` to `max`, which are stored as words */
};
const struct member_setting_definition *
member_setting_definition_at(size_t i); /* NULL past the last setting */
/* Returns the value of the setting, or its default if it is not set. A word gives its index. */
unsigned int member_get_setting_uint(struct member *m, const char *key);
const char *member_get_setting(struct member *m, const char *key, char *buf, size_t size);
unsigned int member_get_setting_uint_or_default(struct member *m, const char *key, unsigned int absent);
/* Returns the time until `netctl set failover off` expires, or 0. */
uint64_t member_failover_off_ms(struct member *m);
/* Returns NULL if the value is valid for the setting, else a description of the error. */
const char *member_validate_setting(const char *key, const char *value);
void member_set_setting(struct member *m, const char *key, const char *value, member_done_fn *done,
			void *arg);
/* Likewise for a command; see kddm_batch_set_note(). */
void member_set_with_note(struct member *m, const char *key, const char *value, struct json_t *note,
			  member_done_fn *done, void *arg);

#endif
