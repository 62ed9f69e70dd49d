// SPDX-License-Identifier: GPL-2.0
/*
 * `netctl cancel`: the source aborts the migration as if it had failed. This is possible only until the
 * switchover is committed, so the reply says where the application ended up. A target that is running out of memory
 * asks for the same.
 */
#include <stdio.h>
#include <string.h>

#include "source.h"
#include "userland/lib/proto/messages/migration.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/membership/member.h"

static json_t *cancel_outcome(struct netd *n, const char *app, bool changed)
{
	uint32_t self = member_own_node_number(n->member);
	struct app_record v;

	if (!tables_read_app_record(&n->sets, app, &v, nullptr))
		return answer_error("`netctl apps` lists the running applications",
				    "the application has exited");
	if (v.node != self)
		return answer_error("use `netctl migrate` to migrate it back",
				    "too late: the application is already on %s",
				    member_node_name(n->member, v.node));
	return json_pack("{ss ss sb}", "app", app, "node", member_node_name(n->member, self), "changed",
			 changed);
}

void move_cancel_answer_pending_request(struct move_source *s)
{
	struct peer_call *call = s->cancel;

	s->cancel = nullptr;
	if (call)
		peer_call_send_reply(call, cancel_outcome(s->netd, s->app, true));
}

static void peer_cancel(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const char *app = DECODE(app_request, request).app;
	struct netd *n = arg;
	struct move_source *s = move_source_find(n, app);

	if (!s) {
		bool waited = move_retry_cancel(app);

		peer_call_send_reply(call, cancel_outcome(n, app, waited));
	} else if (s->cancel) {
		peer_call_send_reply(call, answer_error("wait for the cancellation to finish",
							"the migration is already being cancelled"));
	} else {
		s->cancel = call;
		move_source_fail(s, "the %s was cancelled", s->how == MOVE_DRY_RUN ? "dry run" : "migration");
	}
}

/* The broken streams may have been noticed first, so this reason replaces theirs. */
static void peer_abandon(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct abandon_request abandon = DECODE(abandon_request, request);
	struct move_source *s = move_source_find(arg, abandon.move.app);
	json_t *blocker = abandon.blocker;

	if (s && s->dst == from && s->id == abandon.move.id && !s->cancel) {
		snprintf(s->why, sizeof(s->why), "%s: %s", move_source_target_name(s),
			 field_text(blocker, "reason"));
		json_array_insert(s->refusals, 0, blocker); /* for its remedy */
		s->kind = error_kind_of(blocker);
		s->again = AGAIN_NOT;
		move_source_roll_back(s);
	}
	peer_call_send_reply(call, json_object());
}

static void ctl_cancel(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *app = DECODE(cancel_arguments, args).app;
	struct migration_record m;
	struct app_record v;

	if (!app) {
		ctl_fail(r, CTL_USAGE, "usage: netctl cancel APP", "no application was specified");
		return;
	}
	if (strlen(app) >= APP_NAME_MAX || !tables_read_app_record(&n->sets, app, &v, nullptr)) {
		apps_reply_unknown_app_error(n, r, app);
		return;
	}
	ask_node(n, r, tables_read_migration_record(&n->sets, app, &m, nullptr) ? m.src : v.node,
		 "move-cancel", ENCODE(app_request, .app = app), MOVE_BULK_MS);
}

int move_cancel_register_handlers(struct netd *n)
{
	ctl_register_command(n->ctl, "cancel", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_cancel, n);
	return peer_register_call_handler(n->peers, "move-cancel", peer_cancel, n)
		       ?: peer_register_call_handler(n->peers, "move-abandon", peer_abandon, n);
}
