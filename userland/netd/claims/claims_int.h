/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of the claims subsystem.
 *   claims.c            reconciles sockets with the replicated table `ports`
 *   claims_key.c        reconciles one key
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
 *   claims_listen.c     the VIPs of an application, and the ports that a new VIP would expose
 *   claims_cmd.c        the commands port-add and port-del
 */
#ifndef SSI_CLAIMS_INT_H
#define SSI_CLAIMS_INT_H

#include <uv.h>

#include "claims.h"
#include "claims_rules.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/datapath/ports/datapath_flows.h"
#include "userland/netd/datapath/ports/datapath_opening.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/system/sockevents.h"
#include "userland/netd/system/vip/source_reserved.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/app_vips_table.h"

#define CLAIMS_CHAINS 1024
#define CLAIMS_ENDED  256

/* A TCP connection on a VIP. */
struct claims_vip_tcp_connection {
	struct tcp_flow_exception_key key;
	uint64_t cgroup;
	bool held; /* a process has the socket open */
};

struct claims_port_key_list {
	struct port_claim_key *key;
	size_t n, size;
};

struct port_claims_subsystem {
	struct netd *netd;
	const struct port_claims_callbacks *events;
	struct sockevents *sockevents;
	struct dip_bpf *bpf; /* BPF object that `sockevents` reads from */
	struct claims_listening_socket *chain[CLAIMS_CHAINS], *by_port[CLAIMS_CHAINS];
	uint64_t ended[CLAIMS_ENDED]; /* cookies of recently closed sockets */
	unsigned int n_ended;
	struct claims_port_key_list dirty; /* keys to reconcile */
	struct claims_port_key_list busy;  /* keys in the batch in flight */
	struct claims_port_key_list
		left;	   /* keys to recheck later, e.g. ports with connections but no listener */
	uint64_t left_at;  /* uv_now() of the next recheck */
	uint64_t ended_at; /* uv_now() of the last socket close event */
	bool rescan;	   /* a socket dump is needed first */
	bool unread;	   /* the socket dump failed, so no claim may be released */
	bool unresolved;   /* a socket has fields that its event did not provide */
	bool vips_changed; /* the BPF programs need the VIPs of the applications again */
	bool by_address;   /* loopback claims have claims_loopback_address_key() */
	bool submitting;
	struct {
		struct port_map tcp, udp; /* local ports in use */
		struct port_map held;	  /* local ports of connections that a process has open */
		struct claims_vip_tcp_connection *conn; /* connections that may need a flow exception */
		size_t n_conn, conn_size;		/* elements used, bytes allocated */
		bool fresh;				/* the fields above are up to date */
		uint64_t look_at;			/* uv_now() of the next check of source port claims */
	} calls;
	struct claims_asks *asks; /* NULL without a data path */
	struct claims_lent *lent; /* leased ports requested from other nodes */
	struct claims_groups *groups;
	struct reuseport_check_schedule shared; /* times are uv_now() values */
	uv_timer_t soon;
	bool stopped;
	int refs; /* held by the timer and by the batch in flight */
};

static inline uint32_t claims_self(const struct port_claims_subsystem *c)
{
	return datapath_own_node_number(c->netd->datapath);
}

/* claims_socks.c */
void claims_socket_table_on_event(struct port_claims_subsystem *c, const struct dip_event *ev);
void claims_socket_table_rescan_kernel(struct port_claims_subsystem *c);
void claims_socket_table_clear(struct port_claims_subsystem *c);
struct claims_listening_socket *claims_socket_table_find_by_cookie(struct port_claims_subsystem *c,
								   uint64_t cookie);
/*
 * Adds a socket that is about to listen or bind; `probe` supplies all fields except the address. Returns
 * -EINVAL for a loopback address.
 */
int claims_socket_table_add_expected(struct port_claims_subsystem *c,
				     const struct claims_listening_socket *probe, bool six, const void *addr);
/* Removes an expected socket that will not listen or bind after all. */
void claims_socket_table_remove_expected(struct port_claims_subsystem *c, uint64_t cookie);
void claims_socket_table_expire_expected(struct port_claims_subsystem *c, uint64_t now_ms);
#define claims_for_each(c, i, s)            \
	for (i = 0; i < CLAIMS_CHAINS; i++) \
		for (s = (c)->chain[i]; s; s = s->next)

/* claims_procs.c */
/* Returns false unless `dir` is the name of the cgroup of an application. */
bool claims_app_of_scope(const char *dir, char app[APP_NAME_MAX]);
/*
 * Returns true if netd is not in the initial PID namespace. The PIDs in events are then unusable and must
 * be looked up.
 */
bool claims_netd_is_in_nested_pid_ns(void);
/* Fills in the missing fields of all unresolved sockets in one pass. */
void claims_resolve_socket_owners(struct port_claims_subsystem *c);

/* claims.c */
void claims_mark_socket_ports_for_reconcile(struct port_claims_subsystem *c,
					    const struct claims_listening_socket *s);
void claims_schedule_recheck(struct port_claims_subsystem *c, const struct port_claim_key *k);
void claims_schedule_reconcile(struct port_claims_subsystem *c, unsigned int ms);
/* Returns the `node` field of the keys of the socket's claims on VIPs. */
uint16_t claims_socket_backend_id(const struct port_claims_subsystem *c,
				  const struct claims_listening_socket *s);
bool claims_socket_covers_port(const struct port_claims_subsystem *c, const struct claims_listening_socket *s,
			       const struct port_claim_key *k);

/* claims_key.c */
/* Returns a socket that matches the key, preferably one of process `pid`. */
struct claims_listening_socket *claims_find_socket(struct port_claims_subsystem *c,
						   const struct port_claim_key *k, uint32_t pid);
bool claims_app_is_here(const struct port_claims_subsystem *c, const char *app);
void claims_refresh_comm(struct claims_listening_socket *s);
/* Adds the change that the key needs to the batch. Returns 0, 1 if there is none, or -errno. */
int claims_reconcile_key(struct port_claims_subsystem *c, struct kddm_batch *b,
			 const struct port_claim_key *k);

/* claims_outgoing.c */
/* Periodically marks this node's source port claims for a recheck. Returns true if there are any. */
bool claims_mark_source_ports_for_recheck(struct port_claims_subsystem *c,
					  void (*mark)(struct port_claims_subsystem *c,
						       const struct port_claim_key *k));
/* Returns true if a socket still uses the port. */
bool claims_source_port_has_socket(struct port_claims_subsystem *c, const struct port_claim_key *k);
/* Returns true if a process has an open connection on the port. */
bool claims_source_port_has_open_conn(struct port_claims_subsystem *c, const struct port_claim_key *k);
/*
 * Adds the removal of a claim to the batch, with flow exceptions for connections that are still closing.
 * Returns 0 or -errno.
 */
int claims_add_source_port_release_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					    const struct kddm_object *port, const char *app);
/*
 * For a source port that other processes also use, adds flow exceptions for its connections, or sets
 * PORT_TOLD once all have one. Returns the number of changes or -errno.
 */
int claims_add_source_port_flow_exceptions(struct port_claims_subsystem *c, struct kddm_batch *b,
					   const struct kddm_object *port);
/*
 * Returns 0 if the socket may use the port, EADDRINUSE if it may not, or EINPROGRESS if that is still
 * undecided.
 */
int claims_check_socket_may_use_port(struct port_claims_subsystem *c, const struct port_claim_key *k,
				     const struct claims_listening_socket *s);

/* claims_ask.c */
ctl_fn claims_on_port_await;
/* Claims the source port of a TCP client, or else aborts its connect(). */
void claims_on_unclaimed_source_port(struct port_claims_subsystem *c, const struct dip_event *ev);
/* Returns -ENOENT if the ssi_core module is not loaded. Supervisors can ask after any result. */
int claims_bind_requests_open_channel(struct port_claims_subsystem *c);
void claims_bind_requests_close_channel(struct port_claims_subsystem *c,
					bool grant); /* grant: let waiting processes proceed */
/* Answers all pending requests that can be decided. */
void claims_bind_requests_answer_pending(struct port_claims_subsystem *c);

/* claims_lent.c */
int claims_lessee_requests_init(struct port_claims_subsystem *c);
void claims_lessee_requests_cleanup(struct port_claims_subsystem *c);
/*
 * Checks whether an unclaimed port may be claimed. Returns 0 if so, EADDRINUSE if the leasing node has an
 * outgoing connection on it, or EINPROGRESS while that node is being asked; the port's sockets are
 * rechecked after its reply.
 */
int claims_check_or_request_leased_port(struct port_claims_subsystem *c, const struct port_claim_key *k);
/* Asks `lessee` to release the ports `first` to `last`. `done` gets a port_give_reply. */
void claims_ask_lessee_to_release_ports(struct port_claims_subsystem *c, uint32_t lessee, uint8_t proto,
					uint16_t first, uint16_t last, peer_answer_fn *done, void *arg);
/* Returns true if the leasing node replied that the port is in use. */
bool claims_port_is_used_by_lessee(struct port_claims_subsystem *c, const struct port_claim_key *k);

/* claims_group.c */
int claims_lb_hash_rings_init(struct port_claims_subsystem *c);
void claims_lb_hash_rings_cleanup(struct port_claims_subsystem *c);
/* Schedules a ring update because the backends or their properties may have changed. */
void claims_lb_schedule_hash_ring_update(struct port_claims_subsystem *c);
/* Returns true once the default responders have the port's ring. The backend's listen() may then return. */
bool claims_lb_hash_ring_is_installed(const struct port_claims_subsystem *c, const struct port_claim_key *k);
/* Returns true if this is the first claim of a load-balanced port that has no ring yet. */
bool claims_lb_port_needs_first_hash_ring(const struct port_claims_subsystem *c,
					  const struct kddm_object *member);
/* Returns the number of load-balanced ports, counted once per VIP. */
size_t claims_lb_count_ports(const struct port_claims_subsystem *c);
/* Returns a description of the limit that prevents this new backend claim, or NULL if none does. */
const char *claims_lb_describe_exceeded_limit(const struct port_claims_subsystem *c,
					      const struct port_claim_key *k);
/* Returns the `node` field for the application's claim keys, or 0 if its ports are not load-balanced. */
uint16_t claims_lb_get_app_backend_id(const struct port_claims_subsystem *c, const char *app);
/* Fills in the weight and flags of a backend's claim. v->app must be set. */
void claims_lb_fill_weight_and_flags(const struct port_claims_subsystem *c, struct port_claim_record *v);
/* Returns the percentage of clients that a backend receives, or 0 for a port with a single owner. */
int claims_lb_backend_client_percent(struct netd *n, const struct kddm_object *port);
/*
 * Returns the claim that prevents this backend from joining the port (an exclusive owner, or another
 * backend on `node`), or NULL.
 */
const struct kddm_object *claims_lb_find_conflicting_claim(const struct port_claims_subsystem *c,
							   const struct port_claim_key *k, uint32_t node);
/* Given a backend's key, returns true if the port already has a backend. */
bool claims_lb_port_has_backend(const struct port_claims_subsystem *c, const struct port_claim_key *k);

/* claims_share.c */
int claims_register_bpf_in_sync_query_handler(struct port_claims_subsystem *c);
/*
 * Asks all nodes whether their BPF tables match the replicated state. The callback receives the name of a
 * node that is out of date or did not respond, or NULL.
 */
typedef void claims_share_fn(void *arg, const char *node);
void claims_query_nodes_bpf_in_sync(struct port_claims_subsystem *c, claims_share_fn *done, void *arg);

/* claims_reuseport.c */
/* Called when a socket enters or leaves the socket table. */
void claims_reuseport_on_socket_changed(struct port_claims_subsystem *c,
					const struct claims_listening_socket *s);
/* Passes pending changes to the reuseport BPF program. */
void claims_reuseport_sync_to_bpf(struct port_claims_subsystem *c);

/* claims_listen.c */
/* Passes the lists of all running applications to a newly loaded data path. */
void claims_register_listen_lists(void);
void claims_write_all_app_vips(struct netd *n);
/* Returns true if the table `app-vips` or --listen gives the VIP to the local application. */
bool claims_app_has_vip(struct netd *n, const char *app, const struct vip_key *vip);
/* Returns 0 if the application has no cgroup on this node. */
uint64_t claims_cgroup_of_app(const char *app);
int claims_register_vip_ports(struct port_claims_subsystem *c);

/* claims_cmd.c */
void claims_register_port_commands(struct port_claims_subsystem *c);

#endif
