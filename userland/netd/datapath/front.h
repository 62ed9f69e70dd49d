/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Addresses with a front: one node takes their frames and sends them on. Private to the data path. One thread: the loop.
 *
 *   front.c          who the front is, and what it does when it takes over
 *   front_entries.h  what the nodes agree on
 *   front_plan.h     whose turn it is
 *   front_deputy.h   who watches a front, and takes over before its death is declared
 *   front_hooks.h    the operator's programs
 *   front_tunnel.h   the way to nodes behind a router
 *   flood.h          `auto`: whether an address needs a front
 */
#ifndef SSI_FRONT_H
#define SSI_FRONT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct datapath;
struct vip;

/* Nodes by number; 0: none. */
struct front_pair {
	uint16_t front, deputy;
};

/* 0 or -errno. */
int front_start(struct datapath *dp);
void front_stop(struct datapath *dp);
/* Something has changed that fronts follow from; it is looked at in this turn of the loop. */
void front_look_soon(struct datapath *dp);

/* Has the address a front, by its mode or by what `auto` found? */
bool front_wanted(const struct datapath *dp, const struct vip *v);
/* DIP_VIP_* of this node's table. */
uint32_t front_flags(const struct datapath *dp, const struct vip *v);
/* datapath_groups_look() is called when they change. */
struct front_pair front_pair_of(const struct datapath *dp, const struct vip *v);
/* Is it about to be known how frames come? Who adds the address waits for that. */
bool front_settles(const struct datapath *dp, const struct vip *v);
/* Adds "way", "why" and "front" to what `vips` tells of the address. */
void front_describe(const struct datapath *dp, const struct vip *v, json_t *o);
/* Does something keep clients from the address? */
bool front_trouble(const struct datapath *dp, const struct vip *v);
/* Adds that, of all addresses, to the problems of `status`. */
void front_problems(const struct datapath *dp, json_t *list);

#endif
