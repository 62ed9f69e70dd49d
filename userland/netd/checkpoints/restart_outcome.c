// SPDX-License-Identifier: GPL-2.0
/*
 * List of the restores in progress, and their completion. Either the application runs, or the restore is
 * rolled back. Only the switchover of the data directories remains once it is recorded.
 */
#include "restart_int.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/member/member.h"

static struct restart *restarts;

struct restart *restart_find(const char *app)
{
	struct restart *r = restarts;

	while (r && strcmp(r->app, app))
		r = r->next;
	return r;
}

void restart_add(struct restart *r)
{
	r->next = restarts;
	restarts = r;
}

void restart_set_state(struct restart *r, enum restart_state state)
{
	assert(restart_transition_is_valid(r->state, state));
	r->state = state;
}

static void finish_restore(struct restart *r, json_t *answer)
{
	struct restart **p = &restarts;

	restart_set_state(r, RESTART_ENDED);
	while (*p != r)
		p = &(*p)->next;
	*p = r->next;
	underway_end(&r->underway);
	freeze_watch_end(&r->pause);
	claims_recheck_app(r->netd->claims, r->app);
	peer_call_answer(r->call, r->underway.app ? packet_losses_end(r->app, answer) : answer);
	json_decref(r->dir.manifest);
	json_decref(r->notes);
	json_decref(r->program);
	free(r);
}

/* ---- success ---- */

void restart_finish(void *arg)
{
	struct restart *r = arg;
	json_t *answer = json_pack("{s:s s:s s:s s:i s:i s:I}", "app", r->app, "node",
				   member_own_name(r->netd->member), "dir", r->dir.path, "version",
				   (int)r->dir.version, "pid", (int)r->pid, "bytes", r->dir.bytes);

	json_object_set_new(answer, "notes", json_incref(r->notes) ?: json_array());
	if (r->connections)
		json_object_set_new(answer, "connections", json_integer(r->renewed));
	datapath_hold_release(r->netd->datapath, r->app);
	finish_restore(r, answer);
}

/* ---- failure ---- */

/*
 * Reset the kept connections to their original expiry time, so that another attempt can use the remaining
 * time.
 */
static void return_kept_connections(struct restart *r)
{
	struct netd *n = r->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, false);

	if (b && datapath_kept_connections_renew(n->datapath, b, r->app, r->kept_since_ms, r->kept_until_ms) +
				 datapath_kept_ports_release(n->datapath, b, r->app) >
			 0)
		kddm_submit(b, NULL, NULL);
	else if (b)
		kddm_batch_free(b);
	datapath_hold_release(n->datapath, r->app);
}

static void release_name(struct restart *r)
{
	struct supervisor *k = supervisors_find(apps_supervisors(r->netd->apps), r->app);

	if (k)
		supervisor_call(k, json_pack("{ss}", "op", "discard"), -1, SUPERVISOR_MS,
				supervisor_ignore_reply, NULL);
	apps_release_name(r->netd, r->app);
}

void restart_fail(struct restart *r, json_t *error)
{
	if (r->renewed)
		return_kept_connections(r);
	if (restart_has_name(r->state))
		release_name(r);
	if (r->state != RESTART_READS)
		datapath_hold_release(r->netd->datapath, r->app);
	finish_restore(r, error);
}

void restart_step_failed(void *arg, const char *what, int status, json_t *error)
{
	struct restart *r = arg;
	const char *remedy = field_string(error, "remedy");

	if (r->error)
		restart_fail(r, take_ptr(r->error));
	else if (what == restart_resume.what &&
		 data_dirs_are_local(r->netd, r->app, json_object_get(r->dir.manifest, "desc")))
		restart_fail(r,
			     answer_error("the checkpoint's data is now the current copy, and `netctl data` "
					  "lists the copies that it has replaced",
					  "%s: %s", what,
					  *r->overdue ? r->overdue : answer_why(status, error)));
	else if (*r->overdue)
		restart_fail(r, answer_error("check the disk and what CRIU is waiting for, or raise the "
					     "timeout with `netctl set "
					     "pause_ms`",
					     "%s: %s", what, r->overdue));
	else
		restart_fail(r, answer_error(remedy && *remedy ? remedy
							       : "see `journalctl -u netd` on that node",
					     "%s: %s", what, answer_why(status, error)));
}
