/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Claims: the sockets of this node's applications, and the objects of the set
 * `ports` that follow from them. A port of a cluster address is ours while at
 * least one socket of an application listens (TCP) or is bound (UDP) there.
 */
#ifndef SSI_CLAIMS_H
#define SSI_CLAIMS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "userland/netd/host/ipaddr.h"
#include "userland/netd/sets/objects.h"

struct claims;
struct kddm_batch;
struct netd;

/* What those who build on claims are told and asked, for this node. */
struct claims_events {
	/* `app` listens on loopback only: the port is not on the cluster addresses. Once for each socket. */
	void (*local)(struct netd *n, const char *app, uint8_t proto, uint16_t port);
	/* Is a checkpoint or a restart of `app` under way? Else ports held for one are given back. */
	bool (*busy)(struct netd *n, const char *app);
};

/* Fills n->claims; before kddm_start(). */
int claims_start(struct netd *n, const struct claims_events *events);
void claims_stop(struct netd *n);

/* The application of a control group; false: of none. */
bool claims_procs_app(uint64_t cgroup, char app[APP_NAME_MAX]);
/* A claim as `ports` shows it; a new reference. */
json_t *claims_port_json(struct netd *n, const struct kddm_object *obj);
/* What the listener of a claim is bound to, seen from an address of this family (DIP_INET, DIP_INET6). */
struct ipaddr claims_addr(uint8_t family, const struct port_value *v);

/* Ports that several nodes serve: do all nodes know them? node: one that does not, or that does not answer; NULL: they do. */
typedef void claims_share_fn(void *arg, const char *node);
void claims_share_ask(struct claims *c, claims_share_fn *done, void *arg);
#define CLAIMS_SHARE_REMEDY "upgrade all nodes first; `netctl nodes` lists them"

/*
 * An application moves: adds claims, held for `dst`, for the ports that it calls from, and exceptions for what other
 * programs call from there. 0 or -errno; -EADDRINUSE, and -EAGAIN when it may work in a moment, with a sentence in `why`.
 */
int claims_outgoing_hold(struct claims *c, struct kddm_batch *b, const char *app, uint32_t dst, char *why,
			 size_t size);
/* A port that it listens on and that was given to this node by hand; 0: none. */
uint16_t claims_pinned(struct claims *c, const char *app, bool *udp);
/* A BPF program of its own chooses between its sockets (SO_ATTACH_REUSEPORT_*), and CRIU would lose that: a sentence in `why`. */
bool claims_own_choice(struct claims *c, const char *app, char *why, size_t size);
#define CLAIMS_OWN_CHOICE_REMEDY                                                                      \
	"start it without that (nginx: quic_bpf off); clients of a UDP port come to the same socket " \
	"after a move anyway"
/* For what others began since. How many, or -errno. */
int claims_outgoing_stay(struct claims *c, struct kddm_batch *b, const char *app);
/* Has the application connections or sockets that claims_outgoing_hold() did not see? */
bool claims_outgoing_unheld(struct claims *c, const char *app);

/*
 * An application ended: adds the end of its claims to the entry that frees its name, so that the next one of that name,
 * on another node, finds the ports free. 0 or -errno.
 */
int claims_remove_app(struct claims *c, struct kddm_batch *b, const char *app);

/* Compares its ports with its sockets again, soon. Call it when a checkpoint or a restart is over: ports may still be held for that. */
void claims_recheck_app(struct claims *c, const char *app);

/* Called by the data path: what was held for an application that came here is about to reach its sockets. */
void claims_settle(struct claims *c, const char *app);
/* Called by the data path: the home of a port knows of this node's claim, for which a program may wait. */
void claims_answer(struct claims *c);
/* Called by the data path: (re)read the kernel's sockets and set claims right. */
void claims_resync(struct claims *c);

/* A node has one server of a port that several serve. */
struct claims_rival {
	uint16_t port;
	char name[APP_NAME_MAX];
};
/* Does another server of a port that this application shares run on that node, or move to it? */
bool claims_group_rival(const struct claims *c, const char *app, uint32_t node, struct claims_rival *out);
/* How many clients such an application of this node has on its shared ports; -EBUSY: it gets new ones; or -errno. */
int claims_group_connections(const struct claims *c, const char *app);

#endif
