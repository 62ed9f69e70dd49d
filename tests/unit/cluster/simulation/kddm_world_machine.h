/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Declarations shared by the simulated event loop, network and disk of kddm_world.h. Their functions
 * override those of libuv, libraft and netd at link time.
 */
#ifndef KDDM_WORLD_MACHINE_H
#define KDDM_WORLD_MACHINE_H

#include <cerrno>
#include <cstring>

#include "kddm_world.h"

extern Process *cur; /* the process that is currently running */

/* Return the node number in an address, or 0 if there is none. */
uint32_t node_of(const char *address);
/* Return true if a connection from `cur` to node `to` would fail immediately. */
bool unreachable(uint32_t to);

#endif
