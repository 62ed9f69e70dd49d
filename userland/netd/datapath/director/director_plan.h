/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Assigns a director to each VIP. This is a pure function of the replicated state, so all nodes compute the
 * same result. Because a takeover may be a slow cloud API call, a director keeps its VIP unless another
 * node has at least two VIPs fewer. A VIP that is tied to its director (director_follow.h) causes no forwarding, so it is
 * neither counted nor balanced.
 *
 * The plan first nominates nodes without regard to their roles, and then replaces those whose role is restricted.
 * Adjacent releases must compute the same plan, or their nodes would take a VIP back and forth.
 */
#ifndef SSI_DIRECTOR_PLAN_H
#define SSI_DIRECTOR_PLAN_H

#include <stddef.h>
#include <stdint.h>

#include "userland/netd/datapath/serve/serve_rules.h"

#define DIRECTOR_NODES SERVE_NODES

/* How suitable a node is as the director of a VIP. */
enum director_fit {
	FIT_NONE,
	FIT_DRAINED, /* used only if no other node is available */
	FIT_AWAY,    /* netd is stopped on purpose: keeps its VIPs but gets no new ones */
	FIT_GOOD,
};

struct director_seat {
	uint64_t seed;		      /* per-VIP value that breaks ties */
	uint8_t fit[DIRECTOR_NODES];  /* enum director_fit, indexed by node */
	uint8_t role[DIRECTOR_NODES]; /* enum serve_role */
	uint16_t holder;	      /* current director, or 0 */
	bool is_tied;		      /* the director has its role as the owner of the ports */
	bool is_slow;		      /* the VIP must not move because another one is tied */
	uint16_t next;		      /* output: planned director, or 0 if no node qualifies */
	uint16_t backup;	      /* output: backup director, or 0 */
};

void director_plan(struct director_seat *seats, size_t n);

#endif
