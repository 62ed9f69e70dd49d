// SPDX-License-Identifier: GPL-2.0
/*
 * The `freeze` and `thaw` commands. They are forwarded to the application's node, which instructs the
 * supervisor and then updates the `apps` table.
 */
#include "freeze_cmd.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/kddm_write.h"

struct freeze {
	struct netd *netd;
	struct peer_call *call; /* NULL if no request is waiting for the result */
	char app[APP_NAME_MAX];
};

static bool is_paused(struct supervisor *k)
{
	return supervisor_get_lifecycle_state(k) == SUPERVISOR_FROZEN_BY_USER;
}

static void freeze_end(struct freeze *f, json_t *answer)
{
	if (f->call)
		peer_call_send_reply(f->call, answer);
	else
		json_decref(answer);
	free(f);
}

static json_t *freeze_answer(struct netd *n, const char *app, bool frozen, bool changed)
{
	return json_pack("{s:s s:s s:s s:b}", "app", app, "node", member_own_node_name(n->member), "state",
			 frozen ? "frozen" : "running", "changed", changed);
}

/* ---- updating the `apps` table ---- */

static struct supervisor *freeze_supervisor(const struct freeze *f)
{
	return f->netd->apps
		       ? supervisors_find_by_app_name(apps_get_supervisor_connections(f->netd->apps), f->app)
		       : nullptr;
}

static int freeze_fill(void *arg, struct kddm_batch *b)
{
	struct freeze *f = arg;
	struct netd *n = f->netd;
	struct supervisor *k = freeze_supervisor(f);
	const struct kddm_object *obj;
	struct app_record v;

	if (!k || !tables_read_app_record(&n->sets, f->app, &v, &obj) ||
	    v.node != member_own_node_number(n->member))
		return -ESRCH;
	if (!(v.flags & APP_FROZEN) == !is_paused(k))
		return KDDM_NO_CHANGE;
	v.flags ^= APP_FROZEN;
	return kddm_put(b, n->sets.apps, f->app, strlen(f->app), &v, sizeof(v), obj->version);
}

static void freeze_written(void *arg, int status, uint64_t index)
{
	struct freeze *f = arg;

	if (status == 0)
		freeze_end(f, freeze_answer(f->netd, f->app, is_paused(freeze_supervisor(f)), true));
	else if (status == -ESRCH)
		freeze_end(f, answer_error("`netctl apps` shows its current node",
					   "the application is no longer running on this node"));
	else
		freeze_end(f, answer_error("check the quorum with `netctl status`, and repeat the command",
					   "cannot record the new state in the cluster: %s",
					   rpc_reply_describe_failure(status, nullptr)));
}

/*
 * Record the supervisor's actual state. The write is retried because the cluster may lack a quorum at this
 * moment.
 */
static void freeze_write(struct freeze *f)
{
	static const struct kddm_write_retry_ops write = {.fill = freeze_fill, .done = freeze_written};

	kddm_write_with_retry(f->netd->kddm, &write, f);
}

void freeze_sync_state_from_supervisor(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name);
	struct app_record v;
	struct freeze *f;

	if (!k || !tables_read_app_record(&n->sets, name, &v, nullptr) ||
	    v.node != member_own_node_number(n->member) || !(v.flags & APP_FROZEN) == !is_paused(k))
		return;
	f = must(calloc(1, sizeof(*f)));
	f->netd = n;
	snprintf(f->app, sizeof(f->app), "%s", name);
	freeze_write(f);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void freeze_done(void *arg, int status, json_t *ok, json_t *error)
{
	struct freeze *f = arg;

	if (status < 0)
		freeze_end(f, answer_error(REMEDY_APP_STATE, "the supervisor does not respond: %s",
					   rpc_reply_describe_failure(status, nullptr)));
	else if (error)
		freeze_end(f, json_incref(error));
	else
		freeze_write(f);
}

static json_t *freeze_refuse(struct netd *n, const char *app, struct app_record *v)
{
	if (!tables_read_app_record(&n->sets, app, v, nullptr) ||
	    v->node != member_own_node_number(n->member) ||
	    !supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app))
		return answer_error("`netctl apps` shows its current node",
				    "the application is no longer running on this node");
	return app_operation_refusal(n, app, APP_OP_FREEZE);
}

static void begin_freeze(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct freeze_request asked = DECODE(freeze_request, request);
	const char *app = asked.app;
	const bool frozen = asked.frozen;
	struct freeze *f;
	struct app_record v;
	struct supervisor *k;
	json_t *refused;

	refused = freeze_refuse(n, app, &v);
	k = refused ? nullptr : supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	if (k && is_paused(k) == frozen && !(v.flags & APP_FROZEN) == !frozen)
		refused = freeze_answer(n, app, frozen, false);
	if (refused) {
		peer_call_send_reply(call, refused);
		return;
	}
	f = must(calloc(1, sizeof(*f)));
	f->netd = n;
	f->call = call;
	snprintf(f->app, sizeof(f->app), "%s", app);
	supervisor_send_request(k, frozen ? REQUEST(pause) : REQUEST(unpause), -1, SUPERVISOR_MS, freeze_done,
				f);
}

static void peer_freeze(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	app_await_start_then_handle_peer_request(arg, from, request, call, begin_freeze);
}

static void freeze_or_thaw(struct netd *n, struct ctl_request *r, json_t *args, bool frozen)
{
	const char *app = DECODE(app_arguments, args).app ?: "";
	struct app_record v;

	if (!*app) {
		ctl_fail(r, CTL_USAGE, "usage: netctl freeze|thaw APP", "no application was specified");
		return;
	}
	if (strlen(app) >= APP_NAME_MAX || !tables_read_app_record(&n->sets, app, &v, nullptr)) {
		apps_reply_unknown_app_error(n, r, app);
		return;
	}
	ask_node(n, r, v.node, "app-freeze", ENCODE(freeze_request, .app = app, .frozen = frozen),
		 APP_AWAIT_MS + ASK_MS);
}

static void ctl_freeze(void *arg, struct ctl_request *r, json_t *args)
{
	freeze_or_thaw(arg, r, args, true);
}

static void ctl_thaw(void *arg, struct ctl_request *r, json_t *args)
{
	freeze_or_thaw(arg, r, args, false);
}

int freeze_thaw_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "freeze", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_freeze, n);
	ctl_register_command(n->ctl, "thaw", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_thaw, n);
	return peer_register_call_handler(n->peers, "app-freeze", peer_freeze, n);
}
