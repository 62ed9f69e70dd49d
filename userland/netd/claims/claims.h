/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Port claims. Tracks the sockets of this node's applications and maintains the matching entries in the
 * replicated table `ports`. This node owns a port on a VIP while at least one application socket listens
 * (TCP) or is bound (UDP) on it.
 */
#ifndef SSI_CLAIMS_H
#define SSI_CLAIMS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "bpf/ports/listen_list.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/tables/records/objects.h"

struct port_claims_subsystem;
struct ctl_request;
struct kddm_batch;
struct ipaddr;
struct netd;

/* Callbacks into higher subsystems. They concern the local node only. */
struct port_claims_callbacks {
	/*
	 * `app` listens on a loopback address only, so the port is not reachable on the VIPs. Called once
	 * per socket.
	 */
	void (*local)(struct netd *n, const char *app, uint8_t proto, uint16_t port);
	/*
	 * Returns true while `app` is being checkpointed or restored. Otherwise, ports held for that
	 * operation are released.
	 */
	bool (*busy)(struct netd *n, const char *app);
	/* `app` does not get a port, for the reason in `text`. If it `is_unaware`, its call has succeeded. */
	void (*refused)(struct netd *n, const char *app, const char *text, bool is_unaware);
	/* Shows a message to the user of `app`. */
	void (*say)(struct netd *n, const char *app, const char *text);
	/* Returns true if `app` belongs to an ended incarnation and is about to be killed. */
	bool (*terminated)(const char *app);
	/* Returns true until the applications of an ended incarnation have got their claims back or are terminated. */
	bool (*suspended)(struct netd *n);
};

/* Initializes n->claims. Must be called before kddm_close_set_registration(). */
int claims_subsystem_start(struct netd *n, const struct port_claims_callbacks *events);
void claims_subsystem_stop(struct netd *n);

/* Looks up the application that a cgroup ID belongs to. Returns false if there is none. */
bool claims_find_app_of_cgroup(uint64_t cgroup, char app[APP_NAME_MAX]);
/* Passes the VIPs of a local application to the BPF programs. `app` is NULL once its cgroup is gone. */
void claims_write_app_vips(struct netd *n, uint64_t cgroup, const char *app);
/* Returns false if the local application has no --listen. */
bool claims_read_listen_list(const char *app, struct listen_list *out);
/*
 * Fails the request and returns false if --listen has an address that is neither a VIP nor a key of `planned`. Both
 * `option` and `planned` may be NULL.
 */
bool claims_check_listen_option(struct netd *n, struct ctl_request *r, const char *option, json_t *planned);
/* The same for --source. */
bool claims_check_source_option(struct netd *n, struct ctl_request *r, const char *option, json_t *planned);
/* The test of either option, which returns true with that address. */
bool claims_listen_lacks_vip(struct netd *n, const char *option, json_t *planned, struct ipaddr *addr);
/* Returns a new reference to the JSON form of a claim, as shown by `netctl ports`. */
json_t *claims_port_claim_to_json(struct netd *n, const struct kddm_object *obj);
/*
 * Distinguishes the loopback claims for one port on one node. The result is 0 for a wildcard address, and exact within 127.0.0.0/16.
 * COMPAT(0.6): it looks only for claims with 0, which therefore stands for all addresses until every node is upgraded.
 */
static inline uint16_t claims_loopback_address_key(const struct ipaddr *a)
{
	if (ipaddr_any(a))
		return 0;
	return a->family == DIP_INET6 ? UINT16_MAX : (uint16_t)((a->addr[1] * 61 + a->addr[2]) << 8 | a->addr[3]) ?: UINT16_MAX - 1;
}

/* Returns the address that the claim's listener is bound to, for the given family (DIP_INET or DIP_INET6). */
struct ipaddr claims_get_listener_bind_address(uint8_t family, const struct port_claim_record *v);

/*
 * Prepares the outgoing connections of a migrating application. Adds a claim, held for target node `dst`,
 * for each source port that the application uses, and flow exceptions for other processes' connections from
 * those ports. Returns 0 or -errno. For -EADDRINUSE and -EAGAIN (retry shortly), `why` receives an
 * explanation.
 */
int claims_add_source_port_holds_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					  const char *app, uint32_t dst, char *why, size_t size);
/*
 * Returns a port that the application listens on and that the operator pinned to this node, or 0 if there
 * is none.
 */
uint16_t claims_find_app_port_pinned_to_own_node(struct port_claims_subsystem *c, const char *app, bool *udp);
/*
 * Returns true, with an explanation in `why`, if the application attached its own reuseport BPF program
 * (SO_ATTACH_REUSEPORT_*). CRIU cannot preserve such a program.
 */
bool claims_app_has_reuseport_bpf_prog(struct port_claims_subsystem *c, const char *app, char *why,
				       size_t size);
#define CLAIMS_REUSEPORT_PROG_REMEDY                                                                    \
	"start the application without that program (nginx: quic_bpf off); UDP clients reach the same " \
	"socket "                                                                                       \
	"after a migration anyway"
/*
 * Adds flow exceptions for connections that other processes opened since claims_add_source_port_holds_to_batch(). Returns
 * the number added or -errno.
 */
int claims_add_new_flow_exceptions_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					    const char *app);
/* Returns true if the application has connections or sockets that claims_add_source_port_holds_to_batch() did not cover. */
bool claims_app_has_unheld_source_ports(struct port_claims_subsystem *c, const char *app);

/*
 * Adds the removal of an exited application's claims to the batch that frees its name, so that a successor
 * with that name on another node finds the ports free. Returns 0 or -errno.
 */
int claims_add_app_port_releases_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					  const char *app);

/*
 * Schedules a comparison of the application's claims with its sockets. Call this after a checkpoint or
 * restore, because ports may still be held for it.
 */
void claims_schedule_app_port_recheck(struct port_claims_subsystem *c, const char *app);

/*
 * Called by the data path just before it delivers queued packets to an application that migrated to this
 * node.
 */
void claims_rebuild_app_reuseport_groups(struct port_claims_subsystem *c, const char *app);
/*
 * Called by the data path once a port's default responder has applied this node's claim. A process may be
 * waiting for that.
 */
void claims_on_responder_applied_claim(struct port_claims_subsystem *c);
/* Called by the data path to reread the kernel's sockets and reconcile the claims. */
void claims_resync_with_kernel_sockets(struct port_claims_subsystem *c);

/* A conflicting backend. A node can run only one backend of each load-balanced port. */
struct lb_backend_conflict {
	uint16_t port;
	char name[APP_NAME_MAX];
};
/*
 * Returns true if another backend of one of the application's load-balanced ports runs on `node` or is
 * migrating there.
 */
bool claims_lb_node_has_other_backend(const struct port_claims_subsystem *c, const char *app, uint32_t node,
				      struct lb_backend_conflict *out);
/*
 * Returns the number of connections that a local backend has on its load-balanced ports, -EBUSY if it still
 * receives new clients, or another -errno.
 */
int claims_lb_count_backend_connections(const struct port_claims_subsystem *c, const char *app);
struct port_claim_key;
/* Returns true if an application on this node listens on the port. */
bool claims_port_has_listener(struct port_claims_subsystem *c, const struct port_claim_key *k);
/* Returns true if one more load-balanced port on all VIPs would exceed the limit. */
bool claims_lb_port_limit_is_reached(const struct port_claims_subsystem *c);

#endif
