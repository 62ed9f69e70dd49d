// SPDX-License-Identifier: GPL-2.0
/*
 * Target side of a migration: receives the images, restores the copy without running it, submits the
 * switchover and then follows the migration record. prepare.c handles the preparation, and restored_copy.c
 * resumes or discards the copy. See migration.h for the protocol.
 */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/json/remedy.h"
#include "userland/netd/migration/check/files/late_files.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/migration/program/program_transfer.h"
#include "userland/netd/migration/source/methods/bulk_network.h"
#include "userland/netd/migration/other_release.h"
#include "target.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/volumes/volumes.h"

/* The sequence is: pre-copy iterations, final images, restore, switchover. */
static supervisor_done_fn target_round_received, target_received, target_restored;
static void target_restore(struct move_target *t);
static void target_may_flip(struct move_target *t);

/* ---- object lifetime ---- */

struct move_target *move_target_find(struct netd *n, const char *app)
{
	for (struct move_target *t = n->moves->targets; t; t = t->next)
		if (strcmp(t->app, app) == 0 && t->state != TARGET_ENDED)
			return t;
	return nullptr;
}

bool move_target_is_active(struct netd *n, const char *app)
{
	return n->moves && move_target_find(n, app);
}

struct move_target *move_target_new(struct netd *n, const char *app, uint64_t id, uint32_t src,
				    enum target_state state)
{
	struct move_target *t = must(calloc(1, sizeof(*t)));

	t->netd = n;
	t->id = id;
	t->src = src;
	t->state = state;
	snprintf(t->app, sizeof(t->app), "%s", app);
	t->plan = move_plan_new(n, app, t->dir);
	t->next = n->moves->targets;
	n->moves->targets = t;
	app_state_losses_begin_collecting(app);
	if (state == TARGET_AWAITS) /* the application is not frozen yet */
		datapath_destroy_stray_time_wait_sockets(n->datapath);
	return t;
}

void move_target_set_state(struct move_target *t, enum target_state state)
{
	assert(move_target_transition_is_valid(t->state, state));
	t->state = state;
	if (state == TARGET_SUSPENDED || !move_target_state_expects_app_to_run(state))
		capacity_end_arrival(&t->arrival);
}

void move_target_unref(struct move_target *t)
{
	struct move_target **p = &t->netd->moves->targets;

	if (--t->pending || t->state != TARGET_ENDED)
		return;
	while (*p != t)
		p = &(*p)->next;
	*p = t->next;
	lane_set_close(&t->lanes);
	json_decref(t->received);
	json_decref(t->program);
	free(t);
}

struct supervisor *move_target_find_supervisor(struct move_target *t)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(t->netd->apps), t->app);
}

void move_target_ask_supervisor(struct move_target *t, json_t *request, int fd, unsigned int ms,
				supervisor_done_fn *done)
{
	t->pending++;
	supervisor_send_request(move_target_find_supervisor(t), request, fd, ms, done, t);
}

void move_target_answer_pending_calls(struct move_target *t, json_t *answer)
{
	struct peer_call *call = t->prepare ?: t->round ?: t->restore, *await = t->await;

	t->prepare = t->round = t->await = t->restore = nullptr;
	if (await)
		peer_call_send_reply(await, json_deep_copy(answer) ?: json_object());
	if (call)
		peer_call_send_reply(call, answer);
	else
		json_decref(answer);
}

void move_target_finish_and_reply(struct move_target *t, json_t *answer)
{
	pause_watchdog_stop(&t->pause);
	move_target_remove_resume_token(t);
	connstate_forget(t->netd, &t->connstate);
	app_state_losses_finish_and_add_to_reply(t->app,
						 nullptr); /* the losses of a discarded copy do not matter */
	move_target_answer_pending_calls(t, answer);
	move_target_set_state(t, TARGET_ENDED);
	datapath_hold_release_packets(t->netd->datapath, t->app);
}

/* ---- receiving pre-copy iterations and the final images ---- */

static struct move_target *target_of(struct netd *n, uint32_t from, json_t *request)
{
	const struct move_id move = DECODE(move_id, request);
	struct move_target *t = move_target_find(n, move.app);

	return t && t->src == from && t->id == move.id ? t : nullptr;
}

/* Takes the target's part of the plan from the hello of a stream, and builds the request that may start CRIU. */
static json_t *recv_request(struct move_target *t, const struct message_call *op, json_t *hello)
{
	const struct move_stream stream = DECODE(move_stream, hello);

	t->plan.conns_apart = stream.conns_apart;
	t->plan.without_init = stream.without_init;
	return message_encode_call(op, &(struct recv_request){.plan = t->plan,
							      .hints = stream.hints,
							      .more = stream.round,
							      .program = t->program});
}

static void target_memory_begun(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (move_target_state_expects_app_to_run(t->state) && (status < 0 || error))
		move_copy_fail_as(t, error_cause(error), "cannot receive the memory: %s",
				  rpc_reply_describe_failure(status, error));
	move_target_unref(t);
}

/* If a lane is lost here, the receiver of the memory stream finds that the counts differ. */
static void peer_lane(void *arg, uint32_t from, json_t *hello, int fd)
{
	_close_ int handed = fd;
	struct move_target *t = target_of(arg, from, hello);

	if (t && t->state == TARGET_AWAITS)
		lane_set_put(&t->lanes, DECODE(lane_hello, hello).lane, take_fd(handed));
}

/* Accept the memory stream; see memory_stream.h. */
static void peer_memory(void *arg, uint32_t from, json_t *hello, int fd)
{
	_close_ int stream = fd;
	struct move_target *t = target_of(arg, from, hello);

	if (!t || t->state != TARGET_AWAITS || t->plan.rounds)
		return;
	stream = lane_set_pack(&t->lanes, stream, -1);
	move_target_ask_supervisor(t, recv_request(t, &memory_recv_call, hello), stream, MOVE_BULK_MS,
				   target_memory_begun);
}

/* Accept an image stream, for either a pre-copy iteration or the final dump. */
static void peer_image(void *arg, uint32_t from, json_t *hello, int fd)
{
	_close_ int stream = fd;
	struct move_target *t = target_of(arg, from, hello);
	const unsigned int round = DECODE(move_stream, hello).round;

	if (!t || t->state != TARGET_AWAITS || (round && round != t->plan.rounds + 1))
		return;
	move_target_set_state(t, round ? TARGET_ROUND : TARGET_RECEIVES);
	move_target_ask_supervisor(t, recv_request(t, &recv_call, hello), stream, MOVE_ROUND_MS,
				   round ? target_round_received : target_received);
}

/* Accept the only stream of a migration that continues a shadow, whose CRIU is waiting already. */
static void peer_shadow(void *arg, uint32_t from, json_t *hello, int fd)
{
	_close_ int stream = fd;
	struct move_target *t = target_of(arg, from, hello);

	if (!t || t->state != TARGET_AWAITS)
		return;
	move_target_set_state(t, TARGET_RECEIVES);
	move_target_on_criu_awaiting_images(arg, t->app);
	move_target_ask_supervisor(t, REQUEST(shadow_await, .id = DECODE(move_stream, hello).shadow_id),
				   stream, MOVE_ROUND_MS, target_received);
}

static void target_data_begun(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (move_target_state_expects_app_to_run(t->state) && (status < 0 || error))
		move_copy_fail_as(t, error_cause(error), "cannot receive the data directories: %s",
				  rpc_reply_describe_failure(status, error));
	move_target_unref(t);
}

/* Accept the stream of the data directories; see data_stream.h. */
static void peer_data(void *arg, uint32_t from, json_t *hello, int fd)
{
	_close_ int stream = fd;
	struct move_target *t = target_of(arg, from, hello);

	if (t && move_target_state_expects_app_to_run(t->state))
		move_target_ask_supervisor(
			t, REQUEST(data_recv, .plan.temporary = DECODE(move_stream, hello).temporary), stream,
			MOVE_BULK_MS, target_data_begun);
}

static void target_sockets_begun(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (error)
		log_info("%s: the connections are not pre-copied: %s", t->app,
			 rpc_reply_describe_failure(status, error));
	t->precopy_cgroup = DECODE(sockets_reply, ok).cgroup_id;
	move_target_unref(t);
}

/* Accept the stream of the pre-copied connections; see socket_precopy.h. */
static void peer_sockets(void *arg, uint32_t from, json_t *hello, int fd)
{
	_close_ int stream = fd;
	struct move_target *t = target_of(arg, from, hello);

	if (t && t->state == TARGET_READY)
		move_target_ask_supervisor(t, REQUEST(sockets_recv), stream, MOVE_BULK_MS,
					   target_sockets_begun);
}

static void target_round_received(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (t->state == TARGET_ROUND && (status < 0 || error))
		move_copy_fail_as(t, error_cause(error), "%s", rpc_reply_describe_failure(status, error));
	if (t->state == TARGET_ROUND) {
		move_target_set_state(t, TARGET_AWAITS);
		t->plan.rounds++;
		if (t->round)
			move_target_answer_pending_calls(t, json_object());
	}
	move_target_unref(t);
}

static void peer_round(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct move_target *t = target_of(arg, from, request);

	if (!t || t->round || t->restore)
		peer_call_send_reply(call, answer_error(REMEDY_BY_CALLER,
							"the migration was aborted on the target node"));
	else if (DECODE(move_stream, request).round <= t->plan.rounds)
		peer_call_send_reply(call, json_object());
	else
		t->round = call;
}

static void peer_await(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct move_target *t = target_of(arg, from, request);

	if (t && t->state >= TARGET_READY && move_target_state_expects_app_to_run(t->state))
		peer_call_send_reply(call, json_object());
	else if (t && !t->await && !t->restore)
		t->await = call;
	else
		peer_call_send_reply(call, answer_error(REMEDY_BY_CALLER,
							"the migration was aborted on the target node"));
}

static void peer_connstate(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct move_target *t = target_of(arg, from, request);

	if (t && move_target_state_expects_app_to_run(t->state))
		peer_call_send_reply(call, move_connstate_receive(arg, &t->connstate, request));
	else
		peer_call_send_reply(call, answer_error(REMEDY_BY_CALLER,
							"the migration was aborted on the target node"));
}

void move_target_on_criu_awaiting_images(struct netd *n, const char *app)
{
	struct move_target *t = move_target_find(n, app);
	struct peer_call *call = t ? t->await : nullptr;

	if (!t)
		return;
	if (t->state == TARGET_RECEIVES)
		move_target_set_state(t, TARGET_READY);
	t->await = nullptr;
	if (call)
		peer_call_send_reply(call, json_object());
}

/* ---- recording that the images are complete ---- */

/* Returns the current step of this migration's record, or 0 if there is none. */
static enum move_step target_record_step(const struct move_target *t)
{
	struct migration_record m;

	return t->netd->moves && tables_read_migration_record(&t->netd->sets, t->app, &m, nullptr) &&
			       m.id == t->id
		       ? m.step
		       : 0;
}

/*
 * Handle the result of a record update. Returns false if netd is shutting down or this node has left the
 * cluster. An error fails the migration, unless the switchover has already happened.
 */
static bool target_check_write(struct move_target *t, int status, const char *what)
{
	if (!t->netd->moves || status == -ENOTCONN)
		return false;
	if (status < 0 && t->step != MOVE_FLIPPED)
		move_copy_fail(t, "%s: %s", what, rpc_reply_describe_failure(status, nullptr));
	return true;
}

static int target_complete_fill(void *arg, struct kddm_batch *b)
{
	struct move_target *t = arg;

	if (target_record_step(t) != MOVE_PREPARED || !move_target_state_expects_app_to_run(t->state))
		return KDDM_NO_CHANGE;
	return move_batch_set_record_step(b, t->netd, t->app, MOVE_IMAGE_COMPLETE, nullptr);
}

static void target_complete_done(void *arg, int status, uint64_t index)
{
	struct move_target *t = arg;

	if (target_check_write(t, status, "cannot record that the images have arrived") &&
	    target_record_step(t) == MOVE_IMAGE_COMPLETE) {
		t->step = MOVE_IMAGE_COMPLETE;
		target_may_flip(t);
	}
	move_target_unref(t);
}

/* Do not update the record if the copy has been abandoned, because that could overwrite an abort. */
static void target_received(void *arg, int status, json_t *ok, json_t *error)
{
	static const struct kddm_write_retry_ops complete = {.fill = target_complete_fill,
							     .done = target_complete_done};
	struct move_target *t = arg;

	if (move_target_state_expects_app_to_run(t->state) && (status < 0 || error))
		move_copy_fail_as(t, error_cause(error), "the images did not arrive completely: %s",
				  rpc_reply_describe_failure(status, error));
	else if (move_target_state_expects_app_to_run(t->state) &&
		 other_release_has_sent_connections(t->netd, t->src, t->dir))
		move_copy_fail_as(t, KIND_TARGET_RELEASE,
				  "a UNIX connection or pipe cannot be relayed from release "
				  "0.6; " OTHER_RELEASE_REMEDY);
	if (!move_target_state_expects_app_to_run(t->state)) {
		move_target_unref(t);
		return;
	}
	move_target_set_state(t, TARGET_RESTORES);
	t->received = json_copy(ok);
	json_object_del(t->received, "state");
	t->pending++;
	kddm_write_with_retry(t->netd->kddm, &complete, t);
	if (t->state == TARGET_RESTORES)
		/* in parallel with the write; the copy does not run before the switchover */
		target_restore(t);
	move_target_unref(t);
}

/* ---- restoring the copy ---- */

static void target_ask_restore(struct move_target *t)
{
	const int err = move_target_create_resume_token(t);

	if (err) {
		move_copy_fail(t, "cannot create the resume token in " MOVE_IMAGE_DIR ": %s", strerror(-err));
		return;
	}
	datapath_destroy_time_wait_sockets(t->netd->datapath, t->app);
	move_target_ask_supervisor(t, move_build_restore_request(t->netd, t->app, t->plan, false), -1,
				   MOVE_ROUND_MS, target_restored);
}

static void on_volume_split(void *arg, json_t *error)
{
	struct move_target *t = arg;

	if (error)
		move_copy_fail_as(t, error_cause(error), "%s", rpc_reply_describe_failure(0, error));
	else if (t->state == TARGET_RESTORES)
		target_ask_restore(t);
	move_target_unref(t);
}

static void target_restore(struct move_target *t)
{
	if (volumes_await_ready(t->netd, t->app, VOLUME_TO_RESTORE, on_volume_split, t))
		t->pending++;
	else
		target_ask_restore(t);
}

static void target_restored(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_target *t = arg;

	if (t->state != TARGET_RESTORES) {
		move_target_unref(t);
		return;
	}
	if (status < 0 || error) {
		move_copy_fail_as(t, error_cause(error), "cannot restore the application: %s",
				  rpc_reply_describe_failure(status, error));
		move_target_unref(t);
		return;
	}
	t->pid = (uint32_t)DECODE(restore_reply, ok).pid;
	json_object_set_new(t->received, "precopied_sockets",
			    json_integer(DECODE(restore_reply, ok).precopied));
	/* The cgroup is new even if the supervisor is not. */
	apps_apply_source_option(t->netd, move_target_find_supervisor(t), true);
	status = connstate_complete(t->netd, t->app, &t->connstate);
	if (status) {
		move_copy_fail_as(t, KIND_TARGET_LIMIT,
				  "cannot add connections to the connection tracking table: %s",
				  strerror(-status));
		move_target_unref(t);
		return;
	}
	move_target_set_state(t, TARGET_SUSPENDED);
	target_may_flip(t);
	move_target_resume_restored_app_if_ready(
		t); /* if the source has failed, this node already owns the application */
	move_target_unref(t);
}

/* ---- switchover ---- */

/*
 * Take over the name only if it still belongs to the migrating application. After an exit, another
 * application may have taken it.
 */
static int target_take_name(struct kddm_batch *b, struct move_target *t)
{
	struct netd *n = t->netd;
	const struct kddm_object *obj;
	struct app_record v;

	if (!tables_read_app_record(&n->sets, t->app, &v, &obj) || v.node != t->src || v.state != APP_MOVING)
		return -ESRCH;
	v.node = (uint16_t)member_own_node_number(n->member);
	v.state = APP_RUNNING;
	v.pid = t->pid;
	v.moved_ms = datapath_unix_time_ms();
	return move_batch_transfer_name(b, n, obj, &v);
}

static int target_flip_fill(void *arg, struct kddm_batch *b)
{
	struct move_target *t = arg;
	struct netd *n = t->netd;

	if (target_record_step(t) != MOVE_IMAGE_COMPLETE ||
	    move_target_decide_action(t->state, t->step) != TARGET_FLIPS)
		return KDDM_NO_CHANGE;
	return move_batch_set_record_step(b, n, t->app, MOVE_FLIPPED, nullptr) ?:
	       move_batch_transfer_ports(b, n, t->app, member_own_node_number(n->member)) ?:
	       target_take_name(b, t) ?: data_dirs_add_switchover_to_batch(b, n, t->app, false) ?: volumes_batch_add_switchover(b, n, t->app);
}

/* The next step is triggered by applying the record update, not by this callback. */
static void target_flip_done(void *arg, int status, uint64_t index)
{
	target_check_write(arg, status, "the switchover was rejected");
	move_target_unref(arg);
}

/*
 * Submit the switchover once the copy is restored and IMAGE_COMPLETE is recorded. After it, the application
 * survives a source failure.
 */
static void target_may_flip(struct move_target *t)
{
	static const struct kddm_write_retry_ops flip = {.fill = target_flip_fill, .done = target_flip_done};

	if (move_target_decide_action(t->state, t->step) != TARGET_FLIPS)
		return;
	t->pending++;
	kddm_write_with_retry(t->netd->kddm, &flip, t);
}

/* ---- record updates and requests from the source ---- */

void move_target_on_record_changed(struct netd *n, const char *app, const struct migration_record *m)
{
	struct move_target *t = move_target_find(n, app);

	if (!t && m->step == MOVE_FLIPPED && !member_node_is_alive(n->member, m->src))
		/* the copy is running; the source failed before it removed the record */
		move_record_remove(n, app);
	if (!t || t->id != m->id)
		return;
	if (m->step == MOVE_FLIPPED) {
		t->step = MOVE_FLIPPED;
		move_target_resume_restored_app_if_ready(t);
	} else if (m->step == MOVE_ABORTED && t->step != MOVE_FLIPPED) {
		snprintf(t->why, sizeof(t->why), "the migration was aborted: %s", m->reason);
		move_target_discard_restored_app(t);
	}
}

/* The record can also be removed without an outcome, if the source fails before it has sent all images. */
void move_target_on_record_removed(struct netd *n, const char *app, const struct migration_record *m)
{
	struct move_target *t = move_target_find(n, app);

	if (!t && apps_initial_reconcile_is_done(n) && m->step != MOVE_FLIPPED)
		datapath_hold_release_packets(n->datapath, app); /* see moves_defer_packet_release() */
	if (!t || t->id != m->id || t->step == MOVE_FLIPPED)
		return;
	if (!*t->why)
		snprintf(t->why, sizeof(t->why), "the migration ended because the source node is gone");
	move_target_discard_restored_app(t);
}

/* The source sends this request after its dump, while the last images are still in transit. */
static void peer_restore(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct move_target *t = target_of(arg, from, request);
	const struct move_id move = DECODE(move_id, request);

	if (t && move_target_state_expects_app_to_run(t->state))
		volumes_allow_mirror_split(arg, t->app, t->id);
	move_target_answer_restore_outcome(arg, move.app, move.id, from, call);
}

/* ---- recovery after a netd restart or a Raft snapshot ---- */

void move_target_finish_all_with_removed_record(struct netd *n)
{
	for (struct move_target *t = n->moves->targets, *next; t; t = next) {
		struct migration_record m, gone = {.id = t->id};

		next = t->next;
		if (t->state != TARGET_ENDED &&
		    !(tables_read_migration_record(&n->sets, t->app, &m, nullptr) && m.id == t->id))
			move_target_on_record_removed(n, t->app, &gone);
	}
}

void move_target_reconcile_with_record(struct netd *n, const char *app, const struct migration_record *m)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	enum supervisor_state state = supervisor_get_lifecycle_state(k);
	struct move_target *t;

	if (move_target_find(n, app) ||
	    (!k && supervisors_connect_by_app_name(apps_get_supervisor_connections(n->apps), app) == 0))
		return; /* already handled, or the supervisor's hello is still to arrive */
	t = move_target_new(n, app, m->id, m->src, move_target_state_after_netd_restart(state, m->step));
	t->step = m->step;
	t->pending++;
	if (state == SUPERVISOR_RUNNING || state == SUPERVISOR_FROZEN_BY_USER) {
		if (m->step == MOVE_FLIPPED && !member_node_is_alive(n->member, t->src))
			move_record_remove(n, app);
		move_target_finish_and_reply(t, nullptr);
	} else if (state == SUPERVISOR_RESTORED && m->step == MOVE_FLIPPED) {
		/* The token's name is lost with the record. This is the only copy, so it resumes in any case. */
		if (!m->id)
			move_target_create_resume_token(t);
		move_target_resume_restored_app_if_ready(t);
	} else {
		/* A shadow may have made room, which is no failure. The source logs any other case. */
		t->fails_quietly = !k && m->step == MOVE_PREPARED;
		move_copy_fail(t, "%s",
			       k ? "netd restarted during the migration"
				 : "the application's supervisor on the target node has exited");
	}
	move_target_unref(t);
}

int move_target_register_handlers(struct netd *n)
{
	struct peers *p = n->peers;
	int err = move_prepare_register_handler(n) ?: move_late_files_register_handler(n) ?: move_bulk_network_init(n);

	err = err ?: peer_register_call_handler(p, move_round_call.name, peer_round, n);
	err = err ?: peer_register_call_handler(p, move_await_call.name, peer_await, n);
	err = err ?: peer_register_call_handler(p, move_connstate_call.name, peer_connstate, n);
	err = err ?: peer_register_call_handler(p, move_restore_call.name, peer_restore, n);
	err = err ?: peer_register_stream_handler(p, move_data_call.name, peer_data, n);
	err = err ?: peer_register_stream_handler(p, move_image_call.name, peer_image, n);
	err = err ?: peer_register_stream_handler(p, move_lane_call.name, peer_lane, n);
	err = err ?: peer_register_stream_handler(p, move_memory_call.name, peer_memory, n);
	err = err ?: peer_register_stream_handler(p, move_sockets_call.name, peer_sockets, n);
	err = err ?: peer_register_stream_handler(p, move_shadow_call.name, peer_shadow, n);
	return err ?: peer_register_stream_handler(p, program_files_call.name, move_program_receive_files, n);
}
