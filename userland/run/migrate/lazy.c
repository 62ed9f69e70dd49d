// SPDX-License-Identifier: GPL-2.0
/*
 * Lazy restore on the target node: a large memory is restored while the application is already running
 * (ckpt/memory/lazy.h). The next migration or checkpoint waits until all pages are present, because it would
 * have to read the missing ones.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/images/images.h"
#include "ckpt/memory/lazy.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/migrate/migrate_int.h"

#define WAITING_MAX   8
#define CHECK_WAIT_MS 50000 /* slightly below netd's request timeout */

struct deferred_check {
	struct supervisor_request rq;
	json_t *args;
};

static struct {
	struct worker server;
	bool left_us;	    /* the page server now owns the images */
	char dir[PATH_MAX]; /* image directory of the page server */
	struct deferred_check waiting[WAITING_MAX];
	int n;
} lazy;

/* Runs the deferred `check` requests, or fails them if the restore is still in progress. */
static void answer_deferred(void)
{
	struct deferred_check waiting[WAITING_MAX];
	int n = lazy.n;

	memcpy(waiting, lazy.waiting, sizeof(waiting));
	lazy.n = 0;
	for (int i = 0; i < n; i++) {
		if (lazy.server.busy)
			supervisor_error(waiting[i].rq, "try again in a moment", MIGRATE_LAZY_LEFT);
		else
			migrate_check(waiting[i].rq, waiting[i].args, -1);
		json_decref(waiting[i].args);
	}
}

static void on_wait_timeout(struct timer *t)
{
	answer_deferred();
}

bool migrate_lazy_active(void)
{
	return lazy.server.busy;
}

bool migrate_lazy_waits(struct supervisor_request rq, json_t *args)
{
	static struct timer timer = {.fn = on_wait_timeout};

	if (!lazy.server.busy || run.state != RUN_RUNNING || lazy.n == WAITING_MAX)
		return false;
	lazy.waiting[lazy.n++] = (struct deferred_check){rq, json_incref(args)};
	if (lazy.n == 1)
		loop_timer(&timer, CHECK_WAIT_MS);
	return true;
}

void migrate_lazy_stop(void)
{
	worker_stop(&lazy.server);
	if (lazy.left_us)
		ckpt_dir_remove(lazy.dir);
	lazy.left_us = false;
	answer_deferred();
}

static void on_server_lost(void)
{
	if (run.state == RUN_RUNNING || run.state == RUN_PAUSED || run.state == RUN_RESTORED) {
		log_err("%s: the lazy-page server was killed before all memory was restored, so the "
			"application was killed too",
			run.opts.name);
		migrate_answer_error("start the application again",
				     "the lazy-page server was killed before all memory was restored");
		app_ended(SIGKILL);
		return;
	}
	migrate_restore_undone();
	migrate_answer_error("try again", "the lazy-page server was killed before all memory was restored");
}

static void on_server_message(json_t *message)
{
	if (json_object_get(message, "error"))
		on_server_lost();
	else
		migrate_lazy_stop();
}

static void report_served(void *to, int err)
{
	migrate_report(to, err, 0, strerror(-err));
}

/*
 * Two processes hold the server's end of the socket, so EOF without a message means that both have died.
 * The process that copies pages reports the result. This process reports if that one is killed.
 */
static int serve(struct jsonline *to, json_t *order, int listener)
{
	const char *dir = field_string(order, "dir");
	int err;

	worker_protect();
	err = ckpt_lazy_serve(listener, to->fd, dir, report_served, to);
	if (err < 0)
		report_served(to, err);
	while (err < 0)
		pause();
	return 0;
}

void migrate_lazy_start(uint64_t memory)
{
	int fd = -1;

	worker_stop(&lazy.server); /* left over from an incomplete transfer */
	if (memory >= CKPT_LAZY_MIN_BYTES && ckpt_lazy_works())
		fd = ckpt_lazy_listen(migration.dir);
	if (fd < 0) /* restore all memory up front */
		return;
	lazy.server.on_message = on_server_message;
	lazy.server.ended = on_server_lost;
	worker_fork(&lazy.server, serve, json_pack("{ss}", "dir", migration.dir), fd);
}

void migrate_lazy_runs(void)
{
	if (!lazy.server.busy)
		return;
	snprintf(lazy.dir, sizeof(lazy.dir), "%s", migration.dir);
	lazy.left_us = true;
	migration.dir[0] = '\0';
}
