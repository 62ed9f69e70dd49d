// SPDX-License-Identifier: GPL-2.0
/*
 * Worker that runs in the application's PID and mount namespaces. It executes a job (ckpt/job.h), reports
 * progress to the supervisor, and waits for confirmation at each point where the job can still be rolled
 * back.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "ckpt/fastpath/fastpath.h"
#include "ckpt/files/handover.h"
#include "ckpt/job.h"
#include "ckpt/root/sandbox_mounts.h"
#include "ckpt/sockets/inet/inner.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/util/system/installed.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/migrate/migrate_int.h"

static int adopt_reply(struct ckpt_job *j, json_t *line)
{
	const struct worker_command command = DECODE(worker_command, line);

	j->rounds = command.rounds ?: j->rounds;
	j->shadow &= !command.without_shadow;
	if (command.sandbox)
		sandbox_select(command.sandbox);
	return 0;
}

/* Returns -ECANCELED if the supervisor has gone, so that the job changes nothing. */
static int await_any_reply(struct ckpt_job *j)
{
	json_auto_t *line = nullptr;

	return jsonline_recv(&worker_line, &line) <= 0 ? -ECANCELED : adopt_reply(j, line);
}

/* ---- Deciding whether the frozen processes may run ---- */

static char resume_token[PATH_MAX]; /* resume token: a file to unlink before resuming; "" if none */

/*
 * Blocks forever, because the processes must not run without confirmation. The supervisor's exit kills the
 * whole PID namespace.
 */
[[noreturn]] static void block_forever(void)
{
	for (;;)
		pause();
}

static void release_locks(const struct ckpt_job *j)
{
	char error[CKPT_ERROR_MAX] = "";

	lock_handover_release_locks(migrate_exclusive_dirs(), j->criu_socket, error);
	REPORT(.unlocked = error);
}

static int await_decision(const struct ckpt_job *j)
{
	for (;;) {
		json_auto_t *line = nullptr;
		struct worker_command command;

		if (jsonline_recv(&worker_line, &line) <= 0)
			block_forever();
		command = DECODE(worker_command, line);
		snprintf(resume_token, sizeof(resume_token), "%s", command.token ?: "");
		if (strcmp(command.what, "unlock"))
			return strcmp(command.what, "go") ? -ECANCELED : 0;
		release_locks(j);
	}
}

static void take_resume_token(void)
{
	_free_ char *token = sandbox_path_on_node(resume_token);

	if (*token && unlink(token) < 0) /* the token is gone, so the application runs elsewhere */
		block_forever();
}

/* ---- Dump and restore ---- */

static int dump_reached(struct ckpt_job *j, enum ckpt_point at)
{
	if (at == CKPT_READY)
		return REPORT(.ready = true) < 0 ? -ECANCELED : await_any_reply(j);
	if (at == CKPT_FROZEN)
		return REPORT(.frozen = true) < 0 ? -ECANCELED : 0;
	if (REPORT(.held = true, .frozen_at_ms = j->frozen_at_ms, .memory_before = j->memory_before,
		   .memory_frozen = j->memory_frozen, .memory_compared = j->memory_compared) < 0)
		block_forever();
	return await_decision(j);
}

static void precopy_sockets(const struct ckpt_job *j)
{
	_close_ int stream = jsonline_take_fd(&worker_line);
	_close_ int fence = jsonline_take_fd(&worker_line);

	fastpath_restore_precopy(stream, fence, j->tcp, worker_line.fd);
}

static int restore_ready(struct ckpt_job *j)
{
	if (REPORT(.ready = true) < 0)
		return -ECANCELED;
	for (;;) {
		json_auto_t *line = nullptr;

		fastpath_restore_connect_during_dump(j->dir, j->tcp, worker_line.fd);
		if (jsonline_recv(&worker_line, &line) <= 0)
			return -ECANCELED;
		if (strcmp(DECODE(worker_command, line).what, "sockets"))
			return adopt_reply(j, line);
		precopy_sockets(j);
	}
}

/* Reports before CRIU cleans up. */
static void report_never_ran(const struct ckpt_job *j)
{
	REPORT(.error = {j->error, .kind = j->kind}, .never_ran = true);
}

static int restore_held(struct ckpt_job *j)
{
	json_auto_t *held =
		ENCODE(worker_report, .held = true, .precopied = fastpath_restore_count_precopied());

	if (jsonline_send(&worker_line, held, &j->criu_socket, 1) < 0)
		block_forever();
	if (ckpt_restore_wait_for_fd_or_exit(j, worker_line.fd) == 0)
		return await_decision(j);
	report_never_ran(j);
	return -ECHILD;
}

static int restore_reached(struct ckpt_job *j, enum ckpt_point at)
{
	switch (at) {
	case CKPT_PREPARED:
		return REPORT(.prepared = true);
	case CKPT_READY:
		return restore_ready(j);
	case CKPT_UNPACKED:
		return REPORT(.unpacked = true) < 0 ? -ECANCELED : await_any_reply(j);
	case CKPT_HELD:
		return restore_held(j);
	case CKPT_COULD_RUN:
		take_resume_token();
		return 0;
	case CKPT_FAILED:
		report_never_ran(j);
		block_forever();
	case CKPT_RESUMES:
		if (REPORT(.resuming = true) < 0 || await_any_reply(j)) /* see orphan.c */
			block_forever();
		made_files_forget(j->dir);
		return 0;
	default:
		REPORT(.running = true);
		return 0;
	}
}

static void report_result(const struct ckpt_job *j, int err)
{
	const enum error_kind kind = j->needs_all ? KIND_NEEDS_INIT : err == -EAGAIN ? KIND_INTERRUPTED : j->kind ?: error_kind_of_errno(err) ?: KIND_FAILED;

	if (err && j->error[0]) /* after "running", the supervisor no longer listens */
		REPORT(.error = {j->error, .kind = kind}, .never_ran = err == -ENOTRECOVERABLE);
	else
		REPORT(.done = true);
}

/* A checkpoint can be in any directory, so the worker and CRIU reach it through an fd. The worker never frees either. */
static const char *path_past_sandbox(const char *dir)
{
	int fd;

	if (!dir || !field_true(run.opts.settings, SETTING_SANDBOX) || (fd = sandbox_open_host_dir(dir)) < 0)
		return dir;
	return must_format("/proc/%d/fd/%d/.", getpid(), fd);
}

/* The large images of a checkpoint are symlinks into its directory, which the sandbox is about to hide or replace. */
static void relink_past_sandbox(int dir, json_t *opened)
{
	dir_each(e, fdopendir(dir)) {
		char to[PATH_MAX] = "", *name, link[PATH_MAX + 64];

		if (readlinkat(e.dir, e.name, to, sizeof(to) - 1) < 0)
			relink_past_sandbox(openat(e.dir, e.name,
						   O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
					    opened);
		if (*to != '/' || !strncmp(to, "/proc/", strlen("/proc/")))
			continue;
		*(name = strrchr(to, '/')) = '\0';
		if (!json_object_get(opened, to))
			json_object_set_new_nocheck(opened, to, json_string_nocheck(path_past_sandbox(to)));
		snprintf(link, sizeof(link), "%s/%s", field_text(opened, to), name + 1);
		if (unlinkat(e.dir, e.name, 0) == 0 && symlinkat(link, e.dir, e.name) < 0)
			return; /* CRIU reports the missing image */
	}
}

/* The worker never frees the order, from which the job borrows. */
static struct ckpt_job begin_job(struct job_order *order, const char *blob, int to)
{
	const struct migration_plan *plan = &order->plan;

	*order = DECODE(job_order, json_loads(blob, 0, nullptr));
	jsonline_init(&worker_line, to);
	open_sockets_forget();
	sandbox_select(field_string(order->json, "sandbox")); /* see worker_inside() */
	return (struct ckpt_job){
		.criu = plan->criu && *plan->criu ? plan->criu : "criu",
		.preload = installed_helper("ssi-adopt.so"),
		.streams = plan->streams ? run.opts.name : nullptr,
		.dir = path_past_sandbox(plan->dir),
		.parent = order->parent,
		.data = run.opts.data,
		.copy_data = order->copy_data,
		.data_stream = plan->data_stream,
		.temporary = plan->temporary,
		.rounds = plan->rounds,
		.init = run.ns.first,
		.root = plan->without_init ? MAIN_PID : run.ns.first,
		.tcp = order->tcp,
		.shadow = plan->shadow,
		.own_ipc = !run.opts.ipc_host,
		.fresh_ipc = order->fresh_ipc,
		.fastpath = order->hides_conns,
		.fast_relayed = plan->fast_relayed,
		.workers = plan->workers,
		.plain_fds = order->plain_fds,
		.memory = -1,
		.flags_reader = order->flags_reader,
		.aio_counter = order->aio_counter,
		.executed = order->hints.executed,
		.external = plan->external,
	};
}

int migrate_dump_inside(const char *blob, const int *fds, int n)
{
	struct job_order order;
	struct ckpt_job j = begin_job(&order, blob, fds[0]);

	j.lo_block = n > 1 ? fds[1] : -1;
	j.memory = n > 2 ? fds[2] : -1;
	j.reached = dump_reached;
	inner_spare_connections(j.shadow);
	setsid();
	worker_protect();
	report_result(&j, lock_handover_flush_data_to_file_server(migrate_exclusive_dirs(), j.error)
				  ?: ckpt_dump_app(&j));
	return 0;
}

int migrate_restore_inside(const char *blob, const int *fds, int n)
{
	struct job_order order;
	struct ckpt_job j = begin_job(&order, blob, fds[0]);
	struct fastpath_socket_counts expected = {};
	char path[PATH_MAX + 16];

	if (json_unpack(order.hints.sockets, "[ii]", &expected.ipv4, &expected.ipv6) == 0)
		fastpath_restore_precreate_sockets(expected);
	snprintf(path, sizeof(path), "%s/" MIGRATE_PROGRAM, j.dir);
	j.program = json_load_file(path, 0, nullptr);
	for (int i = 0; i < 3 && i + 1 < n; i++) {
		j.pipes[i].fd = fds[i + 1];
		j.pipes[i].inode = (uint64_t)json_integer_value(json_array_get(order.hints.pipes, (size_t)i));
	}
	j.memory = n > 4 ? fds[4] : -1;
	if (field_true(run.opts.settings, SETTING_SANDBOX) && order.from_checkpoint)
		relink_past_sandbox(open(j.dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), json_object());
	j.streams = run.opts.name; /* the images show whether there are proxied connections */
	j.per_node = field_string(run.opts.settings, PER_NODE_OPTION);
	j.repeats = j.shadow || order.from_checkpoint;
	j.reached = restore_reached;
	if (j.root == j.init)
		setsid();
	else
		setpgid(0, 0); /* the program inherits CRIU's session, which is that of ssi-init */
	worker_protect();
	report_result(&j, ckpt_restore_app(&j));
	return 0;
}

/* ---- Pre-copy iterations ---- */

/*
 * The supervisor aborts an iteration by sending a message to the worker. The message is not read while
 * CRIU's parasite code is in the processes. After that point, a child forked here waits for it and kills
 * the worker's process group.
 */
static int start_abort_watcher(struct ckpt_job *j, enum ckpt_point at)
{
	struct pollfd told = {.fd = worker_line.fd, .events = POLLIN};
	pid_t worker = getpid();

	if (!run.opts.n_data || fork() != 0)
		return 0;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	while (getppid() == worker && poll(&told, 1, -1) < 0 && errno == EINTR)
		;
	kill(0, SIGKILL);
	_exit(1);
}

int migrate_round_inside(const char *blob, const int *fds, int n)
{
	struct job_order order;
	struct ckpt_job j = begin_job(&order, blob, fds[0]);

	j.reached = start_abort_watcher;
	setsid();
	worker_protect();
	report_result(&j, ckpt_write_precopy_round(&j, path_past_sandbox(order.base), order.memory));
	return 0;
}

int migrate_take_inside(const char *blob, const int *fds, int n)
{
	struct job_order order;
	struct ckpt_job j = begin_job(&order, blob, fds[0]);

	setsid();
	report_result(&j, ckpt_apply_precopy_data_dir_changes(&j, order.upto));
	return 0;
}
