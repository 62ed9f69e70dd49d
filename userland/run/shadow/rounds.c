// SPDX-License-Identifier: GPL-2.0
/*
 * A round is a migration that ends after the dump. The supervisor makes the requests to itself that netd makes in a
 * migration. Their replies are only noted, and rounds_advance() takes the next step outside of any handler.
 */
#include "userland/run/shadow/rounds.h"

#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/shadow/inbox.h"
#include "userland/run/shadow/loan.h"
#include "userland/run/shadow/needs.h"
#include "userland/run/shadow/observe.h"
#include "userland/run/shadow/outbox.h"

#define PASSES_MAX     2	 /* the tracker adds a third while CRIU starts */
#define SMALL_BYTES    (1 << 20) /* such a rest is not worth another pass */
#define BYTES_PER_MS   150000	 /* a slower pass was limited by the network */
#define IDLE_TICKS     1	 /* of CPU time, which waiting workers may use in TICK_MS */
#define FUTILE_BYTES   (16 << 20)
#define DIRECT_ROUNDS  7 /* a pass also finds new mappings, and whether the program has calmed down */
#define FREEZE_PERCENT 2
#define GAP_MS	       30 /* between two rounds, for requests and health checks */
#define TICK_MS	       250
#define RETRY_MS       5000 /* after a failed round, unless the next one is due earlier */
#define YIELD_MS       2000 /* after a request of a migration, because another may follow */
#define HOLD_MS	       3000 /* after this time in a dump, requests are answered again, or netd would time out */
#define STUCK_MS       5000

enum step {
	STEP_IDLE,
	STEP_COPIES,
	STEP_AWAITS_WORKERS, /* a health check must not become a part of the dump */
	STEP_DUMPS,
	STEP_AWAITS_DATA,
	STEP_THAWS,
	STEP_AWAITS_APPROVAL, /* netd checks that the round can resume on the shadow's node */
	STEP_AWAITS_CONFIRMATION,
};

/* These bits are the IDs of the requests. */
enum awaited { AWAITS_MEMORY = 1, AWAITS_DATA = 2, AWAITS_DUMP = 4, AWAITS_THAW = 8 };

static struct shadow {
	struct shadow_request order; /* holds a reference; the ID is 0 without a shadow */
	struct shadow_status status;
	char problem[CKPT_ERROR_MAX];
	int stream; /* for the next epoch, or -1 */
	bool is_connected, is_due, needs_init;
	json_t *files;		    /* the program files when netd checked the shadow's node */
	unsigned int direct_rounds; /* the next rounds that leave all changes of the memory to the freeze */
	int64_t least_ms;	    /* the shortest interval that the freezes allow */
} shadow = {.stream = -1};

static struct recv_request epoch; /* holds a reference; `json` is NULL between epochs */

static struct attempt {
	enum step step;
	unsigned int awaited, passes;
	int64_t began_ms, pass_ms;
	uint64_t first_bytes, memory_left; /* of the memory, in the first pass and after the last */
	bool absorbs;
	uint64_t sent, left; /* in the last pass */
	uint64_t image_bytes;
	char error[CKPT_ERROR_MAX];
	bool ends_epoch;
	uint64_t work;
	int dump_ms, stuck_ms;
} attempt;

static int64_t yields_until_ms;
static uint64_t dumps; /* numbers the rounds for their checks */

static void on_due(struct timer *t);
static void on_tick(struct timer *t);
static void on_delay(struct timer *t)
{
}

static struct timer due = {.fn = on_due}, tick = {.fn = on_tick}, delay = {.fn = on_delay};

/* ---- Status ---- */

static int64_t wanted_ms(void)
{
	return field_int(run.opts.settings, "shadow");
}

static int interval_ms(void)
{
	return (int)MAX(wanted_ms(), shadow.least_ms);
}

json_t *rounds_status(void)
{
	struct shadow_status status = shadow.status;
	json_t *kept = inbox_status();

	if (kept || !wanted_ms())
		return kept;
	status.id = shadow.order.id;
	status.unchecked = attempt.step == STEP_AWAITS_APPROVAL ? dumps : 0;
	status.notes = json_incref(needs_notes());
	status.problem = *shadow.problem ? shadow.problem : nullptr;
	status.wanted_ms = (uint64_t)wanted_ms();
	status.max_age_ms = (uint64_t)MAX(field_int(run.opts.settings, "shadow-max-age"), 0);
	status.interval_ms = (uint64_t)interval_ms();
	return ENCODE_NEW(shadow_status, status);
}

void rounds_report(void)
{
	static json_t *reported;
	json_auto_t *before = reported;

	reported = rounds_status();
	if (reported != before && !json_equal(reported, before))
		supervisor_event(message_encode_call(&shadow_event_call, &DECODE(shadow_status, reported)));
}

static void set_problem(const char *why)
{
	snprintf(shadow.problem, sizeof(shadow.problem), "%s", why);
	rounds_report();
}

/* ---- Requests to this supervisor ---- */

bool rounds_are_dumping(void)
{
	return attempt.step >= STEP_DUMPS && attempt.step <= STEP_THAWS;
}

static void fail(const char *why)
{
	if (why && !*attempt.error)
		snprintf(attempt.error, sizeof(attempt.error), "%s", why);
}

static void fail_epoch(const char *why)
{
	fail(why);
	attempt.ends_epoch = true;
}

static struct supervisor_request ask(enum awaited what)
{
	attempt.awaited |= what;
	return (struct supervisor_request){SUPERVISOR_SELF, what};
}

void rounds_take_reply(json_t *line)
{
	const unsigned int what = (unsigned int)field_int(line, "id") & attempt.awaited;
	const struct data_round_reply pass = DECODE(data_round_reply, json_object_get(line, "ok"));
	const struct error_reply error = DECODE(error_reply, line);

	attempt.awaited &= ~what;
	attempt.sent += pass.bytes; /* memory_round_reply has the same two fields */
	attempt.left += pass.left;
	if (what == AWAITS_MEMORY) {
		attempt.first_bytes = attempt.first_bytes ?: pass.bytes;
		attempt.memory_left = pass.left;
	}
	if (what == AWAITS_DUMP)
		attempt.image_bytes = pass.bytes; /* dump_reply has that field too */
	if (!what || !error.text)
		return;
	fail(error.text);
	shadow.needs_init |= error.kind == KIND_NEEDS_INIT;
	attempt.ends_epoch |= error.kind == KIND_NEEDS_INIT || what == AWAITS_DATA;
}

/* ---- Epochs ---- */

/* The images are charged to the application, so its limits stay raised until they are gone. */
static void restore_limits(void)
{
	if (attempt.step != STEP_AWAITS_CONFIRMATION || !*migration.dir)
		return;
	if (outbox_has_images())
		loop_timer(&delay, GAP_MS);
	else
		migrate_drop_images();
}

static void become_idle(int wait_ms)
{
	if (attempt.step == STEP_AWAITS_APPROVAL || attempt.step == STEP_AWAITS_CONFIRMATION)
		migrate_drop_images();
	freeze_sessions_end();
	attempt = (struct attempt){.began_ms = attempt.began_ms};
	supervisor_hold_requests(false);
	loop_timer(&delay, wait_ms);
}

static void on_confirmed(uint64_t bytes)
{
	if (loan_is_granted()) {
		loan_on_confirmed(bytes);
		return;
	}
	shadow.status.usable = true;
	shadow.status.rounds++;
	shadow.status.bytes = bytes;
	shadow.status.frozen_boot_ms = (uint64_t)migration.frozen_ns / 1000000;
	shadow.status.memory = observe_memory();
	needs_confirm();
	become_idle(GAP_MS);
	set_problem("");
	loan_on_confirmed(bytes);
}

static void on_broken(const char *why)
{
	if (loan_on_broken(why))
		fail_epoch(why);
	shadow.is_connected = false;
	shadow.status.needs_stream = true;
	set_problem(why);
}

static void begin_epoch(void)
{
	static const struct outbox_hooks hooks = {on_confirmed, on_broken, fail_epoch};
	struct migration_plan plan = shadow.order.plan;
	_close_ int memory = -1, data = -1;
	int err;

	plan.without_init &= !shadow.needs_init;
	epoch = DECODE(recv_request, observe_epoch(&plan));
	err = outbox_start(&epoch, &hooks, &memory, &data);
	if (err) {
		fail_epoch(strerror(-err));
		return;
	}
	outbox_connect(take_fd(shadow.stream));
	if (plan.memory_stream)
		op_memory_track(ask(AWAITS_MEMORY), &DECODE(plan_request, epoch.json), take_fd(memory));
	if (plan.data_stream)
		op_data_send(ask(AWAITS_DATA), &DECODE(plan_request, epoch.json), take_fd(data));
}

static void end_epoch(void)
{
	loan_end(*attempt.error ? attempt.error : "the rounds of the shadow have ended");
	if (!epoch.json)
		return;
	migrate_memory_stop();
	migrate_data_stop();
	outbox_stop();
	json_decref(epoch.json);
	epoch = (struct recv_request){0};
	shadow.direct_rounds = 0;
	shadow.is_connected = false;
	shadow.status.needs_stream = shadow.is_due = true;
	become_idle(GAP_MS);
}

void rounds_stop(void)
{
	end_epoch();
	close_fd(&shadow.stream);
	json_decref(shadow.order.json);
	json_decref(shadow.files);
	needs_forget();
	shadow = (struct shadow){.stream = -1};
	loop_timer(&due, -1);
}

/* ---- The steps of a round ---- */

static void skip_round(void)
{
	shadow.status.skipped++;
	shadow.is_due = true;
	strcpy(shadow.problem, attempt.error);
	if (attempt.ends_epoch)
		end_epoch();
	outbox_abort();
	loan_on_obstacle(shadow.problem);
	become_idle(loan_is_wanted() ? TICK_MS : (int)MAX(shadow.least_ms, MIN(interval_ms(), RETRY_MS)));
	rounds_report();
}

static void copy_changes(void)
{
	attempt.step = STEP_COPIES;
	attempt.passes++;
	attempt.pass_ms = loop_now_ms();
	attempt.sent = attempt.left = 0;
	if (epoch.plan.memory_stream && !shadow.direct_rounds)
		op_memory_round(ask(AWAITS_MEMORY), nullptr, -1);
	if (epoch.plan.data_stream)
		op_data_round(ask(AWAITS_DATA), &(struct data_round_request){0}, -1);
}

static const char *find_obstacle(void)
{
	if (!epoch.json && (loop_now_ms() < yields_until_ms || migration.busy || *migration.dir ||
			    !migrate_memory_error() || migrate_data_streams()))
		return "a migration or checkpoint is in progress";
	return observe_obstacle() ?: observe_harm() ?: observe_sessions();
}

static void check_program_files(void)
{
	json_auto_t *files = observe_program_files(), *all = json_copy(shadow.files);

	json_object_update(all, files);
	shadow.status.needs_stream |= !json_equal(all, shadow.files);
}

/* The dump looks for blockers too, so the check ahead of the copying is needed only if they are likely. */
static void begin_round(void)
{
	const char *obstacle = find_obstacle();

	if (obstacle) {
		set_problem(obstacle);
		loan_on_obstacle(obstacle);
		become_idle(TICK_MS);
		return;
	}
	shadow.is_due = false;
	attempt.began_ms = loop_now_ms();
	check_program_files();
	if (!epoch.json || *shadow.problem)
		fail(observe_blocker(&shadow.order.plan, true));
	if (!*attempt.error && !epoch.json)
		begin_epoch();
	if (!*attempt.error)
		copy_changes();
}

/* If the memory changes as fast as it is copied, a pass costs CPU time and page faults, and does not shorten the freeze. */
static void note_convergence(void)
{
	if (!shadow.direct_rounds)
		shadow.status.changing = attempt.memory_left;
	if (shadow.direct_rounds)
		shadow.direct_rounds--;
	else if (attempt.memory_left > FUTILE_BYTES && attempt.memory_left > attempt.first_bytes / 10 * 9)
		shadow.direct_rounds = DIRECT_ROUNDS;
}

static void begin_dump(void)
{
	struct migration_plan plan = epoch.plan;
	json_auto_t *request = nullptr;

	attempt.step = STEP_AWAITS_WORKERS;
	fail(observe_obstacle() ?: observe_harm());
	if (*attempt.error)
		return;
	if (observe_has_worker()) {
		loop_timer(&delay, GAP_MS);
		return;
	}
	if (freeze_sessions() < 0) {
		fail("a process of `netctl enter` could not be frozen");
		return;
	}
	note_convergence();
	attempt.step = STEP_DUMPS;
	supervisor_hold_requests(true);
	loop_timer(&tick, TICK_MS);
	outbox_absorb();
	plan.external = shadow.order.plan.external;
	request = ENCODE(plan_request, .plan = plan);
	migration.frozen_ns = 0;
	op_dump(ask(AWAITS_DUMP), &DECODE(plan_request, request), -1);
}

static void on_data_complete(void)
{
	attempt.awaited &= ~AWAITS_DATA;
	if (*migrate_data_error())
		fail(migrate_data_error());
}

static void await_data(void)
{
	attempt.step = STEP_AWAITS_DATA;
	fail(observe_sessions());
	/* Until the first round is complete, the shadow's node reserves the memory itself. */
	if (!*attempt.error)
		fail(needs_begin_round(shadow.status.usable ? attempt.image_bytes : 0));
	if (!epoch.plan.data_stream || *attempt.error)
		return;
	attempt.awaited = AWAITS_DATA;
	migrate_data_then(on_data_complete);
}

static void thaw(void)
{
	attempt.step = STEP_THAWS;
	attempt.awaited = 0;
	migrate_thaw_round(ask(AWAITS_THAW));
}

/* The interval at most doubles, so that a single long freeze does not leave the shadow old. */
static void note_freeze(void)
{
	const int64_t us = (migration.thawed_ns - migration.frozen_ns) / 1000;

	shadow.status.freeze_us = (uint64_t)us;
	shadow.least_ms = MIN(us / 10 / (shadow.order.freeze_percent ?: FREEZE_PERCENT), 2LL * interval_ms());
}

static void commit(void)
{
	const int err = *attempt.error ? 0 : outbox_commit(migration.frozen_ns / 1000000);

	if (err)
		fail_epoch(strerror(-err));
	attempt.step = STEP_AWAITS_CONFIRMATION;
}

static void end_dump(void)
{
	freeze_sessions_end();
	if (migration.frozen_ns)
		note_freeze();
	fail(migration.phase == SOURCE_KEPT ? observe_obstacle() : migrate_why_criu_ended());
	/* A blocker may have appeared between the dump's scan and the freeze. No later round would replace this one. */
	if (!*attempt.error)
		fail(observe_blocker(&shadow.order.plan, false));
	if (!*attempt.error && !observe_hints_fit(&epoch.hints))
		fail_epoch("the application uses PIDs or pipes for which the shadow was not prepared");
	/* The application may have run during the last pass over its files. */
	attempt.ends_epoch |= migration.phase != SOURCE_KEPT && !*migrate_data_error();
	attempt.step = STEP_AWAITS_APPROVAL;
	dumps++;
	if (*attempt.error)
		commit();
	migrate_data_next_round();
	migrate_set_phase(MIGRATE_NONE);
	supervisor_hold_requests(false);
	rounds_report();
}

static bool is_worth_another_pass(void)
{
	return attempt.passes < PASSES_MAX && attempt.left > SMALL_BYTES && attempt.left < attempt.sent / 2;
}

/* What has changed while a pass waited for the network or for a health check must not be left to the freeze. */
static bool has_stalled(void)
{
	return !attempt.absorbs &&
	       loop_now_ms() - attempt.pass_ms > TICK_MS + (int64_t)(attempt.sent / BYTES_PER_MS);
}

static void copy_changes_locally(void)
{
	attempt.absorbs = true;
	outbox_absorb();
	copy_changes();
}

/* Returns false if the round has to wait. */
static bool take_step(void)
{
	if (epoch.plan.memory_stream && migrate_memory_error())
		fail_epoch(migrate_memory_error());
	if (!rounds_are_dumping() && (attempt.ends_epoch || (*attempt.error && !attempt.awaited)))
		skip_round();
	if (attempt.step == STEP_AWAITS_WORKERS && !observe_has_worker())
		loop_timer(&delay, -1); /* the next health check may follow within GAP_MS */
	if (attempt.awaited || delay.at_ms || loan_is_granted())
		return false;
	if (attempt.step == STEP_IDLE && (shadow.is_due || loan_is_wanted()) && shadow.is_connected)
		begin_round();
	else if (attempt.step == STEP_COPIES && is_worth_another_pass())
		copy_changes();
	else if ((attempt.step == STEP_COPIES || attempt.step == STEP_AWAITS_WORKERS) && has_stalled() &&
		 !observe_has_worker())
		copy_changes_locally();
	else if (attempt.step == STEP_COPIES || attempt.step == STEP_AWAITS_WORKERS)
		begin_dump();
	else if (attempt.step == STEP_DUMPS)
		await_data();
	else if (attempt.step == STEP_AWAITS_DATA)
		thaw();
	else if (attempt.step == STEP_THAWS)
		end_dump();
	else
		return false;
	return true;
}

void rounds_advance(void)
{
	if (!shadow.order.id)
		return;
	if (!run_is_resident() || !wanted_ms()) {
		rounds_stop();
		rounds_report();
		return;
	}
	while (take_step())
		;
	restore_limits();
	/* A freeze or `netctl service set` may have changed the interval. */
	loop_timer(&due, -1);
	if (!rounds_are_dumping())
		due.at_ms = attempt.began_ms + interval_ms();
}

/* ---- Timers ---- */

/* A round that is only late does not count as skipped. */
static void on_due(struct timer *t)
{
	const bool is_missed = shadow.is_due && shadow.status.usable;

	migrate_memory_wake();
	attempt.began_ms = loop_now_ms();
	shadow.is_due = true;
	shadow.status.skipped += is_missed;
	if (is_missed && attempt.step != STEP_IDLE && shadow.is_connected)
		set_problem("the shadow's node has not confirmed the previous round yet");
	rounds_report();
}

static void on_tick(struct timer *t)
{
	uint64_t work;

	if (!rounds_are_dumping())
		return;
	loop_timer(t, TICK_MS);
	migrate_memory_wake();
	if ((attempt.dump_ms += TICK_MS) == HOLD_MS)
		supervisor_hold_requests(false);
	if (cgroup_is_fenced(run.ns.cgroup))
		return;
	work = observe_work();
	attempt.stuck_ms = work - attempt.work <= IDLE_TICKS ? attempt.stuck_ms + TICK_MS : 0;
	attempt.work = work;
	if (attempt.stuck_ms)
		app_ns_kill_workers(&run.ns, SIGCONT);
	if (attempt.stuck_ms < STUCK_MS || attempt.step == STEP_THAWS)
		return;
	fail_epoch("the dump made no progress, and was aborted");
	thaw();
}

void rounds_wake_workers(void)
{
	siginfo_t child;

	while (rounds_have_tracking() && waitid(P_ALL, 0, &child, WSTOPPED | WNOHANG) == 0 && child.si_pid)
		kill(child.si_pid, SIGCONT);
}

/* ---- Requests from netd ---- */

bool rounds_have_tracking(void)
{
	return epoch.json && !loan_is_granted();
}

const struct recv_request *rounds_epoch(void)
{
	return &epoch;
}

void rounds_yield(void)
{
	yields_until_ms = loop_now_ms() + YIELD_MS;
	if (!loan_is_granted())
		end_epoch();
}

static void use_stream(int stream)
{
	shadow.is_connected = true;
	close_fd(&shadow.stream);
	shadow.stream = stream;
	if (epoch.json)
		outbox_connect(take_fd(shadow.stream));
}

/* The stream belongs to a migration, so netd must replace it if the application stays. */
bool rounds_use_stream(uint64_t id, int stream)
{
	if (!id || id != shadow.order.id) {
		close(stream);
		return false;
	}
	use_stream(stream);
	shadow.status.needs_stream = true;
	if (attempt.step == STEP_IDLE)
		loop_timer(&delay, -1);
	return true;
}

static bool fits_epoch(const struct shadow_request *now, const struct shadow_request *before)
{
	return now->plan.memory_stream == before->plan.memory_stream &&
	       now->plan.workers == before->plan.workers && now->plan.verify == before->plan.verify &&
	       now->plan.overcommits == before->plan.overcommits;
}

void op_shadow_send(struct supervisor_request rq, const struct shadow_request *args, int fd)
{
	_close_ int stream = fd;

	if (!wanted_ms() || stream < 0 || !args->id || !args->plan.dir || !args->plan.shadow) {
		supervisor_error(
			rq, nullptr,
			"this step requires a running application with --shadow, a plan and a stream");
		return;
	}
	if (args->id != shadow.order.id) {
		rounds_stop();
		shadow.is_due = true;
	} else if (!fits_epoch(args, &shadow.order)) {
		end_epoch();
	}
	json_decref(shadow.order.json);
	shadow.order = DECODE(shadow_request, json_incref(args->json));
	json_decref(shadow.files);
	shadow.files = observe_program_files();
	shadow.status.needs_stream = false;
	use_stream(take_fd(stream));
	rounds_report();
	supervisor_ok(rq, nullptr);
}

static bool awaits_approval(uint64_t round)
{
	return attempt.step == STEP_AWAITS_APPROVAL && round == dumps;
}

void op_shadow_needs(struct supervisor_request rq, const struct round_number *args, int fd)
{
	json_t *needs = !args->round		       ? needs_of_confirmed()
			: awaits_approval(args->round) ? needs_of_newest()
						       : nullptr;

	close_fd(&fd);
	if (needs)
		supervisor_ok(rq, needs);
	else
		supervisor_refuse(rq, KIND_BUSY, "try again", "there is no such round");
}

/* After a refusal, netd repeats all checks, and looks for another node if they keep failing. */
void op_shadow_approve(struct supervisor_request rq, const struct round_approval *args, int fd)
{
	bool is_outdated;

	close_fd(&fd);
	if (awaits_approval(args->round)) {
		fail(needs_approve(args, &shadow.order, &is_outdated));
		shadow.status.needs_stream |= is_outdated;
		commit();
		rounds_report();
	}
	supervisor_ok(rq, nullptr);
}

void op_shadow_stop(struct supervisor_request rq, const struct empty *args, int fd)
{
	close_fd(&fd);
	rounds_stop();
	rounds_report();
	supervisor_ok(rq, nullptr);
}
