/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Private to claims*.c.
 *   claims.c            sockets -> objects of the set `ports`
 *   claims_rules.c      ... by which rules
 *   claims_socks.c      the table of sockets, filled by events and by sock_diag
 *   claims_procs.c      whose sockets they are
 *   claims_outgoing.c   what applications that move call from
 *   claims_ask.c        programs that wait for their claim
 *   claims_lent.c       ports that another node has leased
 *   claims_group.c      ports that several nodes serve
 *   claims_share.c      ... does every node know them?
 *   claims_reuseport.c  sockets that share a UDP port
 *   claims_cmd.c        ports, port-add, port-del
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
#include "userland/netd/host/dip_bpf.h"
#include "userland/netd/host/sockdiag.h"
#include "userland/netd/host/sockevents.h"
#include "userland/netd/host/source_reserved.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define CLAIMS_CHAINS 1024
#define CLAIMS_ENDED  256

/* A connection on a cluster address. */
struct claims_conn {
	struct flow_key key;
	uint64_t cgroup;
	bool held; /* by a program */
};

struct claims_dirty {
	struct port_key *key;
	size_t n, size;
};

struct claims {
	struct netd *netd;
	const struct claims_events *events;
	struct sockevents *sockevents;
	struct dip_bpf *bpf; /* what `hooks` reads */
	struct claims_sock *chain[CLAIMS_CHAINS], *by_port[CLAIMS_CHAINS];
	uint64_t ended[CLAIMS_ENDED]; /* cookies of sockets that ended lately */
	unsigned int n_ended;
	struct claims_dirty dirty; /* keys to look at */
	struct claims_dirty busy;  /* keys in the batch that is under way */
	struct claims_dirty left;  /* nobody listens there, but programs have connections: looked at again */
	uint64_t left_at;	   /* uv_now(): then */
	uint64_t ended_at;	   /* uv_now(): a socket of the table ended last */
	bool rescan;		   /* the sockets must be read anew first */
	bool unread;		   /* the kernel did not list them: nothing is given up */
	bool unresolved;	   /* a socket of which its event did not tell all */
	bool submitting;
	struct {
		struct port_map tcp, udp; /* local ports of sockets */
		struct port_map held;	  /* of connections that a program has */
		struct claims_conn *conn; /* that may have to be told apart from their port */
		size_t n_conn, conn_size; /* the latter in bytes */
		bool fresh;		  /* they are as of now */
		uint64_t look_at;	  /* uv_now(): then the claims are looked at */
	} calls;
	struct claims_asks *asks; /* NULL: programs do not wait */
	struct claims_lent *lent; /* ports that other nodes were asked for */
	struct claims_groups *groups;
	struct claims_shared shared; /* in uv_now() */
	uv_timer_t soon;
	bool stopped;
	int refs; /* the timer, a batch under way */
};

/* claims_socks.c */
void claims_socks_event(struct claims *c, const struct dip_event *ev);
void claims_socks_scan(struct claims *c);
void claims_socks_clear(struct claims *c);
struct claims_sock *claims_socks_find(struct claims *c, uint64_t cookie);
/* One that will listen or be bound; `probe` but for its address. -EINVAL: nobody can reach it from outside. */
int claims_socks_expect(struct claims *c, const struct claims_sock *probe, bool six, const void *addr);
/* ... will not. */
void claims_socks_forget(struct claims *c, uint64_t cookie);
void claims_socks_expire(struct claims *c, uint64_t now_ms);
#define claims_for_each(c, i, s)            \
	for (i = 0; i < CLAIMS_CHAINS; i++) \
		for (s = (c)->chain[i]; s; s = s->next)

/* claims_procs.c */
/* Do events name other pids than we do? Then they are looked up. */
bool claims_procs_foreign(void);
/* Fill in what is still unknown of sockets, of all of them at once. */
void claims_procs_resolve(struct claims *c);

/* claims.c */
void claims_sock_changed(struct claims *c, const struct claims_sock *s);
void claims_schedule(struct claims *c, unsigned int ms);
bool claims_sock_covers(const struct claims *c, const struct claims_sock *s, const struct port_key *k);

/* claims_outgoing.c */
/* Marks claims of this kind from time to time; are there any? */
bool claims_outgoing_look(struct claims *c, void (*mark)(struct claims *c, const struct port_key *k));
/* Does a socket still have the port? */
bool claims_outgoing_alive(struct claims *c, const struct port_key *k);
/* Does a program have a connection there? */
bool claims_outgoing_held(struct claims *c, const struct port_key *k);
/* Adds the end of a claim; what its program closed and is not over stays here. 0 or -errno. */
int claims_outgoing_end(struct claims *c, struct kddm_batch *b, const struct kddm_object *port,
			const char *app);
/* Adds exceptions for the connections of a port that others call from, too, or that all have one. How many changes, or -errno. */
int claims_outgoing_tell(struct claims *c, struct kddm_batch *b, const struct kddm_object *port);
/* 0: the port is ours, or another's who lets us; EADDRINUSE; EINPROGRESS. */
int claims_key_verdict(struct claims *c, const struct port_key *k, const struct claims_sock *s);

/* claims_ask.c */
/* -ENOENT: the kernel has no module ssi_core. */
int claims_ask_open(struct claims *c);
void claims_ask_close(struct claims *c, bool grant); /* grant: who waits need not */
/* Answers whom it can. */
void claims_ask_check(struct claims *c);

/* claims_lent.c */
int claims_lent_start(struct claims *c);
void claims_lent_stop(struct claims *c);
/* May this port, which nobody has a claim for, be claimed? 0; EADDRINUSE: programs of its node call from there; EINPROGRESS: its
 * node is asked, and the sockets of the port are looked at again. */
int claims_lent_ask(struct claims *c, const struct port_key *k);
/* Asks `lessee` for its ports from `first` to `last`, all or none: {"given": true}, else "used" may say which one a program has.
 * Who got them claims them within OUTPORTS_GIVEN_MS. */
void claims_lent_take(struct claims *c, uint32_t lessee, uint8_t proto, uint16_t first, uint16_t last,
		      peer_answer_fn *done, void *arg);
/* The answer was EADDRINUSE. */
bool claims_lent_used(struct claims *c, const struct port_key *k);

/* claims_group.c */
int claims_group_start(struct claims *c);
void claims_group_stop(struct claims *c);
/* Who is a member, or what of it, may have changed. */
void claims_group_look(struct claims *c);
/* One of several servers: do the homes of ports know that there are such? Its program may listen then. */
bool claims_group_open(const struct claims *c, const struct port_key *k);
/* Is this the first claim of a port that has no ring yet? */
bool claims_group_lacks_ring(const struct claims *c, const struct kddm_object *member);
/* Ports that several nodes serve, on each address. */
size_t claims_group_count(const struct claims *c);
/* Why there is no room for this claim of one of several servers, which does not stand yet; NULL: there is. */
const char *claims_group_full(const struct claims *c, const struct port_key *k);
/* What the keys of an application's claims have as their node; 0: it does not share its ports with other nodes. */
uint16_t claims_group_member(const struct claims *c, const char *app);
/* What the claim of one of several servers says of its part; v->app is filled. */
void claims_group_value(const struct claims *c, struct port_value *v);
/* Which part of the clients one of several servers gets; 0 of a port with one owner. */
int claims_group_percent(struct netd *n, const struct kddm_object *port);
/* The claim of a program that has this port for itself, so that nobody can share it; NULL: there is none. */
const struct kddm_object *claims_group_taken(const struct claims *c, const struct port_key *k, uint32_t node);
/* The key of one of several servers: does another one serve the port already? */
bool claims_group_any(const struct claims *c, const struct port_key *k);

/* claims_share.c */
int claims_share_start(struct claims *c);
/* Do the tables of all nodes follow their sets? node: one whose do not, or that does not answer; NULL: they do. */
void claims_share_synced(struct claims *c, claims_share_fn *done, void *arg);

/* claims_reuseport.c */
/* A socket came into the table, or left it. */
void claims_reuseport_changed(struct claims *c, const struct claims_sock *s);
/* Tells the program that chooses of what changed. */
void claims_reuseport_look(struct claims *c);

/* claims_cmd.c */
void claims_cmd_start(struct claims *c);

#endif
