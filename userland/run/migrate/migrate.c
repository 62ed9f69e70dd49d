// SPDX-License-Identifier: GPL-2.0
/*
 * Common code for migration and checkpoint requests: state checks, replies and the image directory. See
 * migrate_int.h.
 */
#include "userland/run/migrate/migrate_int.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/proc/fds.h"
#include "ckpt/images/images.h"
#include "ckpt/outside.h"
#include "ckpt/processes.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/network/lo_block.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/app/loss.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/written/written.h"

struct migration migration = {.stream = -1};

static bool is_busy(void)
{
	return migration.busy || migrate_dumps_for_shadow();
}

static bool has_images(void)
{
	return migration.dir[0];
}

static bool is_checkpoint(void)
{
	return migration.plan.checkpoint;
}

const struct migration_hooks migrate_hooks = {
	.is_busy = is_busy,
	.has_images = has_images,
	.is_checkpoint = is_checkpoint,
	.is_returning = migrate_is_returning,
	.ended = migrate_ended,
	.ended_early = migrate_ended_early,
};

void migrate_answer_ok(json_t *fields)
{
	struct supervisor_request rq = migration.rq;

	if (!migration.busy) {
		json_decref(fields);
		return;
	}
	migration.busy = false;
	supervisor_ok(rq, fields);
}

void migrate_refuse(enum error_kind kind, const char *remedy, const char *text)
{
	struct supervisor_request rq = migration.rq;

	if (!migration.busy)
		return;
	migration.busy = false;
	supervisor_refuse(rq, kind, remedy, "%s", text);
}

void migrate_answer_gave_up(void)
{
	struct supervisor_request rq = migration.gave_up;

	migration.gave_up = (struct supervisor_request){0};
	supervisor_ok(rq, nullptr);
}

static struct {
	char dir[PATH_MAX]; /* directory that is still being removed, or "" */
	pid_t pid;
} removal;

/* Removes the directory in a child process, so that a hung disk cannot block the supervisor. */
static void remove_in_child(const char *dir)
{
	removal.pid = fork();
	if (removal.pid == 0) {
		ckpt_image_dir_remove(dir);
		_exit(0);
	}
	if (removal.pid > 0 && !worker_reap(removal.pid))
		snprintf(removal.dir, sizeof(removal.dir), "%s", dir);
}

static bool being_removed(const char *dir)
{
	if (removal.dir[0] && waitpid(removal.pid, nullptr, WNOHANG) != 0)
		removal.dir[0] = '\0';
	return strcmp(removal.dir, dir) == 0;
}

void migrate_drop_images(void)
{
	if (migration.dir[0] && migration.plan.checkpoint)
		remove_in_child(migration.dir);
	else if (migration.dir[0])
		ckpt_image_dir_remove(migration.dir);
	migration.dir[0] = '\0';
	migration.rounds = 0;
	if (migration.phase == SOURCE_KEPT)
		migrate_set_phase(MIGRATE_NONE);
	json_decref(migration.app);
	json_decref(migration.program);
	migration.app = migration.program = nullptr;
}

void migrate_network_end(void)
{
	lo_block_end();
	migrate_sockets_end();
}

struct ckpt_supervisor_context migrate_outside(void)
{
	return (struct ckpt_supervisor_context){.dir = migration.dir,
						.streams = migration.plan.streams ? run.opts.name : nullptr,
						.home = run.home,
						.tcp = migrate_tcp(),
						.shadow = migration.plan.shadow,
						.accepts = !migration.plan.closed,
						.relays_pending = migration.plan.pending,
						.fastpath = migration.plan.fastpath,
						.workers = migration.plan.workers,
						.frozen_at_ms = migration.frozen_at_ms,
						.pids = migrate_pids,
						.lost = run_loss,
						.notes = migrate_round_notes()};
}

static void set_rt_priority(pid_t pid, bool on)
{
	const struct sched_param param = {.sched_priority = on ? CKPT_RT_PRIORITY : 0};

	/* Ignore errors: without permission, the migration is only slower. */
	sched_setscheduler(pid, on ? SCHED_RR : SCHED_OTHER, &param);
}

void migrate_rt_priority(bool on)
{
	set_rt_priority(0, on);
}

void migrate_worker_rt_priority(const struct worker *w, bool on)
{
	if (w->busy)
		set_rt_priority(w->pid, on);
}

bool migrate_refuses_step(struct supervisor_request rq)
{
	if (!is_busy())
		return false;
	supervisor_refuse(rq, KIND_BUSY, "wait until it has finished",
			  "another migration step is in progress");
	return true;
}

bool migrate_begin(struct supervisor_request rq)
{
	if (migrate_refuses_step(rq))
		return false;
	migration.rq = rq;
	migration.busy = true;
	return true;
}

bool migrate_begin_if(struct supervisor_request rq, bool fits, const char *wanted)
{
	if (fits || is_busy())
		return migrate_begin(rq);
	supervisor_error(rq, nullptr, "this step requires %s, but the current state is %s", wanted,
			 run_state_name(run.state));
	return false;
}

void migrate_pipes(uint64_t pipes[3], bool checkpoint)
{
	ino_t ino[3];

	(checkpoint ? relay_user_inodes : relay_inodes)(ino);
	for (int i = 0; i < 3; i++)
		pipes[i] = ino[i];
}

json_t *migrate_pipes_json(bool checkpoint)
{
	uint64_t ino[3];

	migrate_pipes(ino, checkpoint);
	return json_pack("[III]", (json_int_t)ino[0], (json_int_t)ino[1], (json_int_t)ino[2]);
}

pid_t *migrate_pids_of(const pid_t *all)
{
	pid_t omitted = migration.plan.without_init ? app_ns_host_pid(all, ROOT_PID) : 0, *pids;
	size_t n = 0;

	while (all && all[n])
		n++;
	pids = must(calloc(n + 1, sizeof(*pids)));
	for (n = 0; all && *all; all++)
		if (*all != omitted)
			pids[n++] = *all;
	return pids;
}

pid_t *migrate_pids(void)
{
	_free_ pid_t *all = app_ns_list_pids(&run.ns);

	return migrate_pids_of(all);
}

void migrate_adopt_plan(const struct migration_plan *plan)
{
	json_incref(plan->json);
	json_decref(migration.plan.json);
	migration.plan = *plan;
	migration.keep_images = migration.from_checkpoint = migration.reconnect = migration.data_recorded =
		false;
	migration.locks = LOCKS_HELD;
}

int migrate_take_dir(const struct migration_plan *plan)
{
	const char *dir = plan->dir;
	int err;

	if (!dir || *dir != '/' || strlen(dir) >= sizeof(migration.dir))
		return -EINVAL;
	if (plan->rounds || migrate_memory_arrives())
		return plan->rounds == migration.rounds && strcmp(dir, migration.dir) == 0 ? 0 : -ESTALE;
	migrate_drop_images();
	if (being_removed(dir))
		return -EBUSY;
	snprintf(migration.dir, sizeof(migration.dir), "%s", dir);
	limits_update();
	err = ckpt_image_dir_create(dir);
	written_exclude_images(dir);
	return err;
}
