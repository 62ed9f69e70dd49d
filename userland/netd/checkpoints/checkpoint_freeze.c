// SPDX-License-Identifier: GPL-2.0
/* Checkpoint steps from the freeze onwards: dump the application, then resume or terminate it. */
#include "checkpoint_int.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/array.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/shared_paths.h"

/* timeout allowance for --data directories: large files are read in full without reporting progress */
#define DATA_MAX (150ULL << 30)

static double frozen_ms(const struct checkpoint_operation *c)
{
	return (double)(uv_hrtime() - c->t_freeze) / 1e6;
}

/* ---- freeze and dump ---- */

/* Timeout handler. Asks the supervisor to thaw the application, which makes the pending request fail. */
static void on_pause_timeout(void *arg, const char *why)
{
	struct checkpoint_operation *c = arg;
	struct supervisor *k = checkpoint_find_supervisor(c);

	snprintf(c->overdue, sizeof(c->overdue), "%s", why);
	if (!k)
		return;
	supervisor_send_signal(k, SIGCONT);
	supervisor_send_request(k, REQUEST(thaw), -1, MOVE_BULK_MS, supervisor_ignore_reply, nullptr);
}

static bool dump(void *arg)
{
	struct checkpoint_operation *c = arg;

	checkpoint_set_state(c, CHECKPOINT_WRITES);
	c->pause =
		pause_watchdog_start(c->netd, c->app, FREEZE_FOR_CHECKPOINT, c->images, on_pause_timeout, c);
	pause_watchdog_set_wait_condition(
		c->pause, supervisor_get_status(checkpoint_find_supervisor(c))->data ? DATA_MAX : 0,
		"CRIU has dumped the application to %s", c->dir);
	c->t_freeze = uv_hrtime();
	c->since_ms = datapath_unix_time_ms();
	return step_runner_call_supervisor(&c->steps, REQUEST(dump, .plan = c->plan), MOVE_ROUND_MS);
}

/*
 * Build the description from which a new supervisor is spawned, as after a migration. The application is
 * marked as detached because no user will be attached to it.
 */
static json_t *build_description(struct supervisor *k)
{
	static const char *const fields[] = {"name",	 "cmd",	     "cwd",	    "uid",   "gid",
					     "data",	 "since",    "health",	    "rules", "image",
					     "hostname", "settings", "unit_limits", "home"};
	json_t *hello = supervisor_get_status_json(k), *desc = json_object(), *flags = json_array(), *flag;
	size_t i;

	for (i = 0; i < ARRAY_SIZE(fields); i++)
		if (json_object_get(hello, fields[i]))
			json_object_set(desc, fields[i], json_object_get(hello, fields[i]));
	json_array_foreach(json_object_get(hello, "flags"), i, flag)
	{
		const char *name = json_string_value(flag) ?: "";

		/* Only `netctl restore --service` makes the application an instance again. */
		if (strcmp(name, "detached") && strcmp(name, "service"))
			json_array_append(flags, flag);
	}
	json_array_append_new(flags, json_string("detached"));
	json_object_set_new(desc, "flags", flags);
	return desc;
}

static json_t *build_manifest_info(struct checkpoint_operation *c, uint64_t time_ms)
{
	json_t *files = c->checked.files, *o;
	struct utsname u;

	uname(&u);
	o = json_pack("{s:s s:s s:I s:s s:o s:O? s:o}", "app", c->app, "node",
		      member_own_node_name(c->netd->member), "time_ms", (json_int_t)time_ms, "kernel",
		      u.release, "desc", build_description(checkpoint_find_supervisor(c)), "cpu",
		      c->checked.cpu, "files", files ? json_incref(files) : json_object());
	json_object_set(o, "footprint", c->checked.footprint);
	json_object_set_new(o, "vips", vips_of_app(c->netd, c->app));
	if (c->then == THEN_KEEPS)
		json_object_set_new(o, "kept",
				    json_pack("{sI si si}", "since_ms", (json_int_t)c->since_ms, "seconds",
					      (int)c->keep_s, "connections", c->connections));
	return o;
}

static bool save_connstate(struct checkpoint_operation *c)
{
	const int err = connstate_export_accepted(c->netd, c->app, &c->connstate)
		?: connstate_export_opened(c->netd, c->app, &c->connstate)
		?: connstate_export_loopback(c->netd, c->app, &c->connstate) ?: connstate_write_file(&c->connstate, c->images);

	if (err)
		checkpoint_on_step_failed(c, "cannot save the connection tracking entries", err, nullptr);
	return !err;
}

static bool dumped(void *arg, json_t *answer)
{
	const struct dump_reply reply = DECODE(dump_reply, answer);
	struct checkpoint_operation *c = arg;

	if (c->then == THEN_KEEPS && (checkpoint_count_connections_to_keep(c) < 0 ||
				      claims_app_has_unheld_source_ports(c->netd->claims, c->app))) {
		checkpoint_on_step_failed(
			c, "cannot keep the connections because the application opened outgoing ones",
			-ENOTSUP, nullptr);
		return false;
	}
	if (c->then == THEN_KEEPS && !save_connstate(c))
		return false;
	c->bytes += (json_int_t)reply.bytes;
	blockers_merge(c->checked.notes, reply.notes);
	move_shared_paths_defer(&c->checked);
	if (!checkpoint_admit(c))
		return false;
	c->about = build_manifest_info(c, reply.frozen_at_ms);
	return true;
}

/*
 * If this step fails, the supervisor has received the request and may still freeze the application, so the
 * rollback thaws it.
 */
const struct operation_step checkpoint_dump = {
	.begin = dump, .done = dumped, .what = "cannot dump the application"};

/* ---- resume the application ---- */

/* `keep` preserves the images, which are not finalized yet. */
static bool request_thaw(struct checkpoint_operation *c, bool keep)
{
	checkpoint_set_state(c, CHECKPOINT_THAWS);
	pause_watchdog_set_wait_condition(c->pause, 0, "the supervisor resumes the application");
	return step_runner_call_supervisor(&c->steps, REQUEST(thaw, .keep = keep), MOVE_BULK_MS);
}

static bool on_app_running(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	pause_watchdog_set_pause_reason(c->pause, FREEZE_NONE);
	c->frozen_ms = frozen_ms(c);
	return true;
}

static bool resume(void *arg)
{
	struct checkpoint_operation *c = arg;

	return c->then == THEN_RUNS && request_thaw(c, true);
}

static bool resumed(void *arg, json_t *answer)
{
	checkpoint_set_state(arg, CHECKPOINT_COMPLETES);
	return on_app_running(arg, answer);
}

const struct operation_step checkpoint_resume = {
	.begin = resume, .done = resumed, .what = "cannot resume the application"};

/* Resume the application after a failure and discard the images. */
static bool thaw(void *arg)
{
	return request_thaw(arg, false);
}

const struct operation_step checkpoint_thaw = {.begin = thaw, .what = "cannot resume the application"};

/* ---- sync to disk ---- */

/*
 * Returns the system-wide amount of dirty page cache in bytes. Syncing the checkpoint flushes other
 * programs' data too.
 */
static uint64_t dirty_bytes(void)
{
	return value_read("Dirty:", 0, "/proc/meminfo") << 10;
}

static bool seal(void *arg)
{
	struct checkpoint_operation *c = arg;
	char to[CHECKPOINT_DIR_MAX + 16];

	snprintf(to, sizeof(to), "%s/%u", c->dir, c->number);
	pause_watchdog_set_wait_condition(c->pause, ((uint64_t)c->bytes + dirty_bytes()) * FREEZE_DISK_FACTOR,
					  "the checkpoint is synced to disk");
	return step_runner_call_supervisor(
		&c->steps, REQUEST(seal, .to = to, .about = c->about, .versions = c->versions),
		MOVE_ROUND_MS);
}

static bool sealed(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;
	const struct seal_reply reply = DECODE(seal_reply, answer);

	checkpoint_set_state(c, CHECKPOINT_SEALED);
	c->bytes = (json_int_t)(reply.bytes + c->copied);
	c->number = reply.number ?: c->number;
	snprintf(c->images, sizeof(c->images), "%s/%u", c->dir, c->number);
	return true;
}

const struct operation_step checkpoint_seal = {
	.begin = seal,
	.done = sealed,
	.what = "no checkpoint was created, and the application continues to run",
};

/* ---- terminate the application ---- */

/*
 * The original supervisor on another node must learn the reason before it sees the application disappear.
 * Otherwise its systemd unit would restart the application.
 */
static bool notify_origin(void *arg)
{
	struct checkpoint_operation *c = arg;
	struct member *m = c->netd->member;
	const char *name = supervisor_get_status(checkpoint_find_supervisor(c))->origin;
	uint32_t origin = *name ? member_find_node_by_name(m, name) : 0;
	char text[sizeof(c->images) + NODE_NAME_MAX + 64];

	if (c->then == THEN_RUNS || !origin || origin == member_own_node_number(m) ||
	    !member_node_is_alive(m, origin))
		return false;
	snprintf(text, sizeof(text), "terminated after being checkpointed to %s on %s", c->images,
		 member_own_node_name(m));
	return step_runner_call_peer(&c->steps, origin, "handover",
				     ENCODE(origin_notice, .app = c->app, .text = text), MOVE_PEER_MS);
}

const struct operation_step checkpoint_notify_origin = {.begin = notify_origin,
							.failed = step_ignore_failure};

static bool discard(void *arg)
{
	struct checkpoint_operation *c = arg;

	if (c->then == THEN_RUNS)
		return false;
	checkpoint_set_state(c, CHECKPOINT_DISCARDS);
	return step_runner_call_supervisor(&c->steps, REQUEST(discard), SUPERVISOR_MS);
}

/* A lost connection is not an error: the supervisor may have exited with the application. */
static enum step_failure on_discard_failed(void *arg, int status, json_t *error)
{
	return status == -ETIMEDOUT || error ? STEP_FAILS : STEP_CONTINUES;
}

/* Tell a foreground supervisor to exit, since it has nothing left to supervise. */
static bool discarded(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;
	struct supervisor *k = checkpoint_find_supervisor(c);
	char text[sizeof(c->images) + 64];

	c->frozen_ms = frozen_ms(c);
	connstate_forget(c->netd, &c->connstate);
	snprintf(text, sizeof(text), "terminated after being checkpointed to %s", c->images);
	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED)
		supervisor_send_request(k, REQUEST(handover, .text = text), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
	return true;
}

const struct operation_step checkpoint_discard = {
	.begin = discard,
	.done = discarded,
	.failed = on_discard_failed,
	.what = "the checkpoint was written, but the application could not be terminated",
};
