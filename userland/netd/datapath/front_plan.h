/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Which node is to be the front of which address: a pure function of what all nodes agree on, so each knows whether it is its
 * turn. A front stays where it is, for a takeover may be a slow call to a cloud, unless another node has two addresses fewer.
 */
#ifndef SSI_FRONT_PLAN_H
#define SSI_FRONT_PLAN_H

#include <stddef.h>
#include <stdint.h>

#define FRONT_NODES 1024 /* numbers of nodes are below it */

/* How a node suits as the front of an address. */
enum front_fit {
	FIT_NONE,
	FIT_DRAINED, /* only when no other can */
	FIT_AWAY,    /* its netd is stopped on purpose: it goes on, but takes nothing */
	FIT_GOOD,
};

struct front_seat {
	uint64_t seed;		  /* of the address: breaks ties */
	uint8_t fit[FRONT_NODES]; /* enum front_fit, by node */
	uint16_t holder;	  /* the front now; 0: none */
	uint16_t next;		  /* result: who is to be it; 0: nobody can */
	uint16_t deputy;	  /* result: who takes over when the holder falls silent; 0: nobody */
};

void front_plan(struct front_seat *seats, size_t n);

#endif
