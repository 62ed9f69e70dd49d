/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decision rules for port claims and for the processes that wait for them. All functions are pure and take
 * the time as a parameter. The caller gathers the input and carries out the result.
 */
#ifndef SSI_CLAIMS_RULES_H
#define SSI_CLAIMS_RULES_H

#include <ssi/dip.h>
#include <stdint.h>

#include "bpf/ports/reuseport.h"
#include "bpf/ports/listen_list.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/tables/records/objects.h"

/* An application socket that is listening (TCP) or bound (UDP). */
struct claims_listening_socket {
	struct claims_listening_socket *next, *next_port; /* hash chains by cookie and by port */
	uint64_t cookie, cgroup;
	uint8_t proto;
	bool loopback, only6; /* only6: a bind to :: does not cover IPv4 */
	bool connects;	      /* a TCP client that is listed only until its source port is claimed */
	bool seen;	      /* found by the current socket dump */
	bool unannounced;     /* no event has reported it, so none may report its end */
	bool resolve;	      /* claims_procs.c must still fill in inode, only6 and pid */
	/* loop time at which a socket that is about to listen or bind expires; 0 once it has */
	uint64_t expected_ms;
	uint64_t lost_ms; /* loop time at which a UDP socket was told that it lacks its port, or 0 */
	uint32_t inode;
	uint16_t port;
	struct ipaddr addr;
	uint32_t pid;
	char comm[16];
	char app[APP_NAME_MAX];
	bool restricted; /* a wildcard socket that appears only on the VIPs in `listen` */
	struct listen_list listen;
};

/* ---- sockets ---- */

/*
 * Fills `out` from a socket event, except for the application name. `known` is the socket's existing table
 * entry or NULL. `foreign` means that the event's PID is from another namespace. Returns false for a client
 * socket, which needs no claim.
 */
bool claims_parse_listener_from_socket_event(const struct dip_event *ev,
					     const struct claims_listening_socket *known, bool foreign,
					     struct claims_listening_socket *out);
/*
 * Returns true if the socket uses the port `k`. `vip` is the key's address, or NULL for a loopback port or
 * an unknown VIP.
 */
bool claims_decide_socket_covers_port(const struct claims_listening_socket *s, const struct port_claim_key *k,
				      const struct ipaddr *vip, uint32_t self);

/* ---- a port on a VIP ---- */

struct port_claim_decision_input {
	uint32_t self;	/* this node */
	bool local;	/* a loopback port, whose claim leads localhost clients to the application */
	bool claimed;	/* a claim exists, and the next fields are valid */
	uint32_t owner; /* owning node, or 0 */
	struct port_claim_record claim;
	bool claim_moves;  /* the claim's application is migrating between any two nodes */
	bool unreplaced;   /* `local`: the application has just left, and its new node has no claim yet */
	bool claim_busy;   /* the claim's application is being checkpointed or restored here */
	bool opening;	   /* this node's claim may not have reached the default responder yet */
	bool bound;	   /* a local application socket uses the port */
	bool sock_moves;   /* the socket's application is migrating from or to this node */
	bool sock_strange; /* the socket's application is registered on another node */
	bool unread;	   /* the socket dump failed */
};

enum claims_verdict {
	CLAIMS_LEAVE,	     /* do nothing */
	CLAIMS_RECHECK,	     /* do nothing, and decide again soon */
	CLAIMS_TAKE,	     /* unclaimed: claim it, unless the leasing node uses it */
	CLAIMS_RETAKE,	     /* pinned to this node, which has failed since: take it back */
	CLAIMS_RENEW,	     /* already owned by this node: refresh the socket details */
	CLAIMS_LOST,	     /* owned by another node: destroy the socket */
	CLAIMS_END,	     /* unused: release it */
	CLAIMS_END_OUTGOING, /* release it unless outgoing connections use it */
	CLAIMS_END_SERVED,   /* release it unless accepted connections remain */
};

enum claims_verdict claims_decide_take_renew_or_release(const struct port_claim_decision_input *p);
/*
 * Returns true if the port is held for a checkpoint or restore that has finished, and must therefore
 * reopen.
 */
bool claims_checkpoint_port_hold_is_stale(const struct port_claim_decision_input *p);
/*
 * Returns the reply for a process waiting in listen() or bind(): 0 if it has the port or needs no claim,
 * EADDRINUSE, or EINPROGRESS to keep waiting. `lent_used` means that the leasing node has an outgoing
 * connection on the port.
 */
int claims_decide_bind_result(const struct port_claim_decision_input *p, bool lent_used);
/* Sets the socket-related fields of a claim and leaves the other fields of `v` unchanged. */
void claims_fill_claim_from_socket(struct port_claim_record *v, const struct claims_listening_socket *s,
				   uint32_t self);

/* ---- a port leased by another node ---- */

enum claims_lent_state {
	LENT_ASKED,
	LENT_AWAY, /* the node did not reply; it will soon return or be declared failed */
	LENT_GIVEN,
	LENT_USED, /* the node has an outgoing connection on the port */
};

struct claims_lessee_request {
	uint16_t lessee;
	enum claims_lent_state state;
	uint64_t until_ms; /* expiry time; ignored in state LENT_ASKED */
};

bool claims_lessee_request_has_expired(const struct claims_lessee_request *l, uint64_t now_ms);
/*
 * Decides whether a port leased by `lessee` may be claimed. Returns 0, EADDRINUSE, EINPROGRESS, or EAGAIN
 * if the node must be asked first. `l` is NULL if it has not been asked.
 */
int claims_decide_leased_port_access(const struct claims_lessee_request *l, uint32_t lessee, uint64_t now_ms);
/* Records the node's reply. `status` is the result of the peer request. */
void claims_lessee_request_record_reply(struct claims_lessee_request *l, int status, bool given,
					uint64_t now_ms);

/* ---- sockets that share a UDP port ---- */

enum claims_shared_state {
	SHARED_KNOWN,
	SHARED_CHANGED, /* a socket joined or left a shared port */
	SHARED_SETTLES, /* an application may still attach its own reuseport program */
};

struct reuseport_check_schedule {
	enum claims_shared_state state;
	uint64_t since_ms;   /* time of the first change that has not been processed */
	uint64_t settled_ms; /* end of the grace period for attaching such a program */
};

void claims_reuseport_note_change(struct reuseport_check_schedule *s, uint64_t now_ms);
/* Returns true if the reuseport groups are due for a check. */
bool claims_reuseport_check_is_due(const struct reuseport_check_schedule *s, uint64_t now_ms);
/* Records a finished check. `waits` means that a group may still attach its own program. */
void claims_reuseport_note_check_done(struct reuseport_check_schedule *s, bool waits);

/* The unconnected sockets of one reuseport group. Input for deciding who selects among them. */
struct reuseport_group_decision_input {
	size_t n;
	bool app; /* at least one socket belongs to an application */
	enum reuseport_chooser chooser;
	bool settled; /* the application has had time to attach its own program */
	bool came;    /* the application migrated here, and its sockets kept their IDs */
};

enum claims_group_action {
	GROUP_LEAVE,   /* do nothing */
	GROUP_WAITS,   /* wait for the grace period to end */
	GROUP_TOO_BIG, /* too many sockets: the kernel selects */
	GROUP_JOINS,   /* netd's program selects; register the new sockets */
	GROUP_REBUILD, /* netd's program selects; register all sockets */
};

enum claims_group_action
claims_decide_reuseport_selector_action(const struct reuseport_group_decision_input *g);

#endif
