/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Chooses how TCP connections are migrated: by ssi_core if both nodes support it,
 * otherwise by CRIU.
 */
#ifndef SSI_MIGRATION_CONNECTION_METHOD_H
#define SSI_MIGRATION_CONNECTION_METHOD_H

#include <jansson.h>

struct move_source;
struct netd;
struct prepare_reply;

struct move_tcp_conns_method {
	bool avoided;  /* an attempt with ssi_core has met new state in its freeze */
	char why[160]; /* the reason if the plan leaves the connections to CRIU */
};

/* Returns the format version (ssi/conn.h) that this node can import, or 0 if none. */
int move_conns_importable_format_version(const struct netd *n);
/* Call after move_worker_procs_decide_criu_bypass(). */
void move_conns_choose_method(struct move_source *s, const struct prepare_reply *target);
/* Add the fields connections_by and connections_why to a result. */
void move_conns_add_method_to_result(const struct move_source *s, json_t *o);

#endif
