// SPDX-License-Identifier: GPL-2.0
/*
 * The restored copy on the target. It is resumed once the migration record shows that this node owns the
 * application. If it dies first, or does not resume within the pause timeout, the source takes the
 * application back, provided that the copy has certainly never run; see move_target_create_resume_token().
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/migration/image_dirs.h"
#include "target.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/hold/hold.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/volumes/volumes.h"

#define RETURN_STEP_MS 100
#define EXIT_MS	       1000 /* for the processes of a killed supervisor to close their sockets */

/* ---- resume token ---- */

struct resume_token {
	char path[sizeof(MOVE_IMAGE_DIR) + APP_NAME_MAX + 32];
};

static struct resume_token token_named(const struct move_target *t, const char *name)
{
	struct resume_token p;

	snprintf(p.path, sizeof(p.path), MOVE_IMAGE_DIR "/.%s.%s.%llx", name, t->app,
		 (unsigned long long)t->id);
	return p;
}

static struct resume_token token_of(const struct move_target *t)
{
	return token_named(t, "run");
}

/*
 * Path of the token after it was withdrawn. A restarted netd can tell from this file that the copy never
 * ran.
 */
static struct resume_token token_withdrawn(const struct move_target *t)
{
	return token_named(t, "undone");
}

int move_target_create_resume_token(struct move_target *t)
{
	_close_ int fd = open(token_of(t).path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);

	return fd < 0 ? -errno : 0;
}

void move_target_remove_resume_token(struct move_target *t)
{
	unlink(token_of(t).path);
	unlink(token_withdrawn(t).path);
}

/* Sets `app` from the name of a token. Returns false for any other name. */
static bool parse_token_name(const char *name, char app[APP_NAME_MAX])
{
	const char *id = strrchr(name, '.');
	int at = 0;

	sscanf(name, ".run.%n", &at);
	sscanf(name, ".undone.%n", &at);
	return at && id > name + at &&
	       snprintf(app, APP_NAME_MAX, "%.*s", (int)(id - name - at), name + at) < APP_NAME_MAX;
}

/* The copy of an application that is assigned to this node may be about to take its token. */
void move_target_remove_stale_resume_tokens(struct netd *n)
{
	char app[APP_NAME_MAX];
	struct app_record v;

	dir_each(e, opendir(MOVE_IMAGE_DIR)) {
		if (!parse_token_name(e.name, app) ||
		    tables_read_migration_record(&n->sets, app, nullptr, nullptr))
			continue;
		if (!tables_read_app_record(&n->sets, app, &v, nullptr) ||
		    v.node != member_own_node_number(n->member))
			unlinkat(dirfd(e.stream), e.name, 0);
	}
}

static bool copy_has_token(const struct move_target *t)
{
	return access(token_of(t).path, F_OK) == 0;
}

/*
 * Withdraw the resume token. Returns true if the copy has never run and never will, or false if it may have
 * run.
 */
static bool withdraw_token(struct move_target *t)
{
	if (t->state == TARGET_HAS_TOKEN && (rename(token_of(t).path, token_withdrawn(t).path) == 0 ||
					     access(token_withdrawn(t).path, F_OK) == 0))
		move_target_set_state(t, TARGET_SUSPENDED);
	return t->state < TARGET_HAS_TOKEN;
}

/* ---- discarding the copy ---- */

/*
 * Poll until the source has taken the application back, or has failed, in which case the application is
 * lost. Until then this node keeps queuing packets for its ports.
 */
static void poll_returned(void *arg)
{
	struct move_target *t = arg;
	struct netd *n = t->netd;
	struct app_record v;
	struct migration_record m;
	bool stands = n->moves && tables_read_migration_record(&n->sets, t->app, &m, nullptr) &&
		      m.id == t->id;

	if (stands && (m.step != MOVE_FLIPPED || member_node_is_alive(n->member, t->src))) {
		deferred_call_schedule(n->loop, RETURN_STEP_MS, poll_returned, t);
		return;
	}
	if (!n->moves)
		return; /* netd is shutting down */
	if (stands)
		move_record_remove(n, t->app);
	if (tables_read_app_record(&n->sets, t->app, &v, nullptr) &&
	    v.node == member_own_node_number(n->member) && v.since_ms == t->since_ms) {
		apps_release_name_claim(n, t->app);
		apps_notify_supervisor_app_lost(
			n, t->app, t->src); /* notify the original supervisor if it is on this node */
	}
	move_target_finish_and_reply(t, nullptr);
	move_target_unref(t);
}

static json_t *returned_answer(const struct move_target *t)
{
	json_t *answer = answer_error_of(t->kind, REMEDY_BY_CALLER, "%s", t->why);

	json_object_update_new(answer, ENCODE(move_failure, .returned = true));
	return answer;
}

/*
 * If the copy died before it ran and the switchover is pending or committed, return the application to the
 * source. Returns true in that case.
 */
static bool return_to_source(struct move_target *t)
{
	struct app_record v = {};
	struct migration_record m;

	if (t->state != TARGET_UNDOES || !member_node_is_alive(t->netd->member, t->src) ||
	    !tables_read_migration_record(&t->netd->sets, t->app, &m, nullptr) || m.id != t->id ||
	    m.step == MOVE_ABORTED)
		return false;
	tables_read_app_record(&t->netd->sets, t->app, &v, nullptr);
	t->since_ms = v.since_ms;
	move_target_set_state(t, TARGET_RETURNED);
	if (t->restore) /* otherwise the source will ask again */
		move_target_answer_pending_calls(t, returned_answer(t));
	deferred_call_schedule(t->netd->loop, RETURN_STEP_MS, poll_returned, t);
	return true;
}

static void on_copy_exited(void *arg)
{
	struct move_target *t = arg;

	if (!t->netd->moves)
		return; /* netd is shutting down */
	datapath_destroy_fenced_sockets(t->netd->datapath, t->precopy_cgroup);
	move_target_unref(t);
}

/* They would stay for minutes, and drop their clients' packets if the port came to this node. */
static void destroy_precopied_sockets(struct move_target *t, bool has_exited)
{
	if (!t->precopy_cgroup)
		return;
	datapath_destroy_fenced_sockets(t->netd->datapath, t->precopy_cgroup);
	if (has_exited)
		return;
	t->pending++;
	deferred_call_schedule(t->netd->loop, EXIT_MS, on_copy_exited, t);
}

static void copy_discarded(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (status == -ETIMEDOUT) /* the supervisor is hung too */
		app_cgroup_kill(t->app);
	destroy_precopied_sockets(t, status == 0 && !error);
	datapath_destroy_migrated_app_connections(t->netd->datapath, t->app);
	if (return_to_source(t))
		return;
	if (t->step == MOVE_FLIPPED) { /* this was the last copy, so the application is lost */
		move_record_remove(t->netd, t->app);
		apps_release_name_claim(t->netd, t->app);
	}
	move_target_finish_and_reply(t, answer_error_of(t->kind, REMEDY_BY_CALLER, "%s", t->why));
	move_target_unref(t);
}

/* The shadow may have accepted the dump in the meantime, and is then a copy like any other. */
static void on_shadow_kept(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (status < 0 || error)
		move_target_ask_supervisor(t, REQUEST(discard), -1, SUPERVISOR_MS, copy_discarded);
	else
		move_target_finish_and_reply(t, answer_error_of(t->kind, REMEDY_BY_CALLER, "%s", t->why));
	move_target_unref(t);
}

void move_target_discard_restored_app(struct move_target *t)
{
	const struct supervisor_status *status = supervisor_get_status(move_target_find_supervisor(t));

	if (!move_target_state_expects_app_to_run(t->state))
		return;
	move_target_set_state(t, move_target_state_after_abandon(t->state));
	if (status->shadow.keeps && t->step != MOVE_FLIPPED)
		move_target_ask_supervisor(t, REQUEST(shadow_keep), -1, SUPERVISOR_MS, on_shadow_kept);
	else
		move_target_ask_supervisor(t, REQUEST(discard), -1, SUPERVISOR_MS, copy_discarded);
}

void move_copy_fail_as(struct move_target *t, enum error_kind kind, const char *fmt, ...)
{
	va_list ap;

	if (!move_target_state_expects_app_to_run(t->state))
		return;
	t->kind = kind;
	va_start(ap, fmt);
	vsnprintf(t->why, sizeof(t->why), fmt, ap);
	va_end(ap);
	withdraw_token(t);
	if (!t->fails_quietly)
		log_err("migration of %s from %s: %s", t->app, member_node_name(t->netd->member, t->src),
			t->why);
	move_target_discard_restored_app(t);
}

/* ---- resuming the copy ---- */

static void copy_publish_pid(struct move_target *t)
{
	struct netd *n = t->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);

	if (move_batch_set_app_state(b, n, t->app, member_own_node_number(n->member), APP_RUNNING, t->pid) ==
	    0)
		kddm_batch_submit(b, nullptr, nullptr);
	else
		kddm_batch_free(b);
}

static void on_copy_running(struct move_target *t)
{
	struct netd *n = t->netd;
	struct hold_stats stats = {0};
	json_t *answer;

	log_notice("%s was migrated from %s and is running on this node", t->app,
		   member_node_name(n->member, t->src));
	datapath_hold_get_stats(n->datapath, t->app, &stats);
	vector_free(t->connstate);
	copy_publish_pid(t);
	move_stdio_redirect_to_log_if_origin_down(n, t->app);
	if (!member_node_is_alive(n->member, t->src))
		move_record_remove(n, t->app);
	if (stats.dropped > stats.duplicates)
		loss_report(t->app, KIND_PERFORMANCE,
			    "TCP peers retransmit them; migrate under less load if UDP clients do not",
			    "%llu packets that arrived during the freeze were dropped",
			    (unsigned long long)(stats.dropped - stats.duplicates));
	answer = ENCODE(move_outcome, .held = stats.packets, .duplicates = stats.duplicates,
			.dropped = stats.dropped - stats.duplicates, .stall_ms = (uint32_t)stats.ms_max);
	json_object_update_missing(answer, t->received);
	move_target_finish_and_reply(t, app_state_losses_finish_and_add_to_reply(t->app, answer));
}

static void copy_resumed(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;
	bool failed = status < 0 || error;

	/*
	 * Ignore a late reply. Either the copy never ran (move_target_on_app_died_before_resume()) or it is already
	 * running (on_resume_timeout()).
	 */
	if (t->state != TARGET_HAS_TOKEN) {
		move_target_unref(t);
		return;
	}
	t->pid = (uint32_t)DECODE(restore_reply, ok).pid ?: t->pid;
	if (!failed || !withdraw_token(t))
		datapath_hold_release_packets(t->netd->datapath, t->app);
	if (failed)
		move_copy_fail_as(t, error_cause(error), "cannot resume the restored copy: %s",
				  rpc_reply_describe_failure(status, error));
	else
		on_copy_running(t);
	move_target_unref(t);
}

/*
 * Timeout handler: the supervisor or CRIU does not respond. The resume token shows whether the copy may
 * have run. If the source has failed, this is the last copy and cannot be returned, so it keeps its token.
 */
static void on_resume_timeout(void *arg, const char *why)
{
	struct move_target *t = arg;
	struct supervisor *k = move_target_find_supervisor(t);

	if (move_target_state_expects_app_to_run(t->state) && member_node_is_alive(t->netd->member, t->src) &&
	    withdraw_token(t)) {
		move_copy_fail(t, "%s", why);
	} else if (t->state == TARGET_HAS_TOKEN && !copy_has_token(t)) {
		loss_report(t->app, KIND_FAILED, "check the supervisor with `netctl apps`",
			    "the supervisor on the target node has resumed the application but does not "
			    "respond, so output and signals are delayed");
		datapath_hold_release_packets(t->netd->datapath, t->app);
		on_copy_running(t);
	}
	if (k)
		supervisor_send_signal(k, SIGCONT);
}

static void on_data_arrived(void *arg, int status)
{
	struct move_target *t = arg;

	if (status < 0)
		move_copy_fail(t, "cannot record that the data directories have arrived: %s",
			       rpc_reply_describe_failure(status, nullptr));
	else
		move_target_resume_restored_app_if_ready(t);
	move_target_unref(t);
}

static void on_volume_owned(void *arg, json_t *error)
{
	struct move_target *t = arg;

	if (error)
		move_copy_fail_as(t, error_cause(error), "%s", rpc_reply_describe_failure(0, error));
	else
		move_target_resume_restored_app_if_ready(t);
	move_target_unref(t);
}

void move_target_resume_restored_app_if_ready(struct move_target *t)
{
	struct netd *n = t->netd;
	const struct resume_token token = token_of(t);
	const char *data_node;
	json_t *request;

	if (move_target_decide_action(t->state, t->step) != TARGET_RUNS)
		return;
	/* The source has failed. Its failure handed over the application before the directories were on disk. */
	if (data_dirs_have_incoming_local_copy(n, t->app)) {
		t->pending++;
		data_dirs_commit_switchover(n, t->app, false, on_data_arrived, t);
		return;
	}
	if (volumes_await_ready(n, t->app, VOLUME_TO_RESUME, on_volume_owned, t)) { /* for the same reason */
		t->pending++;
		return;
	}
	/* A restarted netd has rolled the directories back before the supervisor reconnected. */
	data_node = data_dirs_find_node_with_current_copy(
		n, t->app, supervisor_get_status_json(move_target_find_supervisor(t)));
	if (data_node && strcmp(data_node, member_own_node_name(n->member)) != 0) {
		move_copy_fail(t, "the current copy of the data directories is on %s", data_node);
		return;
	}
	/* The previous netd may have withdrawn the token, and stopped before it could discard the copy. */
	rename(token_withdrawn(t).path, token.path);
	move_target_set_state(t, TARGET_HAS_TOKEN);
	t->pause = pause_watchdog_start(n, t->app, FREEZE_FOR_MOVE, nullptr, on_resume_timeout, t);
	pause_watchdog_set_wait_condition(t->pause, 0, "the restored application resumes on %s",
					  member_own_node_name(n->member));
	move_images_reinject_socket_queues(n->datapath, t->app, nullptr, 0);
	/* The token is gone if the copy is already acting on a request of the previous netd. */
	request = REQUEST(resume, .node = member_own_node_name(n->member),
			  .token = copy_has_token(t) ? token.path : nullptr);
	move_target_ask_supervisor(t, request, -1, MOVE_ROUND_MS, copy_resumed);
}

/* ---- events from the supervisor and requests from the source ---- */

void move_target_on_app_died_before_resume(struct netd *n, const char *app, json_t *error)
{
	struct move_target *t = move_target_find(n, app);

	if (!t)
		return;
	/* The resume request came too late, so withdraw the token. */
	rename(token_of(t).path, token_withdrawn(t).path);
	if (t->state == TARGET_HAS_TOKEN)
		move_target_set_state(t, TARGET_SUSPENDED);
	else if (t->state == TARGET_LOSES)
		move_target_set_state(t, TARGET_UNDOES);
	move_copy_fail_as(t, error_cause(error), "the restored copy failed before it ran: %s",
			  field_or_dash(error, "error"));
}

void move_target_on_app_exited(struct netd *n, const char *app)
{
	struct move_target *t = move_target_find(n, app);

	if (t && withdraw_token(t))
		move_copy_fail(t, "the restored copy exited before it ran");
}

void move_target_on_supervisor_gone(struct netd *n, const char *app)
{
	struct move_target *t = move_target_find(n, app);

	if (t)
		move_copy_fail(t, "the supervisor on the target node disconnected");
}

/*
 * Build the reply when there is no move_target: the migration has finished on this node, or netd has
 * restarted and not reconciled its state yet.
 */
static json_t *copy_outcome(struct netd *n, const char *app, uint64_t id)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	json_t *answer = answer_error(REMEDY_BY_CALLER, "this node has no such migration");
	struct migration_record m;

	if (apps_initial_reconcile_is_done(n) && (!tables_read_migration_record(&n->sets, app, &m, nullptr) ||
						  m.id != id || m.step != MOVE_FLIPPED))
		return answer;
	if (apps_initial_reconcile_is_done(n) && supervisor_get_lifecycle_state(k) == SUPERVISOR_RUNNING) {
		json_decref(answer);
		return json_object();
	}
	if (!apps_initial_reconcile_is_done(n) ||
	    (!k && supervisors_connect_by_app_name(apps_get_supervisor_connections(n->apps), app) == 0))
		json_object_update_new(answer, ENCODE(move_failure, .later = true));
	return answer;
}

void move_target_answer_restore_outcome(struct netd *n, const char *app, uint64_t id, uint32_t from,
					struct peer_call *call)
{
	struct move_target *t = move_target_find(n, app);

	if (!t || t->id != id || t->src != from) {
		peer_call_send_reply(call, copy_outcome(n, app, id));
	} else if (t->state == TARGET_RETURNED) {
		peer_call_send_reply(call, returned_answer(t));
	} else {
		if (t->restore) /* the source's previous connection broke */
			peer_call_send_reply(t->restore, answer_error(REMEDY_BY_CALLER,
								      "superseded by a repeated request"));
		t->restore = call;
	}
}
