/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State shared by netd's subsystems. main.c initializes the fields in order and tears them down in reverse;
 * a subsystem may use only the fields above its own. Only the libuv event loop thread accesses this
 * structure.
 */
#ifndef SSI_NETD_H
#define SSI_NETD_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "conf.h"
#include "paths.h"
#include "userland/netd/sets/objects.h"

struct ctl;	 /* ctl.h: the control socket */
struct kddm;	 /* kddm.h: replicated tables */
struct member;	 /* member.h: membership, failure detection, leases */
struct peers;	 /* peer.h: RPCs and streams between nodes */
struct datapath; /* datapath.h: tables, programs, addresses, routes */
struct claims;	 /* claims.h: keeps the `ports` table in sync with sockets */
struct apps;	 /* apps.h: applications on this node */
struct moves;	 /* moves.h: migrations */
struct trace;	 /* trace.h: flows traced on this node */
struct metrics;	 /* metrics.h: HTTP metrics endpoint */

struct netd {
	uv_loop_t *loop;
	struct netd_conf conf;
	struct ctl *ctl;
	struct kddm *kddm;
	struct objects sets;
	struct member *member;
	struct peers *peers;
	struct datapath *datapath;
	struct claims *claims;
	struct apps *apps;
	struct moves *moves;
	struct trace *trace;	 /* NULL if no flow is traced */
	struct metrics *metrics; /* NULL if metrics are disabled */
};

#endif
