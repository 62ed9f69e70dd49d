/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of the claims subsystem.
 *   claims.c            reconciles sockets with the replicated table `ports`
 *   claims_rules.c      the decision rules, as pure functions
 *   claims_socks.c      the socket table, filled from events and sock_diag
 *   claims_procs.c      maps sockets to applications and processes
 *   claims_outgoing.c   source ports of migrating applications
 *   claims_ask.c        processes that wait for their claim
 *   claims_lent.c       ports leased by another node
 *   claims_group.c      hash rings of load-balanced ports
 *   claims_member.c     claims of individual backends
 *   claims_share.c      checks that all nodes support load-balanced ports
 *   claims_reuseport.c  UDP sockets that use SO_REUSEPORT
 *   claims_cmd.c        the commands ports, port-add and port-del
 */
#ifndef SSI_CLAIMS_INT_H
#define SSI_CLAIMS_INT_H

#include <uv.h>

#include "claims.h"
#include "claims_rules.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/datapath/datapath_flows.h"
#include "userland/netd/datapath/datapath_opening.h"
#include "userland/netd/datapath/vips.h"
#include "userland/netd/host/bpf/dip_bpf.h"
#include "userland/netd/host/sockdiag.h"
#include "userland/netd/host/sockevents.h"
#include "userland/netd/host/source_reserved.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define CLAIMS_CHAINS 1024
#define CLAIMS_ENDED  256

/* A TCP connection on a VIP. */
struct claims_conn {
	struct flow_key key;
	uint64_t cgroup;
	bool held; /* a process has the socket open */
};

struct claims_dirty {
	struct port_key *key;
	size_t n, size;
};

struct claims {
	struct netd *netd;
	const struct claims_events *events;
	struct sockevents *sockevents;
	struct dip_bpf *bpf; /* BPF object that `sockevents` reads from */
	struct claims_sock *chain[CLAIMS_CHAINS], *by_port[CLAIMS_CHAINS];
	uint64_t ended[CLAIMS_ENDED]; /* cookies of recently closed sockets */
	unsigned int n_ended;
	struct claims_dirty dirty; /* keys to reconcile */
	struct claims_dirty busy;  /* keys in the batch in flight */
	struct claims_dirty left;  /* keys to recheck later, e.g. ports with connections but no listener */
	uint64_t left_at;	   /* uv_now() of the next recheck */
	uint64_t ended_at;	   /* uv_now() of the last socket close event */
	bool rescan;		   /* a socket dump is needed first */
	bool unread;		   /* the socket dump failed, so no claim may be released */
	bool unresolved;	   /* a socket has fields that its event did not provide */
	bool submitting;
	struct {
		struct port_map tcp, udp; /* local ports in use */
		struct port_map held;	  /* local ports of connections that a process has open */
		struct claims_conn *conn; /* connections that may need a flow exception */
		size_t n_conn, conn_size; /* elements used, bytes allocated */
		bool fresh;		  /* the fields above are up to date */
		uint64_t look_at;	  /* uv_now() of the next check of source port claims */
	} calls;
	struct claims_asks *asks; /* NULL if listen() does not wait for claims */
	struct claims_lent *lent; /* leased ports requested from other nodes */
	struct claims_groups *groups;
	struct claims_shared shared; /* times are uv_now() values */
	uv_timer_t soon;
	bool stopped;
	int refs; /* held by the timer and by the batch in flight */
};

/* claims_socks.c */
void claims_sockets_handle_event(struct claims *c, const struct dip_event *ev);
void claims_socks_scan(struct claims *c);
void claims_socks_clear(struct claims *c);
struct claims_sock *claims_socks_find(struct claims *c, uint64_t cookie);
/*
 * Adds a socket that is about to listen or bind; `probe` supplies all fields except the address. Returns
 * -EINVAL for a loopback address.
 */
int claims_sockets_expect_restored(struct claims *c, const struct claims_sock *probe, bool six,
				   const void *addr);
/* Removes an expected socket that will not listen or bind after all. */
void claims_socks_forget(struct claims *c, uint64_t cookie);
void claims_socks_expire(struct claims *c, uint64_t now_ms);
#define claims_for_each(c, i, s)            \
	for (i = 0; i < CLAIMS_CHAINS; i++) \
		for (s = (c)->chain[i]; s; s = s->next)

/* claims_procs.c */
/*
 * Returns true if netd is not in the initial PID namespace. The PIDs in events are then unusable and must
 * be looked up.
 */
bool claims_pid_namespace_is_nested(void);
/* Fills in the missing fields of all unresolved sockets in one pass. */
void claims_procs_resolve(struct claims *c);

/* claims.c */
void claims_on_socket_changed(struct claims *c, const struct claims_sock *s);
void claims_schedule_update(struct claims *c, unsigned int ms);
bool claims_socket_covers_port(const struct claims *c, const struct claims_sock *s, const struct port_key *k);

/* claims_outgoing.c */
/* Periodically marks this node's source port claims for a recheck. Returns true if there are any. */
bool claims_outgoing_poll(struct claims *c, void (*mark)(struct claims *c, const struct port_key *k));
/* Returns true if a socket still uses the port. */
bool claims_outgoing_is_alive(struct claims *c, const struct port_key *k);
/* Returns true if a process has an open connection on the port. */
bool claims_outgoing_is_held(struct claims *c, const struct port_key *k);
/*
 * Adds the removal of a claim to the batch, with flow exceptions for connections that are still closing.
 * Returns 0 or -errno.
 */
int claims_outgoing_end(struct claims *c, struct kddm_batch *b, const struct kddm_object *port,
			const char *app);
/*
 * For a source port that other processes also use, adds flow exceptions for its connections, or sets
 * PORT_TOLD once all have one. Returns the number of changes or -errno.
 */
int claims_outgoing_publish(struct claims *c, struct kddm_batch *b, const struct kddm_object *port);
/*
 * Returns 0 if the socket may use the port, EADDRINUSE if it may not, or EINPROGRESS if that is still
 * undecided.
 */
int claims_judge_port(struct claims *c, const struct port_key *k, const struct claims_sock *s);

/* claims_ask.c */
/* Returns -ENOENT if the ssi_core module is not loaded. */
int claims_requests_open(struct claims *c);
void claims_requests_close(struct claims *c, bool grant); /* grant: let waiting processes proceed */
/* Answers all pending requests that can be decided. */
void claims_requests_check(struct claims *c);

/* claims_lent.c */
int claims_loans_start(struct claims *c);
void claims_loans_stop(struct claims *c);
/*
 * Checks whether an unclaimed port may be claimed. Returns 0 if so, EADDRINUSE if the leasing node has an
 * outgoing connection on it, or EINPROGRESS while that node is being asked; the port's sockets are
 * rechecked after its reply.
 */
int claims_loan_request(struct claims *c, const struct port_key *k);
/*
 * Asks `lessee` to release the ports `first` to `last`, all or none. The reply is {"given": true} on
 * success; otherwise "used" may name a port in use. The caller must claim the ports within
 * EPHEMERAL_PORTS_GIVEN_MS.
 */
void claims_request_port_release(struct claims *c, uint32_t lessee, uint8_t proto, uint16_t first,
				 uint16_t last, peer_answer_fn *done, void *arg);
/* Returns true if the leasing node replied that the port is in use. */
bool claims_lent_port_is_used(struct claims *c, const struct port_key *k);

/* claims_group.c */
int claims_group_start(struct claims *c);
void claims_group_stop(struct claims *c);
/* Schedules a ring update because the backends or their properties may have changed. */
void claims_group_update(struct claims *c);
/* Returns true once the default responders have the port's ring. The backend's listen() may then return. */
bool claims_group_accepts_members(const struct claims *c, const struct port_key *k);
/* Returns true if this is the first claim of a load-balanced port that has no ring yet. */
bool claims_group_lacks_ring(const struct claims *c, const struct kddm_object *member);
/* Returns the number of load-balanced ports, counted once per VIP. */
size_t claims_group_count(const struct claims *c);
/* Returns a description of the limit that prevents this new backend claim, or NULL if none does. */
const char *claims_group_limit_text(const struct claims *c, const struct port_key *k);
/* Returns the `node` field for the application's claim keys, or 0 if its ports are not load-balanced. */
uint16_t claims_group_find_member(const struct claims *c, const char *app);
/* Fills in the weight and flags of a backend's claim. v->app must be set. */
void claims_group_fill_value(const struct claims *c, struct port_value *v);
/* Returns the percentage of clients that a backend receives, or 0 for a port with a single owner. */
int claims_group_percent(struct netd *n, const struct kddm_object *port);
/*
 * Returns the claim that prevents this backend from joining the port (an exclusive owner, or another
 * backend on `node`), or NULL.
 */
const struct kddm_object *claims_group_find_conflict(const struct claims *c, const struct port_key *k,
						     uint32_t node);
/* Given a backend's key, returns true if the port already has a backend. */
bool claims_port_has_backend(const struct claims *c, const struct port_key *k);

/* claims_share.c */
int claims_share_start(struct claims *c);
/*
 * Asks all nodes whether their BPF tables match the replicated state. The callback receives the name of a
 * node that is out of date or did not respond, or NULL.
 */
typedef void claims_share_fn(void *arg, const char *node);
void claims_share_on_synced(struct claims *c, claims_share_fn *done, void *arg);

/* claims_reuseport.c */
/* Called when a socket enters or leaves the socket table. */
void claims_reuseport_changed(struct claims *c, const struct claims_sock *s);
/* Passes pending changes to the reuseport BPF program. */
void claims_reuseport_update(struct claims *c);

/* claims_cmd.c */
void claims_cmd_start(struct claims *c);

#endif
