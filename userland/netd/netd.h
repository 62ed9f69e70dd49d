/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State shared by netd's subsystems. main.c initializes the fields in order and tears them down in reverse;
 * a subsystem may use only the fields above its own. Only the libuv event loop thread accesses this
 * structure.
 */
#ifndef SSI_NETD_H
#define SSI_NETD_H

#include <stdint.h>
#include <uv.h>

#include "conf.h"
#include "paths.h"
#include "userland/netd/tables/records/objects.h"

struct ctl_server;	      /* ctl.h: the control socket */
struct kddm;		      /* kddm.h: replicated tables */
struct member;		      /* member.h: membership, failure detection, leases */
struct peers;		      /* peer.h: RPCs and streams between nodes */
struct datapath;	      /* datapath.h: tables, programs, addresses, routes */
struct port_claims_subsystem; /* claims.h: keeps the `ports` table in sync with sockets */
struct apps_subsystem;	      /* apps.h: applications on this node */
struct move_manager;	      /* migration.h: migrations */
struct trace;		      /* trace.h: flows traced on this node */
struct metrics;		      /* metrics.h: HTTP metrics endpoint */

struct netd {
	uv_loop_t *loop;
	struct netd_conf conf;
	struct ctl_server *ctl;
	struct kddm *kddm;
	struct replicated_tables sets;
	struct member *member;
	struct peers *peers;
	struct datapath *datapath;
	struct port_claims_subsystem *claims;
	struct apps_subsystem *apps;
	struct move_manager *moves;
	struct trace *trace;	 /* NULL if no flow is traced */
	struct metrics *metrics; /* NULL if metrics are disabled */
};

#endif
