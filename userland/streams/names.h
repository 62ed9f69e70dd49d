/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Propagates the list of listening UNIX sockets from an application's home node to its current node, where
 * proxy sockets represent them (ckpt/external/home_names.h). The home node sends the list at once and after
 * every change, so that new servers become reachable and connections to closed ones are refused.
 */
#ifndef SSI_STREAMS_NAMES_H
#define SSI_STREAMS_NAMES_H

#include <stdint.h>

struct carrier;
struct frame;

/*
 * Send the list to applications that are away, and connect to the home nodes of those that run here. Return
 * the time of the next call.
 */
int64_t names_turn(int64_t now_ms);
/* Handle FRAME_NAMES and FRAME_WANTS_NAMES. Return 0 or -errno. */
int names_take(struct carrier *c, const struct frame *f);
/*
 * The application now runs on this node. Make its home node resend the list, since any earlier one was
 * discarded.
 */
void names_begin(const char *app, const char *home);
/* Install empty lists, because the carrier's node is not, or is no longer, a node of the cluster. */
void names_carrier_ended(const struct carrier *c);

#endif
