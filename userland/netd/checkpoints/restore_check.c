// SPDX-License-Identifier: GPL-2.0
/* Restore steps up to claiming the application name. Nothing has been started if one of them fails. */
#include "checkpoint_program.h"
#include "restore_int.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/file_locks.h"
#include "userland/netd/migration/loss_rule.h"
#include "userland/netd/tables/records/app_vips_table.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/tables/stamp_age.h"

#define ADDRESS_POLL_MS 100
#define ADDRESS_POLLS	100
#define RENEWAL_MS	100
#define RENEWALS_MAX	50
#define RENEW_MS	120000 /* kept connections are extended by this much for the restore */

/* The command that stopped the application may have run on a node that applied the change earlier. */
static bool catch_up(void *arg)
{
	struct restore_operation *r = arg;

	return member_get_own_status(r->netd->member) == MEMBER_LIVE &&
	       step_runner_submit_table_batch(&r->steps, kddm_batch_new(r->netd->kddm, false), 0);
}

/* restore_claim reports a missing quorum. */
const struct operation_step restore_catch_up = {.begin = catch_up, .failed = step_ignore_failure};

/* ---- checkpoint directory ---- */

static int read_dir(void *dir)
{
	restore_dir_read(dir);
	return 0;
}

static bool examine(void *arg)
{
	struct restore_operation *r = arg;

	return step_runner_run_in_thread(&r->steps, read_dir, &r->dir);
}

/* Returns an error if the checkpoint's rules exclude this node. `entry` is as for placement_rules_check_node(). */
static json_t *refuse_rules(struct restore_operation *r, const char *app, uint64_t entry)
{
	struct app_rules rules;

	placement_rules_from_json(json_object_get(r->dir.manifest, "desc"), &rules);
	return placement_verdict_to_error_reply(
		nullptr, placement_rules_check_node(r->netd, app, &rules, RULES_START,
						    member_own_node_number(r->netd->member), entry));
}

/* Begins the operation. Returns an error if the name is in use or the rules exclude this node, otherwise NULL. */
static json_t *admit(struct restore_operation *r, const char *app)
{
	struct netd *n = r->netd;
	json_t *refused = r->as_service
				  ? restore_service_hooks.prepare(n, json_object_get(r->dir.manifest, "desc"))
				  : nullptr;
	struct app_record v;

	refused = refused ?: app_operation_begin(n, app, APP_OP_RESTORE, &r->operation);
	if (refused)
		return refused;
	if (tables_read_app_record(&n->sets, app, &v, nullptr))
		return answer_error("stop the running instance first", "%s is already running on %s", app,
				    member_node_name(n->member, v.node));
	return refuse_rules(r, app, 0);
}

static bool examined(void *arg, json_t *answer)
{
	struct restore_operation *r = arg;
	const char *app = field_string(r->dir.manifest, "app");
	json_t *refused = *r->dir.error ? answer_error(r->dir.remedy, "%s", r->dir.error) : admit(r, app);

	if (refused) {
		app_operation_end(&r->operation);
		restore_roll_back_and_fail(r, refused);
		return false;
	}
	snprintf(r->app, sizeof(r->app), "%s", app);
	restore_set_state(r, RESTORE_CHECKS);
	app_state_losses_begin_collecting(r->app);
	move_locks_mark_holder_exited(json_object_get(r->dir.manifest, "files"));
	return true;
}

const struct operation_step restore_read = {.begin = examine, .done = examined};

/* ---- requirements of the processes ---- */

static void on_check_done(void *arg, json_t *refusals, json_t *notes, json_t *program)
{
	struct restore_operation *r = arg;

	r->program = json_incref(program);
	r->notes = json_incref(notes);
	step_runner_deliver_reply(&r->steps, 0, refusals, nullptr);
}

/*
 * Returns the VIPs that the restored application gets, or NULL for all. A service keeps its own. A checkpoint of release
 * 0.6 or earlier has no list; if it is older than every VIP, it comes from another cluster and is like a new start.
 */
static json_t *vips_to_restore(const struct restore_operation *r)
{
	json_t *vips = json_object_get(r->dir.manifest, "vips");
	struct netd *n = r->netd;

	if (service_find(&n->sets, r->app) || (!vips && app_vips_find(&n->sets, r->app)))
		return vips_of_app(n, r->app);
	if (vips)
		return json_incref(vips);
	vips = vips_added_until(n, (uint64_t)field_int(r->dir.manifest, "time_ms"));
	if (json_array_size(vips))
		return vips;
	json_decref(vips);
	return nullptr;
}

static void check_vips(struct restore_operation *r, json_t *refusals)
{
	json_auto_t *vips = vips_to_restore(r);
	const char *newer = vips_find_unlisted(r->netd, vips);
	char text[160];

	if (!newer || app_vips_find(&r->netd->sets, r->app))
		return;
	snprintf(text, sizeof(text), "the application did not have the VIP %s when it was saved", newer);
	if (member_all_have_feature_level(r->netd->member, LEVEL_0_7))
		move_check_add(r->notes, KIND_ENVIRONMENT, "",
			       "`netctl vip add ADDR/LEN --publish NAME` publishes it there", text);
	else /* COMPAT(0.6): such a node publishes every application on every VIP. */
		move_check_add(refusals, KIND_FAILED, "", "upgrade all nodes, or delete that VIP", text);
}

/*
 * The large images stay in the checkpoint's directory. An older checkpoint does not say which pages are shared, so only
 * its largest process is certain to be needed.
 */
static struct memory_need need_of(const struct restore_dir *d)
{
	json_t *measured = json_object_get(d->manifest, "footprint");

	return (struct memory_need){measured ? DECODE(footprint, measured).resident
					     : (uint64_t)d->largest_pages};
}

static bool check(void *arg)
{
	struct restore_operation *r = arg;
	json_t *m = r->dir.manifest;
	json_t *program = checkpoint_binaries_list_required(json_object_get(m, "program"));

	r->arrival = (struct arrival){r->app, need_of(&r->dir), restore_on_memory_short, r};
	if (supervisors_find_by_app_name(apps_get_supervisor_connections(r->netd->apps), r->app))
		restore_roll_back_and_fail(r,
					   answer_error_of(KIND_BUSY, "try again in a moment",
							   "a supervisor with this name is still running"));
	else
		move_check_requirements_on_target(
			r->netd,
			&(struct move_requirements){.cpu = json_object_get(m, "cpu"),
						    .files = json_object_get(m, "files"),
						    .desc = json_object_get(m, "desc"),
						    .program = program,
						    .memory = &r->arrival.need},
			on_check_done, r);
	json_decref(program);
	return true;
}

static bool checked(void *arg, json_t *refusals)
{
	struct restore_operation *r = arg;

	data_dirs_append_migration_blockers(r->netd, r->app, json_object_get(r->dir.manifest, "desc"),
					    member_own_node_name(r->netd->member), refusals);
	if (!r->as_service && service_find(&r->netd->sets, r->app))
		move_check_add(r->notes, KIND_ENVIRONMENT, "",
			       "restore it with --service to keep it in the service",
			       "the service of this name cannot start while the restored application runs");
	check_vips(r, refusals);
	r->accepted |= loss_rule_accepted_in(json_object_get(r->dir.manifest, "desc"));
	if (loss_rule_admits(refusals, r->notes, r->accepted)) {
		capacity_begin_arrival(r->netd->loop, &r->arrival);
		return true;
	}
	restore_roll_back_and_fail(r, move_check_refusals_to_error(refusals, FOR_RESTORE));
	return false;
}

const struct operation_step restore_check = {.begin = check, .done = checked};

/* ---- executables and libraries ---- */

static int load_program_files(void *arg)
{
	struct restore_operation *r = arg;
	const char *file = "";
	int err = checkpoint_binaries_copy_to_file_store(r->dir.from,
							 json_object_get(r->dir.manifest, "program"),
							 json_object_get(r->program, "send"), &file);

	if (err)
		snprintf(r->dir.error, sizeof(r->dir.error),
			 "cannot load the copy of %.300s from the checkpoint: %s", file,
			 err == -EBADMSG ? "the file is damaged" : strerror(-err));
	return 0;
}

static bool program(void *arg)
{
	struct restore_operation *r = arg;

	if (!json_array_size(json_object_get(r->program, "send")))
		return false;
	return step_runner_run_in_thread(&r->steps, load_program_files, r);
}

static bool on_program_loaded(void *arg, json_t *answer)
{
	struct restore_operation *r = arg;

	if (!*r->dir.error)
		return true;
	restore_roll_back_and_fail(r, answer_error("restore another version", "%s", r->dir.error));
	return false;
}

const struct operation_step restore_program = {.begin = program, .done = on_program_loaded};

/* ---- VIP ---- */

/*
 * netd may have just started. Wait until the VIPs are configured, because restored sockets may be bound to
 * them.
 */
static bool await_address(void *arg)
{
	struct restore_operation *r = arg;
	struct datapath *dp = r->netd->datapath;

	if (datapath_load_is_pending(dp) && r->load_polls < DATAPATH_LOAD_MS / ADDRESS_POLL_MS)
		r->load_polls++;
	return (datapath_is_bringing_up_vips(dp) || ephemeral_ports_is_first_lease_pending(dp)) &&
	       r->steps.tries < r->load_polls + ADDRESS_POLLS && step_runner_retry_step_later(&r->steps);
}

const struct operation_step restore_address = {
	.begin = await_address,
	.what = "cannot wait for the VIP to be configured",
	.again_ms = ADDRESS_POLL_MS,
};

/* ---- kept connections ---- */

/*
 * Restore either all kept connections or none. If one has expired, its peer has already been told that it
 * is closed.
 */
static bool renew(void *arg)
{
	struct restore_operation *r = arg;
	struct netd *n = r->netd;
	json_t *kept = json_object_get(r->dir.manifest, "kept");
	struct kddm_batch *b = kept ? kddm_batch_new(n->kddm, true) : nullptr;
	int there;

	if (!b)
		return false;
	r->connections = (int)field_int(kept, "connections");
	r->kept_since_ms = (uint64_t)field_int(kept, "since_ms");
	r->kept_until_ms = r->kept_since_ms + (uint64_t)field_int(kept, "seconds") * 1000;
	r->kept_without_clients = !r->connections &&
				  r->kept_since_ms + stamp_age_ms(r->kept_since_ms) < r->kept_until_ms;
	there = datapath_kept_conns_renew_in_batch(n->datapath, b, r->app, r->kept_since_ms,
						   r->kept_since_ms + stamp_age_ms(r->kept_since_ms) +
							   RENEW_MS);
	if (there > 0 && there == r->connections &&
	    datapath_kept_conns_claim_ports_in_batch(n->datapath, b, r->app, r->kept_since_ms) == 0) {
		r->renewed = there;
		datapath_hold_defer_release(n->datapath, r->app); /* until the application runs */
		return step_runner_submit_table_batch(&r->steps, b, 0);
	}
	if (there > 0)
		return step_runner_submit_table_batch(&r->steps, b, -EBUSY);
	kddm_batch_free(b);
	if (r->steps.tries)
		datapath_hold_release_packets(n->datapath, r->app);
	return false;
}

/* The previous node releases the ports shortly after the application terminates, so retry for a while. */
static enum step_failure on_renew_failed(void *arg, int status, json_t *error)
{
	json_auto_t *refusals = json_array();
	struct restore_operation *r = arg;

	r->renewed = 0;
	if (r->steps.tries < RENEWALS_MAX)
		return STEP_AGAIN;
	datapath_hold_release_packets(r->netd->datapath, r->app);
	move_check_add(
		refusals, KIND_CONNECTIONS, "", "stop the program that has their ports; see `netctl ports`",
		"the kept connections are not restored, because their ports are in use or one has ended");
	if (loss_rule_admits(refusals, r->notes, r->accepted))
		return STEP_CONTINUES;
	r->error = move_check_refusals_to_error(refusals, FOR_RESTORE);
	return STEP_FAILS;
}

const struct operation_step restore_renew = {
	.begin = renew,
	.failed = on_renew_failed,
	.what = "cannot take over the kept connections",
	.again_ms = RENEWAL_MS,
};

/* CRIU can restore a connection only on a port that this node already owns. */
static bool wait_for_ports(void *arg)
{
	struct restore_operation *r = arg;
	uint32_t self = member_own_node_number(r->netd->member);

	return r->renewed && step_runner_await_batch_applied(&r->steps, &self, 1, MOVE_APPLIED_MS);
}

static enum step_failure on_ports_wait_failed(void *arg, int status, json_t *error)
{
	struct restore_operation *r = arg;

	r->error = answer_error_of(KIND_BUSY, "try again", "cannot take over the kept connections: %s",
				   rpc_reply_describe_failure(status, error));
	return STEP_FAILS;
}

const struct operation_step restore_own = {.begin = wait_for_ports, .failed = on_ports_wait_failed};

/* ---- application name ---- */

static void describe(struct restore_operation *r, struct app_record *v)
{
	json_t *desc = json_object_get(r->dir.manifest, "desc"), *word;
	uint16_t self = (uint16_t)member_own_node_number(r->netd->member);
	struct timespec ts;
	size_t i, len = 0;

	clock_gettime(CLOCK_REALTIME, &ts);
	*v = (struct app_record){.node = self,
				 .origin = self,
				 .state = APP_STARTING,
				 .flags = APP_DETACHED,
				 .modes = app_localhost_modes_from_supervisor_hello(desc),
				 .uid = (uint32_t)field_int(desc, "uid"),
				 .since_ms = (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000};
	placement_rules_from_json(desc, &v->rules);
	snprintf(v->home, sizeof(v->home), "%s", field_text(desc, "home"));
	json_array_foreach(json_object_get(desc, "cmd"), i, word)
	{
		snprintf(v->cmd + len, sizeof(v->cmd) - len, "%s%s", i ? " " : "",
			 json_string_value(word) ?: "");
		len = strlen(v->cmd);
	}
}

/*
 * Check again whether this node accepts applications, because waiting for the ports may have taken a while.
 */
static bool claim(void *arg)
{
	struct restore_operation *r = arg;
	struct netd *n = r->netd;
	json_t *refused = restore_check_node_is_ready(n);
	json_auto_t *vips = vips_to_restore(r);
	struct kddm_batch *b;
	struct app_record v;
	int err;

	if (refused) {
		restore_roll_back_and_fail(r, refused);
		return true;
	}
	describe(r, &v);
	b = kddm_batch_new(n->kddm, true);
	vips_declare_app(n, b, r->app, vips);
	suspension_announce_successor(n, b, r->app, v.since_ms);
	err = kddm_put_and_take_ownership(b, n->sets.apps, r->app, strlen(r->app), &v, sizeof(v), KDDM_ABSENT,
					  v.node)
		      ?: data_dirs_add_restore_copy_to_batch(b, n, r->app,
							     json_object_get(r->dir.manifest, "desc"));
	r->data_busy = err == -EAGAIN;
	app_operation_set_awaits_data(r->operation, r->data_busy);
	return step_runner_submit_table_batch(&r->steps, b, err);
}

static bool claimed(void *arg, json_t *answer)
{
	struct restore_operation *r = arg;
	json_t *refused = refuse_rules(r, r->app, r->steps.entry);

	restore_set_state(r, RESTORE_STARTS);
	if (refused)
		restore_roll_back_and_fail(r, refused);
	return !refused;
}

static enum step_failure on_claim_failed(void *arg, int status, json_t *error)
{
	struct restore_operation *r = arg;

	if ((r->data_busy || status == -ESTALE) && r->steps.tries < DATA_TRIES)
		return STEP_AGAIN;
	r->error = r->data_busy ? answer_error("see `journalctl -u netd` on that node", DATA_NOT_READY)
		   : status == -EEXIST
			   ? answer_error("`netctl apps` shows its node", "%s is already running", r->app)
			   : answer_error("see `netctl status`", "cannot claim the application name: %s",
					  rpc_reply_describe_failure(status, error));
	return STEP_FAILS;
}

const struct operation_step restore_claim = {
	.begin = claim, .done = claimed, .failed = on_claim_failed, .again_ms = DATA_AGAIN_MS};
