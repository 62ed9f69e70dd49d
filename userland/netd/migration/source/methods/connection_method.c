// SPDX-License-Identifier: GPL-2.0
/* Chooses between ssi_core and CRIU for migrating TCP connections. */
#include "connection_method.h"

#include <stdio.h>
#include <string.h>

#include "userland/netd/migration/source/source.h"
#include "userland/lib/kernel/net/conns.h"
#include "userland/lib/kernel/tested_kernel.h"
#include "userland/netd/netd.h"

/* Returns the reason why this node does not give connections to the module, or NULL. */
static const char *switched_off(const struct netd *n)
{
	if (!strcmp(n->conf.connections, "criu"))
		return "netd.conf selects CRIU";
	if (strcmp(n->conf.untested_kernel, "yes") && kernel_is_untested())
		return "the kernel is newer than the tested Linux " KERNEL_NEWEST_TESTED;
	return nullptr;
}

int move_conns_importable_format_version(const struct netd *n)
{
	return switched_off(n) ? 0 : conns_format();
}

void move_conns_choose_method(struct move_source *s, const struct prepare_reply *target)
{
	struct move_tcp_conns_method *c = &s->conns;
	const char *off = switched_off(s->netd);
	const int writes = s->checked.conns, reads = target->conns;
	const char *node = s->to;

	/* The module needs the restored processes before the workers exist. */
	s->plan.conns_apart = writes && writes == reads && !off && !c->avoided && !s->plan.workers &&
			      !s->onto.id;
	if (s->plan.conns_apart)
		c->why[0] = '\0';
	else if (off)
		snprintf(c->why, sizeof(c->why), "%s", off);
	else if (!writes)
		snprintf(c->why, sizeof(c->why), "%s", s->checked.conns_why ?: "");
	else if (s->onto.id)
		snprintf(c->why, sizeof(c->why), "the CRIU that keeps the shadow restores them");
	else if (s->plan.workers)
		snprintf(c->why, sizeof(c->why),
			 "the fast path migrates the connections of worker processes");
	else if (c->avoided)
		snprintf(c->why, sizeof(c->why), "an attempt with ssi_core was rolled back");
	else if (!reads)
		snprintf(c->why, sizeof(c->why),
			 "%s does not have the ssi_core module, or is configured not to use it; see `netctl "
			 "check` there",
			 node);
	else
		snprintf(c->why, sizeof(c->why), "the ssi_core module on %s is from a different release",
			 node);
}

void move_conns_add_method_to_result(const struct move_source *s, json_t *o)
{
	json_object_set_new(o, "connections_by", json_string(s->plan.conns_apart ? "ssi_core" : "criu"));
	json_object_set_new(o, "connections_why", json_string(s->conns.why));
}
