/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Membership, for its own files only: struct member has what all of them work with. Whatever else a file keeps is
 * private to it; others ask it by its functions, listed below by file.
 *
 * Its life
 *   member.c             its beginning and end
 *   member_engine.c      raft, connections and the request core: start and end of all parts together
 *   member_life.h        the states of a node and what changes them, pure
 *   member_self.c        this node's own life: up, lease, behind, fenced
 *   member_loop.c        what is done in each iteration of the loop
 *   member_stop.c        the end of this netd
 * What it was told to do
 *   member_job.h         init, join or leave
 *   member_machine.c     this machine as a node: name, address, transport
 *   member_join.c        init and join: the conversations
 *   member_leave.c       leaving, and being let go
 *   member_recover.c     rebuilding from survivors
 * The leader
 *   member_lead.c        leases of all, deaths
 *   member_succession.c  when the lease of the one before must be over
 *   member_voters.c      the raft configuration
 *   member_change.h      which one the members need, pure
 *   member_suspect.c     who is not heard, before its death is declared
 * Other nodes
 *   member_link.c        what they say: hellos and messages
 *   member_raft.c        raft's messages
 *   member_key.c         the cluster's key and tokens as identities of connections
 *   member_rotate.c      a new key for all
 *   member_generation.c  which of the rebuilt clusters is ours, and what nodes of another one do
 *   member_twin.c        two machines with one identity
 * What it knows
 *   member_ask.c         questions about the cluster and its nodes
 *   member_conf.c        the settings of the cluster
 *   member_drain.h       which nodes take no applications
 *   member_state.c       what is on disk: identity, log directory
 *   member_known.c       the addresses of the others, on disk
 *   member_disk.c        the disk fails, or the log on it is damaged
 */
#ifndef SSI_MEMBER_INT_H
#define SSI_MEMBER_INT_H

#include <jansson.h>
#include <stdlib.h>

#include "lease.h"
#include "member.h"
#include "member_change.h"
#include "member_life.h"
#include "member_version.h"
#include "userland/netd/peers/keys.h"
#include "userland/netd/peers/peer_int.h"
#include "userland/netd/peers/secure.h"
#include "userland/netd/peers/transport.h"
#include "userland/netd/peers/transport_bearer.h"
#include "userland/netd/peers/transport_topology.h"
#include "userland/netd/sets/kddm_core.h"
#include "userland/netd/sets/kddm_raft.h"
#include "userland/netd/sets/kddm_retry.h"

#define MEMBER_PORT	    7946
#define MEMBER_TICK_MS	    50	/* while there is no engine, and with short leases */
#define MEMBER_HEARTBEAT_MS 100 /* also of the engine's ticks; commits do not wait for it, see kddm_tell.h */
#define MEMBER_ELECTION_MS  500 /* less with a short lease, see member_loop.c */

/* Of a cluster that was rebuilt from survivors (member_generation.c). */
#define GENERATION_BYTES 16
#define GENERATIONS_KEPT 16
struct generation {
	uint32_t number;					   /* how often it was rebuilt */
	char lineage[2 * GENERATION_BYTES * GENERATIONS_KEPT + 1]; /* hex, of the last ones, oldest first */
};
enum generation_is { GENERATION_SAME, GENERATION_OLDER, GENERATION_NEWER, GENERATION_OTHER };

/* STATE_DIR/identity: which cluster, and how we take part. */
struct member_identity {
	char cluster[33];
	char name[NODES_NAME_SIZE];
	char tcp[TRANSPORT_ADDRESS_MAX];     /* where we listen for TCP */
	char address[TRANSPORT_ADDRESS_MAX]; /* transport address of raft and peers */
	char bearer[16];
	char transport[8];
	uint64_t raft_id; /* lives beside the log */
	bool witness;	  /* votes only */
	struct generation generation;
	bool recover;			    /* the next start makes us the only voter */
	char rejoin[TRANSPORT_ADDRESS_MAX]; /* the next start joins anew there */
	char diverged[320]; /* why what it knows is not what the cluster knows: it takes no part */
};

struct member {
	struct member_params params;
	char state_dir[200], run_dir[200];
	/* What the cluster agreed on, and the ways to the other nodes */
	struct kddm *kddm;
	struct kddm_set *nodes, *conf;
	struct peers *peers;
	struct secure *secure;	/* NULL: no engine */
	struct kddm_raft *raft; /* NULL: the same, or it ends */
	struct bearer *bearer;	/* over TIPC */
	/* Who this node is */
	struct member_identity id;
	struct keyring keys;
	bool insecure;
	uint32_t self;	      /* number, 0 before the sets know us */
	uint64_t incarnation; /* member_self.c */

	/* What one file has for itself: it makes that in member_NAME_new(). */
	struct member_parts *parts;		  /* member_engine.c */
	struct member_loop *loop;		  /* member_loop.c */
	struct member_own_life *own;		  /* member_self.c */
	struct member_leadership *lead;		  /* member_lead.c */
	struct member_succession *succession;	  /* member_succession.c */
	struct member_voters *voters;		  /* member_voters.c */
	struct member_suspicion *suspicion;	  /* member_suspect.c */
	struct member_links *links;		  /* member_link.c */
	struct member_wires *wires;		  /* member_raft.c */
	struct member_known *known;		  /* member_known.c */
	struct member_disk *disk;		  /* member_disk.c */
	struct member_rotating *rotating;	  /* member_rotate.c */
	struct member_former_lease *former_lease; /* member_conf.c */
	struct member_generations *generations;	  /* member_generation.c */
	struct member_recovery *recovery;	  /* member_recover.c */
	struct member_twins *twins;		  /* member_twin.c */
	struct member_job *job;			  /* member_job.h; NULL: none */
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
uint64_t member_unix_ms(void);
/* Zeroed memory for a part; there always is some. */
static inline void *member_part(size_t size)
{
	void *part = calloc(1, size);

	if (!part)
		abort();
	return part;
}

/* member_engine.c */
void member_engine_new(struct member *m);
enum member_engine member_engine(const struct member *m);
bool member_runs(const struct member *m);
bool member_belongs(const struct member *m);			      /* to a cluster, running or not */
void member_engine_found(struct member *m);			      /* the disk says that it does */
int member_run(struct member *m, bool bootstrap);		      /* identity is set: start all parts */
void member_halt(struct member *m, void (*halted)(struct member *m)); /* stop them; `halted` may be NULL */
void member_leave_now(struct member *m);			      /* stop, wipe, be idle */

/* member_loop.c */
void member_loop_new(struct member *m);
/* What is done by time is done in this turn of the loop, for it is awake. */
void member_loop_soon(struct member *m);
/* End the connections with it; later in this iteration, as that ends calls. */
void member_drop(struct member *m, uint32_t node);
void member_loop_close(struct member *m, void (*closed)(struct member *m));

/* member_self.c */
void member_self_new(struct member *m);
const struct node_info *member_own(struct member *m); /* what the sets know of us, or NULL */
void member_fill_own(struct member *m, struct node_info *info);
bool member_ready(const struct member *m);  /* the sets show the present */
bool member_leased(const struct member *m); /* it may answer, and a quorum is alive */
const struct lease_holder *member_lease(const struct member *m);
void member_lease_renew(struct member *m);		   /* at once */
void member_lease_join(struct member *m);		   /* somebody renews: so do we, unless we just did */
void member_lease_last(struct member *m, unsigned int ms); /* of a netd that ends: until it is back */
/* From now on this node answers for nothing, whatever was granted to it. */
void member_lease_end(struct member *m);
uint32_t member_named(const struct member *m); /* as the request core knows us, else KDDM_LEADER_UNNUMBERED */
void member_unname(struct member *m);	       /* no live member: its requests end */
void member_update_status(struct member *m);
void member_new_life(struct member *m, bool next); /* `next`: another one than before */
void member_life_end(struct member *m);		   /* the next start begins another one */
void member_disown(struct member *m);		   /* the same at once: what it ran is ended */
void member_take_grant(struct member *m, const struct lease_grant *g);
void member_self_tick(struct member *m);
void member_self_check(struct member *m); /* each loop iteration: is it ready? */
void member_self_watch(struct member *m); /* who is behind says so */

/* member_stop.c */
void member_stop_new(struct member *m);
bool member_stops(const struct member *m); /* this netd ends */
void member_stop_away(struct member *m);   /* another node is about to stop, too */
void member_stop_tick(struct member *m);

/* member_lead.c */
void member_lead_new(struct member *m);
uint32_t member_leader(const struct member *m);	       /* number; 0: nobody, or nobody that the sets know */
uint64_t member_leader_id(const struct member *m);     /* its raft id */
void member_lead_resign(struct member *m);	       /* the engine ends */
uint64_t member_lead_since_ms(const struct member *m); /* our election */
bool member_lead_may_grant(const struct member *m);    /* leader: the sets are the present */
bool member_lead_caught_up(const struct member *m);    /* leader: what former terms left is applied */
void member_lead_tick(struct member *m);
void member_lead_check(struct member *m); /* each loop iteration */
void member_lead_renew(struct member *m, uint32_t from, const struct lease_renew *r);
void member_lead_ack(struct member *m, uint32_t from, uint64_t round, uint64_t term);
void member_lead_asked(struct member *m,
		       uint32_t node);	   /* `node` waits for entries that our disk is writing */
void member_lead_stored(struct member *m); /* each loop iteration */
/* Leader: out for good. `silent`: it answers for nothing any more; else when its lease must be over. */
void member_lead_take_out(struct member *m, const struct node_info *info, bool silent);
/* Did somebody ask lately to take this node out? */
bool member_lead_lets_go(const struct member *m, const struct node_info *info);
/* What the leader knows of a node: how far it has applied, what is left of its lease, whether it misses renewals. */
uint64_t member_lead_applied(const struct member *m, uint32_t node);
bool member_lead_hears(const struct member *m, uint32_t node); /* in this term */
uint64_t member_lead_left_ms(struct member *m, const struct node_info *info);
bool member_lead_misses(struct member *m, const struct node_info *info);

/* member_succession.c */
void member_succession_new(struct member *m);
void member_succession_start(struct member *m);
void member_succession_confirms(struct member *m); /* this node confirms a round of leases */
void member_succession_ask(struct member *m, const uint32_t *voters, size_t n); /* it was elected by these */
/* Leader: no lease of an earlier term is counted from later than this (member_now_ns()). 0: not known yet. */
uint64_t member_succession_since(const struct member *m);

/* member_voters.c */
void member_voters_new(struct member *m);
void member_voters_tick(struct member *m); /* leader */
void member_voters_stop(struct member *m);
void member_hand_over(struct member *m); /* leader: another is to lead, if one can */

/* member_job.c */
void member_job_tick(struct member *m);
void member_job_left(struct member *m);		/* this machine is out of the cluster */
bool member_job_undone(const struct member *m); /* leaving because a join or init failed */
void member_fail(member_done_fn *done, void *arg, int code, const char *remedy, const char *fmt, ...)
	__attribute__((format(printf, 5, 6)));

/* member_join.c */
void member_join_new(struct member *m);
void member_hello_query(struct member *m, struct secure_conn *c, const char *identity, json_t *hello);
void member_hello_join(struct member *m, struct secure_conn *c, json_t *hello);

/* member_leave.c */
void member_leave_new(struct member *m);
void member_leave_told(struct member *m);	 /* another node says that we are out */
bool member_leave_asked(const struct member *m); /* this machine wants to leave and may have left unheard */
bool member_left(const struct member *m);     /* committed; the engine runs until the others can do without */
void member_leave_progress(struct member *m); /* the sets say LEFT: see to it that we may go */
void member_leave_over(struct member *m);     /* gone */

/* member_suspect.c */
void member_suspect_new(struct member *m);
void member_suspect_start(struct member *m);
void member_suspect_stop(struct member *m);
int member_suspected(struct member *m, const struct node_info *info); /* 1, 0, -1 not known here */

/* member_recover.c */
void member_recover_new(struct member *m);
void member_recover_began(struct member *m); /* this node is the only voter of a new generation */
/* The leader after a recovery: false while others still count as up. */
bool member_recover_settled(struct member *m);

/* member_generation.c */
void member_generation_new(struct member *m);
/* What theirs is to ours. */
enum generation_is generation_compare(const struct generation *theirs, const struct generation *ours);
int generation_next(struct generation *g);
void generation_pack(json_t *obj, const struct generation *g);
void generation_unpack(json_t *obj, struct generation *g);
/* A hello of a node of another generation: true, it was answered. */
bool member_generation_differs(struct member *m, struct secure_conn *c, json_t *hello);
/* We were refused: true, because of that. */
bool member_generation_refused(struct member *m, json_t *reply);
/* There is another cluster of our descent: the text, or NULL. */
const char *member_generation_failure(const struct member *m, const char **remedy);
void member_generation_tick(struct member *m);

/* member_twin.c */
int member_twin_new(struct member *m); /* -EIO: no random numbers */
void member_twin_pack(const struct member *m, json_t *obj);
/* A hello from a machine that is one too many, or may be: true, it was answered. */
bool member_twin_differs(struct member *m, struct secure_conn *c, json_t *hello);
void member_twin_answer(const struct member *m, struct secure_conn *c); /* to who wants to know who is here */
/* We were refused, perhaps because of that. */
void member_twin_refused(struct member *m, json_t *reply);
/* Two machines have the identity of one node, perhaps of this one: the text, or NULL. */
const char *member_twin_failure(const struct member *m, const char **remedy);
void member_twin_tick(struct member *m);
void member_twin_forget(struct member *m); /* who runs under which id: the engine ends */
void member_twin_left(struct member *m);   /* this machine has no identity any more */

/* member_link.c */
int member_link_new(struct member *m);
void member_hello(void *arg, struct secure_conn *c, const char *identity, json_t *hello);
json_t *member_make_hello(void *arg, const char *purpose);
uint64_t member_hex_field(json_t *obj, const char *name); /* an id in a hello, 0 none */
/* "" or why no protocol is common. */
const char *member_version_differs(json_t *hello);

/* member_shares.c */
void member_shares_pack(json_t *hello);
/* Is there a port that several nodes serve, and who says this hello does not know such? */
bool member_shares_lacks(struct member *m, json_t *hello);
/* Refuse a hello that comes again and again: logged once. */
void member_refuse(struct member *m, struct secure_conn *c, const char *remedy, const char *text);
bool member_says_anew(struct member *m, const char *text);
/* A connection of ours was refused. */
void member_refused(struct member *m, json_t *reply);

/* member_key.c */
int member_key_load(struct member *m); /* 1, 0 none, negative */
int member_key_create(struct member *m);
int member_key_store(struct member *m, const uint8_t key[SECURE_KEY_BYTES], unsigned int generation);
void member_identity(void *arg, char identity[SECURE_IDENTITY_MAX]);
int member_find_key(void *arg, const char *identity, uint8_t key[SECURE_KEY_BYTES]);
bool member_is_token(const char *identity);
/* Content of a token or key file -> identity and secret, and the address hint if any. */
int member_secret_parse(const char *text, char identity[SECURE_IDENTITY_MAX], uint8_t key[SECURE_KEY_BYTES],
			char hint[TRANSPORT_ADDRESS_MAX]);

/* member_rotate.c */
void member_rotate_new(struct member *m);
void member_rotate_start(struct member *m);
void member_rotate_tick(struct member *m);
void member_rotate_stop(struct member *m);
void member_rotate_unknown(struct member *m); /* somebody used a key that we do not know */
void member_hello_key(struct member *m, struct secure_conn *c);

/* member_conf.c */
void member_conf_new(struct member *m);
uint32_t member_lease_ms(struct member *m);	 /* that is granted */
uint32_t member_lease_held_ms(struct member *m); /* that somebody may still hold */
void member_lease_settle(struct member *m);	 /* leader: a former lease has run out */

/* member_known.c */
void member_known_new(struct member *m);
void member_known_load(struct member *m);
void member_known_add(struct member *m, const char *address);
/* One after the other, round and round. NULL: none is known. */
const char *member_known(const struct member *m, size_t i);
void member_known_tick(struct member *m);

/* member_state.c */
int member_state_load(struct member *m); /* 1 loaded, 0 none, negative */
int member_state_save(struct member *m);
void member_state_wipe(struct member *m);
int member_raft_dir(struct member *m, bool fresh); /* make it, read or choose the raft id */
bool member_disk_full(struct member *m);
void member_log_set_aside(struct member *m);
void member_log_forget_aside(struct member *m);
uint64_t member_incarnation(struct member *m, bool next);
void member_hex(const void *data, size_t len, char *out);
int member_unhex(const char *text, void *out, size_t len);

/* member_disk.c */
int member_disk_boot(struct member *m); /* this machine belongs to a cluster: go on */
void member_disk_new(struct member *m);
void member_disk_left(struct member *m);	  /* there is no log any more */
bool member_disk_rejoins(const struct member *m); /* the others are asked to take it back, without its log */
/* Leader: a node does not have what it acknowledged. */
void member_disk_tell_forgot(struct member *m, uint64_t raft_id, uint64_t stored);
/* member_run() or what comes before it failed. 0: taken care of. */
int member_disk_failed(struct member *m, int r);
void member_disk_tick(struct member *m);
const char *member_disk_failure(const struct member *m, const char **remedy);

/* member_raft.c */
void member_raft_new(struct member *m);
void member_raft_send(struct member *m, const struct raft_message *message);
void member_raft_hello(struct member *m, struct secure_conn *c, uint64_t id, const char *address);
void member_raft_prefer(struct member *m,
			uint32_t node);	  /* this node waits for an outcome: its messages are written first */
void member_raft_flush(struct member *m); /* before the loop sleeps */
bool member_raft_linked(const struct member *m, uint64_t id); /* a node has a connection to us */
void member_raft_drop(struct member *m, uint64_t id);
void member_raft_tick(struct member *m);
void member_raft_stop(struct member *m);

#endif
