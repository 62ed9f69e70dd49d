// SPDX-License-Identifier: GPL-2.0
/* The rounds of the tracker, and its exchange with the dump worker. See tracker.h. */
#include "ckpt/tracker.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "ckpt/memory/source/mappers.h"
#include "ckpt/memory/source/segment.h"
#include "ckpt/memory/source/sender.h"
#include "ckpt/memory/source/sharing.h"
#include "ckpt/memory/source/tracker_int.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/fd_limit.h"

#define ATTEMPTS_MAX	 8
#define MISSED_MAX_BYTES (4ULL << 20)
#define PAUSE_MIN_MS	 2 /* between the rounds before the freeze */

struct reply {
	int err;
	struct memory_tracker_byte_totals totals;
	char error[CKPT_ERROR_MAX];
};

static struct memory_tracker_hooks hooks;
static bool is_shadow;
static int interrupter = -1; /* ends the current round when it becomes readable */

static uint64_t status_bytes(pid_t pid, const char *key)
{
	return (uint64_t)procfs_status(pid, key, 0, 0) << 10;
}

/* Returns the size of the application's memory. Segments that several processes map are estimated. */
static void resident_bytes(const pid_t *pids, uint64_t *anonymous, uint64_t *shared)
{
	for (*anonymous = *shared = 0; *pids; pids++) {
		const uint64_t own = status_bytes(*pids, "RssShmem");

		*anonymous += memory_anonymous_bytes(*pids);
		*shared = own > *shared ? own : *shared;
	}
}

static pid_t *pids_without_workers(void)
{
	pid_t *pids = must(hooks.pids());

	workers_filter_out_of_pid_list(pids);
	return pids;
}

/* ---- rounds ---- */

static bool interrupted(int wait_ms)
{
	return poll(&(struct pollfd){.fd = interrupter, .events = POLLIN}, 1, wait_ms) > 0;
}

void memory_tracker_serve_shadow(bool target_overcommits)
{
	is_shadow = true;
	memory_sender_set_one_way(target_overcommits ? MEMORY_OVERCOMMITS : 0);
}

void memory_tracker_idle(int until_readable)
{
	while (tracked_mm_any_exist() &&
	       poll(&(struct pollfd){.fd = until_readable, .events = POLLIN}, 1, MEMORY_IDLE_MS) <= 0)
		shared_memory_release_exited();
}

bool memory_tracker_recover(void)
{
	return memory_sender_recover();
}

static bool must_skip(enum tracker_stage stage)
{
	_free_ pid_t *pids = is_shadow && stage != STAGE_FOLLOWS ? pids_without_workers() : nullptr;

	return pids && private_memory_refuse_snapshot(pids, stage);
}

void memory_tracker_start(int stream, pid_t ipc_init, unsigned int flags_reader,
			  const struct memory_tracker_hooks *caller)
{
	static struct memory_sender_hooks for_sender = {.interrupted = interrupted,
							.waits = shared_memory_release_exited};

	hooks = *caller;
	hooks.interrupted = interrupted;
	for_sender.progress = hooks.progress;
	raise_fd_limit(); /* each process takes several fds */
	shm_segment_init_dev_shm_and_device_ids(ipc_init);
	memory_sender_begin_stream(stream, &for_sender);
	memory_sender_send_control_frame(
		MEMORY_SYNC); /* the target may be slow to start, and a stream that nobody reads times out */
	private_memory_init_mapping_flags_reader(flags_reader);
}

static uint64_t collect(enum tracker_stage stage)
{
	_free_ pid_t *pids = stage == STAGE_ATTACHES ? pids_without_workers() : nullptr;
	const uint64_t bytes = private_memory_collect_dirty_pages(pids, stage);

	return bytes + (interrupted(0) ? 0 : shared_memory_collect_dirty_pages(&hooks, stage));
}

/* A page is read only after every write that began before its protection has ended. Returns as private_memory_send_dirty_pages(). */
static uint64_t running_round(enum tracker_stage stage)
{
	_free_ pid_t *pids = must(hooks.pids());
	uint64_t marked, missed;
	bool settled;

	workers_precopy_private_pages(pids, stage == STAGE_ATTACHES, interrupted);
	free(take_ptr(pids));
	if (interrupted(0) || must_skip(stage))
		return 0;
	marked = collect(stage);
	memory_sender_begin_round(marked + shared_memory_bytes_to_compare());
	pids = must(hooks.pids());
	settled = !interrupted(0) && wait_for_running_syscalls_to_finish(pids, interrupted) &&
		  wait_for_aio_requests(pids, stage == STAGE_ATTACHES ? AIO_PAUSE : AIO_LOOK);
	missed = private_memory_send_dirty_pages(stage, !settled);
	shared_memory_send_dirty_pages(!settled);
	if (!interrupted(0))
		memory_sender_send_control_frame(MEMORY_SYNC);
	return missed;
}

static int result(char error[CKPT_ERROR_MAX])
{
	const char *text;
	const int err = memory_sender_get_error(&text);

	if (err)
		snprintf(error, CKPT_ERROR_MAX, "%s", text);
	return err;
}

int memory_tracker_run_precopy_round(struct memory_tracker_round_stats *round, char error[CKPT_ERROR_MAX])
{
	_free_ pid_t *pids = nullptr;
	uint64_t anonymous, shared, sampled;

	/*
	 * A round that has missed a moving mapping would look as if pre-copy had converged. After a move before the
	 * scan, no read fails, but the next scan finds far more than the round has read.
	 */
	for (int i = 0; i < ATTEMPTS_MAX; i++) {
		const uint64_t missed = running_round(STAGE_ATTACHES);

		if (memory_sender_get_error(nullptr))
			return result(error);
		round->left = collect(STAGE_FOLLOWS);
		if (missed + bytes_in_excess_of(round->left, 2 * memory_sender_bytes_read_in_round()) <=
		    MISSED_MAX_BYTES)
			break;
	}
	round->lanes = memory_sender_count_lanes();
	round->bytes = memory_sender_take_sent_byte_count();
	workers_resend_sample();
	sampled = memory_sender_take_sent_byte_count();
	round->bytes += sampled;
	round->left += sampled * (WORKERS_SAMPLE_SHARE - 1);
	pids = pids_without_workers();
	resident_bytes(pids, &anonymous, &shared);
	round->untracked = bytes_in_excess_of(anonymous, private_memory_tracked_bytes()) +
			   shared_memory_bytes_left_to_criu(*pids, shared);
	round->untracked +=
		(shared_memory_bytes_to_compare() + workers_private_page_bytes()) / COMPARE_SPEEDUP;
	round->comparison_due = shared_memory_bytes_to_compare_once() > workers_private_page_bytes();
	return result(error);
}

/* Returns the pause after which such rounds take at most half of a CPU for each lane. */
static int following_round(void)
{
	int64_t ms = -clock_read_ns(CLOCK_PROCESS_CPUTIME_ID);

	running_round(STAGE_FOLLOWS);
	ms = (ms + clock_read_ns(CLOCK_PROCESS_CPUTIME_ID)) / 1000000 / (memory_sender_count_lanes() ?: 1);
	return ms < PAUSE_MIN_MS ? PAUSE_MIN_MS : (int)ms;
}

/* A round cannot end at once, so one that follows a complete catch-up too soon would only delay the freeze. */
static int first_pause_ms;

void memory_tracker_catch_up(int until_readable)
{
	interrupter = until_readable;
	first_pause_ms = following_round();
	if (interrupted(0))
		first_pause_ms = 0;
	interrupter = -1;
}

/* A shadow gets only one round, because its outbox has to store them. */
static void follow(int worker)
{
	interrupter = worker;
	memory_sender_send_control_frame(MEMORY_URGENT);
	if (is_shadow)
		running_round(STAGE_FOLLOWS);
	else
		for (int ms = first_pause_ms; !memory_sender_get_error(nullptr) && !interrupted(ms);)
			ms = following_round();
	interrupter = -1;
}

/* ---- the freeze ---- */

/* The columns of status run from the host's PID namespace to the innermost one. */
static int32_t inner_id(pid_t pid, const char *key)
{
	return (int32_t)procfs_status(pid, key, PROCFS_LAST_COLUMN, 0);
}

/* The parent of a nested PID 1 has an ID of another namespace. */
static void add_process(struct memory_placement_plan *plan, pid_t pid)
{
	const pid_t parent = procfs_stat(pid).parent;
	struct memory_placement_plan_entry e = {.kind = PLAN_PROCESS, .pid = inner_id(pid, "NSpid")};

	e.process.session = inner_id(pid, "NSsid");
	if (e.pid != 1)
		e.process.parent = inner_id(parent, "NSpid");
	memory_plan_add_entry(plan, &e);
	private_memory_add_to_plan(plan, pid);
}

static void write_plan(const char *images)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ pid_t *pids = pids_without_workers();
	struct memory_placement_plan plan = {0};
	int err;

	private_memory_forget_stale_processes(pids);
	private_memory_untrack_if_large_child_forked(pids);
	for (const pid_t *p = pids; *p; p++)
		add_process(&plan, *p);
	memory_plan_resolve_pids_to_indexes(&plan);
	workers_add_page_store_to_memory_plan(&plan);
	shared_memory_add_to_plan(&plan);
	shared_memory_omit_from_dev_shm_archive(dir);
	err = dir < 0 ? -ENOENT : memory_plan_save(&plan, dir);
	if (err)
		memory_sender_set_error(err, "cannot write %s/" MEMORY_PLAN_FILE ": %s", images,
					strerror(-err));
	memory_plan_free(&plan);
}

static void last_round(const char *images)
{
	memory_sender_begin_round(collect(STAGE_FROZEN));
	private_memory_send_dirty_pages(STAGE_FROZEN, false);
	shared_memory_send_dirty_pages(false);
	workers_write_image(images);
	memory_sender_send_control_frame(MEMORY_URGENT); /* flushes the stream */
}

/* The kernel writes to a thread's rseq area whenever CRIU lets the thread run. */
static void after_dump(const char *images, bool verify)
{
	_free_ pid_t *others = pids_without_workers();

	workers_recheck_eligibility_after_dump(images, others);
	private_memory_collect_dirty_pages(nullptr, STAGE_DUMPED);
	private_memory_send_dirty_pages(STAGE_DUMPED, false);
	if (is_shadow)
		memory_sender_open_end_file(images);
	shared_memory_link_files_on_target();
	if (verify && !memory_sender_get_error(nullptr)) {
		private_memory_verify_pages_on_target();
		shared_memory_verify_pages_on_target();
	}
	memory_sender_send_control_frame(MEMORY_END);
}

static bool hear(int worker, enum tracker_news expected)
{
	char news = 0;

	if (!memory_sender_get_error(nullptr) && (recv(worker, &news, 1, 0) != 1 || news != (char)expected))
		memory_sender_set_error(-ECANCELED, "the dump was aborted");
	return !memory_sender_get_error(nullptr);
}

/* Listing takes 0.1 ms for each process, and the list no longer changes. */
static pid_t *frozen_pids;

static pid_t *copy_frozen_pids(void)
{
	size_t n = 0;

	while (frozen_pids[n++])
		;
	return memcpy(must(malloc(n * sizeof(*frozen_pids))), frozen_pids, n * sizeof(*frozen_pids));
}

/* Returns true when all processes are stopped. */
static bool serve_offers(int worker, const char *images)
{
	struct worker_candidate_message offer;
	char kind;

	while (!memory_sender_get_error(nullptr) && recv(worker, &kind, 1, MSG_PEEK) == 1 &&
	       (kind == OFFER_CHILD || kind == OFFER_END)) {
		if (recv(worker, &offer, sizeof(offer), 0) == sizeof(offer))
			workers_add_candidate_child(&offer);
		else
			workers_tell_criu_pids_to_skip(worker, images);
	}
	workers_stop_accepting_candidates();
	if (!hear(worker, TRACKER_FROZEN))
		return false;
	frozen_pids = must(hooks.pids());
	hooks.pids = copy_frozen_pids;
	return true;
}

static void answer(int worker, struct reply *reply)
{
	reply->err = result(reply->error);
	send(worker, reply, sizeof(*reply), MSG_NOSIGNAL);
}

static void end_dump(bool has_plan)
{
	const bool has_failed = has_plan && memory_sender_get_error(nullptr);

	free(take_ptr(frozen_pids));
	workers_end_dump();
	private_memory_end_dump(has_failed);
	if (has_failed)
		write_tracking_set_writes_missed();
}

int memory_tracker_run_rounds_and_serve_dump(int worker, const char *images, bool verify,
					     char error[CKPT_ERROR_MAX])
{
	const struct memory_tracker_hooks running = hooks;
	struct reply reply = {0};
	bool has_plan;

	follow(worker);
	reply.totals.before = memory_sender_take_sent_byte_count();
	has_plan = serve_offers(worker, images) && !must_skip(STAGE_FROZEN);
	if (has_plan)
		write_plan(images);
	answer(worker, &reply);
	if (!memory_sender_get_error(nullptr))
		last_round(images);
	reply.totals.compared = memory_sender_bytes_read_in_round() + workers_unchanged_page_bytes();
	if (hear(worker, TRACKER_DUMPED))
		after_dump(images, verify);
	reply.totals.frozen = memory_sender_take_sent_byte_count();
	answer(worker, &reply);
	hooks = running;
	if (is_shadow)
		end_dump(has_plan);
	return result(error);
}

/* ---- the dump worker ---- */

void memory_tracker_pass_flags_reader_to_criu(unsigned int flags_reader)
{
	char id[16];

	if (!flags_reader)
		return;
	snprintf(id, sizeof(id), "%u", flags_reader);
	setenv(MEMORY_FLAGS_ENV, id, 1);
}

void memory_tracker_notify_dump_phase(int tracker, enum tracker_news news)
{
	if (tracker >= 0)
		send(tracker, &(char){(char)news}, 1, MSG_NOSIGNAL);
}

int memory_tracker_await_reply(int tracker, struct memory_tracker_byte_totals *totals,
			       char error[CKPT_ERROR_MAX])
{
	struct reply reply;
	ssize_t n;

	if (tracker < 0)
		return 0;
	/* A tracker that exits with unread news causes one ECONNRESET, ahead of its reply. */
	do
		n = recv(tracker, &reply, sizeof(reply), 0);
	while (n < 0 && (errno == EINTR || errno == ECONNRESET));
	if (n != sizeof(reply))
		reply = (struct reply){.err = -EPIPE, .error = "the memory tracker was killed"};
	if (reply.err)
		snprintf(error, CKPT_ERROR_MAX, "%s", reply.error);
	*totals = reply.totals;
	return reply.err;
}
