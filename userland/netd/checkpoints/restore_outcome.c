// SPDX-License-Identifier: GPL-2.0
/*
 * List of the restores in progress, and their completion. Either the application runs, or the restore is
 * rolled back. Only the switchover of the data directories remains once it is recorded.
 */
#include "restore_int.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/loss_rule.h"

static struct restore_operation *restores;

struct restore_operation *restore_find_by_app_name(const char *app)
{
	struct restore_operation *r = restores;

	while (r && strcmp(r->app, app))
		r = r->next;
	return r;
}

void restore_add_to_active_list(struct restore_operation *r)
{
	r->next = restores;
	restores = r;
}

void restore_set_state(struct restore_operation *r, enum restore_state state)
{
	assert(restore_transition_is_valid(r->state, state));
	r->state = state;
}

static void finish_restore(struct restore_operation *r, json_t *answer)
{
	struct restore_operation **p = &restores;

	restore_set_state(r, RESTORE_ENDED);
	while (*p != r)
		p = &(*p)->next;
	*p = r->next;
	app_operation_end(&r->operation);
	capacity_end_arrival(&r->arrival);
	connstate_forget(r->netd, &r->connstate);
	pause_watchdog_stop(&r->pause);
	claims_schedule_app_port_recheck(r->netd->claims, r->app);
	peer_call_send_reply(r->call,
			     *r->app ? loss_rule_conclude(r->netd, r->app, r->accepted, answer) : answer);
	json_decref(r->dir.manifest);
	json_decref(r->shortage);
	json_decref(r->notes);
	json_decref(r->program);
	free(r);
}

/* ---- success ---- */

void restore_on_steps_completed(void *arg)
{
	struct restore_operation *r = arg;
	json_t *answer = json_pack("{s:s s:s s:s s:i s:i s:I}", "app", r->app, "node",
				   member_own_node_name(r->netd->member), "dir", r->dir.path, "version",
				   (int)r->dir.version, "pid", (int)r->pid, "bytes", r->dir.bytes);

	json_object_set_new(answer, "notes", json_incref(r->notes) ?: json_array());
	if (r->connections)
		json_object_set_new(answer, "connections", json_integer(r->renewed));
	datapath_hold_release_packets(r->netd->datapath, r->app);
	finish_restore(r, answer);
}

/* ---- failure ---- */

/*
 * Reset the kept connections to their original expiry time, so that another attempt can use the remaining
 * time.
 */
static void return_kept_connections(struct restore_operation *r)
{
	struct netd *n = r->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, false);

	if (datapath_kept_conns_renew_in_batch(n->datapath, b, r->app, r->kept_since_ms, r->kept_until_ms) +
		    datapath_kept_conns_release_ports_in_batch(n->datapath, b, r->app) >
	    0)
		kddm_batch_submit(b, nullptr, nullptr);
	else
		kddm_batch_free(b);
	datapath_hold_release_packets(n->datapath, r->app);
}

static void release_name(struct restore_operation *r)
{
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(r->netd->apps), r->app);

	if (k)
		supervisor_send_request(k, REQUEST(discard), -1, SUPERVISOR_MS, supervisor_ignore_reply,
					nullptr);
	apps_release_name_claim(r->netd, r->app);
}

void restore_roll_back_and_fail(struct restore_operation *r, json_t *error)
{
	if (r->renewed)
		return_kept_connections(r);
	if (restore_state_owns_app_name(r->state))
		release_name(r);
	if (r->state != RESTORE_READS)
		datapath_hold_release_packets(r->netd->datapath, r->app);
	finish_restore(r, error);
}

void restore_on_step_failed(void *arg, const char *what, int status, json_t *error)
{
	struct restore_operation *r = arg;
	const char *remedy = DECODE(error_reply, error).remedy;

	if (r->error)
		restore_roll_back_and_fail(r, take_ptr(r->error));
	else if (r->shortage)
		restore_roll_back_and_fail(r, error_set_kind(answer_error(field_text(r->shortage, "remedy"),
									  "nothing was started: %s",
									  field_text(r->shortage, "reason")),
							     KIND_TARGET_MEMORY));
	else if (what == restore_resume.what &&
		 data_dirs_are_local(r->netd, r->app, json_object_get(r->dir.manifest, "desc")))
		restore_roll_back_and_fail(
			r,
			answer_error("the checkpoint's data is now the current copy, and `netctl data` "
				     "lists the copies that it has replaced",
				     "%s: %s", what,
				     *r->overdue ? r->overdue : rpc_reply_describe_failure(status, error)));
	else if (*r->overdue)
		restore_roll_back_and_fail(
			r, answer_error("check the disk and what CRIU is waiting for, or raise the "
					"timeout with `netctl set "
					"pause_ms`",
					"%s: %s", what, r->overdue));
	else
		restore_roll_back_and_fail(
			r,
			answer_error_of(error_cause(error),
					remedy && *remedy ? remedy : "see `journalctl -u netd` on that node",
					"%s: %s", what, rpc_reply_describe_failure(status, error)));
}
