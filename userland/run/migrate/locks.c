// SPDX-License-Identifier: GPL-2.0
/* Source side: the supervisor's steps in handing over the locks of --exclusive. See ckpt/files/handover.h. */
#include <signal.h>

#include "ckpt/files/handover.h"
#include "ckpt/files/lock_image.h"
#include "userland/run/app/loss.h"
#include "userland/run/migrate/migrate_int.h"

#define LOST_REMEDY \
	"stop the other program that uses the directory, check the data, and start the application again"

static void (*after_release)(void);

json_t *migrate_exclusive_dirs(void)
{
	return json_object_get(run.opts.settings, "exclusive");
}

int migrate_locks_select(const pid_t *pids, char error[CKPT_ERROR_MAX])
{
	const int err = lock_image_correct(pids, migration.dir, error);

	if (err || !migrate_exclusive_dirs() || migration.plan.checkpoint)
		return err;
	return lock_handover_select_and_save_locks(migrate_exclusive_dirs(), pids, migration.dir, error);
}

void migrate_locks_release(void (*then)(void))
{
	if (!migrate_exclusive_dirs()) {
		then();
	} else if (worker_tell(&migration.holder, "unlock") < 0) {
		migrate_answer_busy("CRIU exited unexpectedly");
	} else {
		migration.locks = LOCKS_RELEASING;
		after_release = then;
	}
}

void migrate_locks_released(const char *error)
{
	if (migration.locks != LOCKS_RELEASING || migration.phase != SOURCE_SENDS)
		return;
	migration.locks = LOCKS_RELEASED;
	if (*error)
		migrate_answer_error("check the directory and its file server, then try again", error);
	else
		after_release();
}

bool migrate_locks_take_back(void)
{
	const struct supervisor_request thaw = migration.rq;
	const enum migrate_locks was = migration.locks;
	char error[CKPT_ERROR_MAX];

	migration.locks = LOCKS_HELD;
	if (was == LOCKS_HELD || lock_handover_reacquire_locks(error) == 0)
		return true;
	run_say("%s is killed, because %s", run.opts.name, error);
	run_loss(KIND_LOCK, error, 0, LOST_REMEDY);
	run_set_state(RUN_RUNNING); /* a frozen application would be expected to run on the target */
	app_ended(SIGKILL);
	supervisor_ok(thaw, nullptr);
	return false;
}
