// SPDX-License-Identifier: GPL-2.0
/*
 * Pre-copy iterations on the source node. Memory is dumped while the application runs, and is then sent or
 * kept for a checkpoint. CRIU must always be allowed to finish first, because its parasite code briefly
 * runs inside the processes.
 */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/images.h"
#include "ckpt/lazy.h"
#include "ckpt/memory.h"
#include "ckpt/mend.h"
#include "userland/lib/cleanup.h"
#include "userland/lib/log.h"
#include "userland/run/carry_int.h"

#define HELD_MS 30000  /* how long CRIU may hold the application without progress */
#define END_MS	2000   /* the same limit during an abort */
#define NEXT_MS 660000 /* images are dropped after this idle time; exceeds all step timeouts */

static int target = -1; /* stream to the target node; -1 for a checkpoint */

/* Ends the iteration after CRIU has finished or failed to start. */
static void finish(void)
{
	carry_to(CARRY_NONE);
	carry_unstick(0, false);
	if (target >= 0)
		close(target);
	target = -1;
}

static void drop(void)
{
	carry_drop_images();
	carry_perf_close();
}

static void on_idle_timeout(struct timer *t)
{
	(void)t;
	if (!now.busy && now.dir[0] && run.state == RUN_RUNNING && !now.holder.busy)
		drop();
}

void carry_await_next(void)
{
	static struct timer timer = {.fn = on_idle_timeout};

	loop_timer(&timer, NEXT_MS);
}

static void fail_round(const char *remedy, const char *text)
{
	finish();
	drop();
	carry_answer_error(remedy, text);
	carry_answer_gave_up();
}

static bool on_round_sent(json_t *answer)
{
	char path[PATH_MAX];

	(void)answer;
	now.rounds++;
	ckpt_round_blank(now.dir, now.rounds);
	ckpt_round_path(path, sizeof(path), now.dir, now.rounds);
	ckpt_lazy_went(path);
	carry_await_next();
	return false;
}

static void on_round_written(void)
{
	char path[PATH_MAX];
	int stream = target;

	target = -1;
	finish();
	ckpt_round_path(path, sizeof(path), now.dir, now.rounds + 1);
	if (stream >= 0) {
		carry_send_dir(path, stream, on_round_sent);
		return;
	}
	now.rounds++;
	carry_await_next();
	carry_answer_ok(json_pack("{sI}", "bytes", (json_int_t)ckpt_dir_bytes(path)));
}

static void on_round_message(json_t *message)
{
	const char *error = json_string_value(json_object_get(message, "error"));

	worker_stop(&now.holder);
	if (now.phase == SOURCE_GIVEN_UP)
		fail_round("", "the operation was aborted");
	else if (error)
		fail_round(target < 0 ? "the application continues to run; free some space in the directory"
				      : "the application continues to run; free some memory: the images are "
					"stored in /run",
			   error);
	else
		on_round_written();
}

static void on_round_exit(void)
{
	if (now.phase != CARRY_NONE)
		fail_round("try again", now.phase == SOURCE_GIVEN_UP ? "the operation was aborted"
								     : "CRIU exited unexpectedly");
}

static int start_round(json_t *args)
{
	_free_ pid_t *pids = space_pids(&run.space);
	bool memory = json_is_true(json_object_get(args, "memory")), builds = false;
	char path[PATH_MAX], parent[16];
	json_int_t limit_ms;
	json_t *order;
	int err = carry_take_dir(args);

	ckpt_round_path(path, sizeof(path), now.dir, now.rounds + 1);
	if (err == 0 && mkdir(path, 0700) < 0)
		err = -errno;
	if (err < 0)
		return err;
	if (memory) {
		carry_untracked();
		builds = carry_parent_begin(pids);
		ckpt_polls_note(pids);
		log_debug("%s: %u huge pages split", run.opts.name, ckpt_split_huge(pids));
		carry_perf_open();
	}
	order = json_pack("{ss ss ss si sb}", "criu", carry_criu(args) ?: "criu", "dir", path, "base",
			  now.dir, "rounds", (int)now.rounds, "memory", memory);
	if (builds) {
		ckpt_round_parent(parent, sizeof(parent), now.rounds, true);
		json_object_set_new(order, "parent", json_string(parent));
	}
	now.holder.said = on_round_message;
	now.holder.ended = on_round_exit;
	carry_to(SOURCE_ROUND);
	limit_ms = json_integer_value(json_object_get(args, "limit_ms"));
	carry_unstick(limit_ms > 0 ? (unsigned int)limit_ms : HELD_MS, false);
	return worker_inside(&now.holder, &run.space, NULL, carry_round_inside, order, NULL, 0);
}

void carry_round(struct keeper_request rq, json_t *args, int fd)
{
	int err;

	if (!carry_begin(rq, run.state == RUN_RUNNING, "a running application")) {
		if (fd >= 0)
			close(fd);
		return;
	}
	if (fd < 0 && !json_is_true(json_object_get(args, "keep"))) {
		carry_answer_error(NULL, "the request has no stream fd");
		return;
	}
	carry_unready();
	target = fd;
	err = start_round(args);
	if (err < 0)
		fail_round("use a directory under /run", strerror(-err));
}

void carry_rounds_end(struct keeper_request rq)
{
	if (now.phase == SOURCE_ROUND) {
		carry_to(SOURCE_GIVEN_UP);
		now.gave_up = rq;
		carry_unstick(END_MS, true);
		worker_tell(&now.holder, "end");
		return;
	}
	if (now.mover.busy || (now.dir[0] && !now.holder.busy)) {
		worker_stop(&now.mover);
		fail_round("", "the operation was aborted");
	}
	keeper_ok(rq, NULL);
}

void carry_rounds_ended(void)
{
	finish();
	now.gave_up = (struct keeper_request){0};
}
