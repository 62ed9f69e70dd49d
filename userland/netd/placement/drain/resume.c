// SPDX-License-Identifier: GPL-2.0
#include "resume.h"

#include <stdlib.h>

#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/member_applied.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/netd.h"
#include "userland/netd/placement/drain.h"

struct resume {
	struct netd *netd;
	struct ctl_request *request;
	uint32_t node;
	bool rolling;
};

static void resume_json(struct netd *n, struct ctl_request *r, uint32_t node, bool changed)
{
	ctl_reply_ok(r,
		     json_pack("[{s:s s:b}]", "node", member_node_name(n->member, node), "changed", changed));
}

static void resume_applied(void *arg, int status)
{
	struct resume *rs = arg;

	resume_json(rs->netd, rs->request, rs->node,
		    !rs->rolling || !member_node_is_drained(rs->netd->member, rs->node));
	free(rs);
}

static void resume_done(void *arg, const struct member_error *error)
{
	struct resume *rs = arg;

	if (!error) {
		member_await_all_applied(rs->netd->member, resume_applied, rs);
		return;
	}
	ctl_fail(rs->request, error->code, error->remedy, "%s", error->text);
	free(rs);
}

static void ctl_resume(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	uint32_t node = drain_node_arg(n, r, args);
	struct resume *rs;

	if (!node)
		return;
	if (!member_node_is_drained(n->member, node)) {
		resume_json(n, r, node, false);
		return;
	}
	rs = must(calloc(1, sizeof(*rs)));
	*rs = (struct resume){n, r, node, DECODE(resume_arguments, args).rolling};
	if (rs->rolling)
		member_drain_clear_unless_admin_requested(n->member, node, ctl_request_note(r), resume_done,
							  rs);
	else
		member_drain_clear_flag(n->member, node, ctl_request_note(r), resume_done, rs);
}

void resume_start(struct netd *n)
{
	ctl_register_command(n->ctl, "resume", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_resume, n);
}
