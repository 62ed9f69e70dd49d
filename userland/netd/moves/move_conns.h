/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Chooses how TCP connections are migrated: by ssi_core if both nodes support it,
 * otherwise by CRIU.
 */
#ifndef SSI_MOVE_CONNS_H
#define SSI_MOVE_CONNS_H

#include <jansson.h>
#include <stdbool.h>

struct netd;

struct move_tcp_conns_method {
	bool apart;	  /* ssi_core migrates the connections */
	bool avoided;	  /* an attempt with ssi_core has met new state in its freeze */
	bool has_workers; /* the module needs the restored processes before the workers exist */
	char why[160];	  /* otherwise, the reason why not */
};

/* Returns the format version (ssi/conn.h) that this node can import, or 0 if none. */
int move_conns_importable_format_version(const struct netd *n);
/*
 * Decide from the local supervisor's reply to "check" (`here`) and the dry-run reply (`there`) of the
 * target `node`.
 */
void move_conns_choose_method(struct move_tcp_conns_method *c, const struct netd *n, json_t *here,
			      json_t *there, const char *node);
/* Add the fields connections_by and connections_why to a result. */
void move_conns_add_method_to_result(const struct move_tcp_conns_method *c, json_t *o);

#endif
