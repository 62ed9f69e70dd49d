// SPDX-License-Identifier: GPL-2.0
/* The commands `drain` and `drain-check`. They mark the node as drained, and then start the loop in drain.c. */
#include "connections.h"
#include "drain_int.h"
#include "handover.h"
#include "needs.h"
#include "origins.h"
#include "resume.h"
#include "return.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/member_applied.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/placement/drain.h"

static void drain_closed(void *arg)
{
	struct drain *d = arg;

	d->closed = true;
}

/* A node admits new applications until it has applied its mark. */
static void drain_applied(void *drain, int status)
{
	drain_run(drain);
}

static void drain_marked(void *arg, const struct member_error *error)
{
	struct drain *d = arg;

	if (!error && d->keep) {
		d->keep = false;
		member_drain_mark_admin_requested(d->netd->member, d->node, d->until_boot, drain_marked, d);
		return;
	}
	if (!error) {
		member_await_all_applied(d->netd->member, drain_applied, d);
		return;
	}
	ctl_fail(d->request, error->code, error->remedy, "%s", error->text);
	drain_free(d);
}

static void drain_mark(void *arg)
{
	struct drain *d = arg;

	if (!member_drain_set_flag(d->netd->member, d->node, d->until_boot, ctl_request_note(d->request),
				   drain_marked, d))
		drain_marked(d, nullptr);
}

uint32_t drain_node_arg(struct netd *n, struct ctl_request *r, json_t *args)
{
	const char *name = DECODE(drained_node, args).node;
	uint32_t node = name ? member_find_node_by_name(n->member, name) : member_own_node_number(n->member);

	if (!node)
		ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes", "%s: no such node", name);
	else if (member_node_is_witness(n->member, node))
		ctl_fail(r, CTL_FAILED, "a witness can be stopped without draining",
			 "%s is a witness and does not run applications", member_node_name(n->member, node));
	else
		return node;
	return 0;
}

static void drain_begin(struct netd *n, struct ctl_request *r, json_t *args, bool dry_run)
{
	const struct drain_arguments given = DECODE(drain_arguments, args);
	uint32_t node = drain_node_arg(n, r, args);
	struct drain *d;

	if (!node)
		return;
	d = drain_new(n, dry_run);
	d->request = r;
	d->node = node;
	d->changed = !member_node_is_drained(n->member, node);
	d->until_boot = given.until_boot;
	d->keep = !given.rolling;
	d->is_shutdown = given.until_boot && !given.rolling;
	d->max_pause_ms = (int)given.max_pause_ms;
	d->accept = given.accept;
	d->timeout_s = given_or(given.timeout_s, -1);
	ctl_set_disconnect_callback(r, drain_closed, d);
	/* A rolling operation uses `return-forget`, because it may resume and drain a node in order to continue. */
	if (dry_run)
		drain_run(d);
	else if (d->changed && d->keep && !return_is_scheduled(n, node))
		origins_forget(n, node, drain_mark, d);
	else
		drain_mark(d);
}

static void ctl_drain(void *n, struct ctl_request *r, json_t *args)
{
	drain_begin(n, r, args, false);
}

static void ctl_drain_check(void *n, struct ctl_request *r, json_t *args)
{
	drain_begin(n, r, args, true);
}

int drain_start(struct netd *n)
{
	ctl_register_command(n->ctl, "drain", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_drain, n);
	ctl_register_command(n->ctl, "drain-check", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_drain_check, n);
	resume_start(n);
	needs_start(n);
	return connections_start(n) ?: handover_start(n) ?: drain_clients_start(n);
}
