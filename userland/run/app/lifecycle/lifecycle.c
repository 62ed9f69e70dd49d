// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/lifecycle/lifecycle.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/job.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/lifecycle/aftermath.h"
#include "userland/run/app/setup/app_image.h"
#include "userland/run/app/lifecycle/hooks.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/lifecycle/public_pid.h"
#include "userland/run/app/ops.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_refresh.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/system/history.h"
#include "userland/run/system/systemd.h"

#define STAGE_FILE "stage"
#define START_MS   90000 /* as in systemd */
#define STOP_MS	   90000 /* as in systemd */
#define TICK_MS	   250
#define RETRY_MS   100
#define FENCED_MS  10000
#define MAIN_IS	   "MAINPID="
#define EXTEND	   "EXTEND_TIMEOUT_USEC="

/* The values are stored in the images. In the stages that end with _DUE, the commands have not begun yet. */
enum stage { STAGE_UP, STAGE_STARTING, STAGE_POST_DUE, STAGE_POST, STAGE_STOP_DUE, STAGE_STOPPING };

static void advance(struct timer *t);
static void on_tick(struct timer *t);
static void finish_reload(const char *failure);

static struct timer retry = {.fn = advance}, tick = {.fn = on_tick};
static int left_ms; /* of the current timeout, while `tick` is armed */
static int left_ms_at_exit;
static bool stop_timed_out;
static enum stage stage;
static pid_t daemon_pid; /* of a forking daemon, from MAINPID=, or from public_pid_choose() */
static bool others_signalled;
static bool daemon_owes_stop; /* SIGSTOP has arrived before daemon_pid was known */
static enum { RELOAD_NONE, RELOAD_SIGNALLED, RELOAD_BEGUN } reload_step; /* with --type notify-reload */
static struct supervisor_request reload_request;

/* ---- Options ---- */

static bool has(const char *option)
{
	return json_object_get(run.opts.settings, option);
}

static int number_or(const char *option, int otherwise)
{
	return has(option) ? (int)field_int(run.opts.settings, option) : otherwise;
}

static bool is_notify_reload(void)
{
	return field_equals(run.opts.settings, "type", "notify-reload");
}

static bool reload_needs_signal(void)
{
	return has("reload-signal") || !has("reload") || is_notify_reload();
}

bool lifecycle_awaits_reload(void)
{
	return run.state == RUN_RUNNING && !strcmp(hooks_running() ?: "", "reload") && !reload_needs_signal();
}

bool lifecycle_is_notify(void)
{
	return field_equals(run.opts.settings, "type", "notify") || is_notify_reload();
}

bool lifecycle_is_forking(void)
{
	return field_equals(run.opts.settings, "type", "forking");
}

bool lifecycle_needs_notify(void)
{
	return lifecycle_is_notify() || lifecycle_is_forking() || has("pre") || has("post");
}

bool lifecycle_has_stop(void)
{
	return has("stop") || has("stop-signal") || has("stop-timeout") || has("kill-mode");
}

int lifecycle_stop_ms(void)
{
	return number_or("stop-timeout", STOP_MS);
}

int lifecycle_start_ms(void)
{
	const json_int_t of_image = field_int(json_object_get(run.opts.image, "health"), "start_ms");

	return number_or("start-timeout", (int)MAX(START_MS, of_image));
}

bool lifecycle_stop_timed_out(void)
{
	return stop_timed_out;
}

pid_t lifecycle_main_pid(void)
{
	return run.ns.nested ? 1 : daemon_pid ?: MAIN_PID;
}

bool lifecycle_can_omit_init(const pid_t *pids)
{
	return run.main_pid && lifecycle_main_pid() == MAIN_PID &&
	       ckpt_can_omit_init_process(pids, run.pid, run.main_pid);
}

static void set_main_pid(pid_t pid)
{
	daemon_pid = pid;
	if (!pid)
		return;
	app_find_pids();
	public_pid_update();
	if (daemon_owes_stop)
		app_signal_program(SIGSTOP, false);
	daemon_owes_stop = false;
}

bool lifecycle_defers_signal(int sig)
{
	const bool defers = sig == SIGSTOP && lifecycle_is_forking() && !daemon_pid &&
			    stage == STAGE_STARTING;

	daemon_owes_stop = defers || (daemon_owes_stop && sig != SIGCONT);
	return defers;
}

static const char *main_variable(void)
{
	static char text[32];

	snprintf(text, sizeof(text), MAIN_IS "%d", lifecycle_main_pid());
	return text;
}

/* ---- Start and stop ---- */

bool lifecycle_is_starting(void)
{
	return stage == STAGE_STARTING || stage == STAGE_POST_DUE || stage == STAGE_POST;
}

/* A negative time means no limit. */
static void set_timeout(int ms)
{
	left_ms = ms;
	loop_timer(&tick, MIN(ms, TICK_MS));
}

void lifecycle_rearm_start_timer(void)
{
	if (lifecycle_is_starting())
		set_timeout(lifecycle_start_ms());
}

/* The target of a migration learns the stage only after it has resumed the application. */
bool lifecycle_may_be_unready(void)
{
	return lifecycle_is_starting() || run.refused ||
	       (lifecycle_needs_notify() && (run.state == RUN_WAITING || run.state == RUN_RESTORED));
}

static void set_stage(enum stage next)
{
	stage = next;
	if (lifecycle_needs_notify() && stage < STAGE_STOP_DUE)
		supervisor_event(json_pack("{ss sb}", "kind", "stage", "starting", lifecycle_is_starting()));
}

/* A command cannot run while the application is frozen or CRIU works on it. */
static bool is_available(void)
{
	return run.state == RUN_RUNNING && !run.migration->is_busy() && !cgroup_is_fenced(run.ns.cgroup);
}

static void fail_start(const char *why)
{
	run_say("error: %s failed to start: %s", run.opts.name, why);
	run.refused = true;
	lifecycle_stop();
}

static void on_post_done(const char *failure)
{
	if (stage != STAGE_POST)
		return;
	if (failure) {
		fail_start(failure);
		return;
	}
	set_stage(STAGE_UP);
	set_timeout(-1);
}

static int stop_signal(void)
{
	return number_or("stop-signal", app_image_signal(SIGTERM));
}

int lifecycle_signal_others(void)
{
	if (others_signalled || !field_equals(run.opts.settings, "kill-mode", "control-group"))
		return left_ms_at_exit;
	others_signalled = true;
	aftermath_signal(stop_signal());
	aftermath_signal(SIGCONT);
	return lifecycle_stop_ms();
}

/* Just after the start, ssi-init may not have created the program's process yet. */
static void deliver_stop_signal(struct timer *t)
{
	if (run.state == RUN_MOVED || run.ns.init <= 0 || aftermath_is_running())
		return;
	if (app_signal_program(stop_signal(), false) == -ESRCH) {
		loop_timer(t, RETRY_MS);
		return;
	}
	app_signal_program(SIGCONT, false); /* a stopped program could not handle the signal */
	lifecycle_signal_others();
}

static void send_stop_signal(const char *failure)
{
	static struct timer delivery = {.fn = deliver_stop_signal};

	if (failure && run.state == RUN_RUNNING && run.ns.init > 0)
		run_say("warning: %s", failure);
	if (aftermath_is_running())
		return;
	set_timeout(lifecycle_stop_ms());
	deliver_stop_signal(&delivery);
}

static void advance(struct timer *t)
{
	if ((stage != STAGE_POST_DUE && stage != STAGE_STOP_DUE) || run.state == RUN_MOVED)
		return;
	if (!is_available()) {
		loop_timer(&retry, RETRY_MS);
	} else if (stage == STAGE_POST_DUE) {
		stage = STAGE_POST;
		hooks_run("post", main_variable(), on_post_done);
	} else {
		stage = STAGE_STOPPING;
		set_timeout(lifecycle_stop_ms());
		hooks_run("stop", main_variable(), send_stop_signal);
	}
}

void lifecycle_report_timeout(void)
{
	run_say("warning: %s has not exited within its stop timeout, and is killed; raise --stop-timeout",
		run.opts.name);
	stop_timed_out = true;
}

static void on_timeout(void)
{
	if (stage == STAGE_STOPPING && hooks_running()) {
		hooks_cancel("the command of --stop did not finish within --stop-timeout");
	} else if (stage == STAGE_STOPPING) {
		lifecycle_report_timeout();
		app_signal_program(SIGKILL, false);
	} else if (reload_step) {
		finish_reload("it did not report the reload within --start-timeout");
	} else if (stage == STAGE_UP) {
		hooks_cancel("its command did not finish within --start-timeout");
	} else if (lifecycle_is_starting()) {
		fail_start("it was not ready in time; see its output, or raise --start-timeout");
	}
}

/* Time during which the application could not run does not count. */
static void on_tick(struct timer *t)
{
	if (run.state == RUN_MOVED || run.state == RUN_EXITED)
		return;
	if (run.state != RUN_RUNNING || run.opts.data_node[0] || cgroup_is_fenced(run.ns.cgroup))
		loop_timer(t, TICK_MS);
	else if (left_ms > TICK_MS)
		set_timeout(left_ms - TICK_MS);
	else
		on_timeout();
}

static void enter_stage(enum stage next)
{
	set_stage(next);
	if (lifecycle_is_starting())
		set_timeout(lifecycle_start_ms());
	else
		set_timeout(stage == STAGE_STOPPING ? lifecycle_stop_ms() : -1);
	advance(nullptr);
}

void lifecycle_begin(pid_t chosen_pid)
{
	set_main_pid(chosen_pid);
	history_note("started on %s", run.here);
	enter_stage(lifecycle_needs_notify() ? STAGE_STARTING : STAGE_UP);
}

/* A node that shuts down without a lease never thaws its applications. */
static void kill_if_stuck(struct timer *t)
{
	loop_timer(t, FENCED_MS);
	if (!cgroup_is_fenced(run.ns.cgroup) || !manager_stops())
		return;
	run_say("%s is killed, because this machine is shutting down and has no lease", run.opts.name);
	if (run.ns.init > 0) /* ssi-init is frozen too, and could not report the exit of the program */
		kill(run.ns.init, SIGKILL);
}

void lifecycle_expect_exit(void)
{
	static struct timer stuck = {.fn = kill_if_stuck};

	loop_timer(&stuck, FENCED_MS);
}

/* As in systemd, the commands of --stop run only for a program that has started. */
void lifecycle_stop(void)
{
	if (stage == STAGE_STOP_DUE || stage == STAGE_STOPPING)
		return;
	lifecycle_expect_exit();
	if (reload_step)
		finish_reload("the application is being stopped");
	if (stage != STAGE_STARTING && has("stop")) {
		enter_stage(STAGE_STOP_DUE);
		return;
	}
	enter_stage(STAGE_STOPPING);
	hooks_cancel("the application is being stopped");
	send_stop_signal(nullptr);
}

static void extend_timeout(long long us)
{
	if (tick.at_ms && us / 1000 > left_ms)
		set_timeout(us / 1000 < INT_MAX ? (int)(us / 1000) : INT_MAX);
}

static void take_main_pid(pid_t pid)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);

	if (pid <= ROOT_PID || pid == lifecycle_main_pid() || !app_ns_host_pid(pids, pid))
		return;
	set_main_pid(pid);
}

static void handle_program_line(const char *line)
{
	if (!strncmp(line, MAIN_IS, strlen(MAIN_IS)) && !run.ns.nested)
		take_main_pid(atoi(line + strlen(MAIN_IS)));
	else if (!strcmp(line, INIT_WHO_IS_MAIN) && run.state == RUN_RUNNING && run.pid > 0)
		sigqueue(run.pid, INIT_MAIN_IS, (union sigval){.sival_int = daemon_pid});
	else if (!strncmp(line, EXTEND, strlen(EXTEND)))
		extend_timeout(atoll(line + strlen(EXTEND)));
	else if (!strcmp(line, "RELOADING=1") && reload_step)
		reload_step = RELOAD_BEGUN;
	else if (!strcmp(line, "READY=1") && reload_step == RELOAD_BEGUN)
		finish_reload(nullptr);
}

void lifecycle_notified(const char *line)
{
	bool from_init = !strncmp(line, INIT_STARTED, strlen(INIT_STARTED));

	if (stage == STAGE_STARTING && !strncmp(line, INIT_WANTS_RECORD, strlen(INIT_WANTS_RECORD)) &&
	    start_refresh_answer(atoi(line + strlen(INIT_WANTS_RECORD))) < 0)
		fail_start("its environment could not be read again after ExecStartPre=; check the unit's "
			   "EnvironmentFile=");
	if (from_init && lifecycle_is_forking() && atoi(line + strlen(INIT_STARTED)) > ROOT_PID)
		set_main_pid(atoi(line + strlen(INIT_STARTED)));
	if (lifecycle_is_notify())
		handle_program_line(line);
	if (stage == STAGE_STARTING && (lifecycle_is_notify() ? !strcmp(line, "READY=1") : from_init))
		enter_stage(STAGE_POST_DUE);
}

int lifecycle_ended(int status)
{
	bool unready = stage == STAGE_STARTING && !status && run.state == RUN_RUNNING &&
		       (lifecycle_is_notify() || lifecycle_is_forking());

	stage = STAGE_STOPPING;
	left_ms_at_exit = lifecycle_awaits_reload() ? lifecycle_stop_ms() : left_ms;
	set_timeout(-1);
	if (reload_step)
		finish_reload("the application has exited");
	if (hooks_running() && strcmp(hooks_running(), "stop") && !lifecycle_awaits_reload())
		hooks_cancel("the application has exited");
	if (unready)
		run_say("error: %s exited before it was ready; check its output and --type", run.opts.name);
	return unready ? RUN_EXIT << 8 : status;
}

/* ---- Reload ---- */

/* Without a handler, SIGHUP would terminate the program or have no effect. */
static bool handles_hangup(void)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	pid_t pid = app_ns_host_pid(pids, lifecycle_main_pid());
	_procfs_ struct procfs status = procfs_open(pid ?: -1, "status");
	unsigned long long caught = 0, blocked = 0;

	while (procfs_next_line(&status)) {
		sscanf(status.line, "SigBlk: %llx", &blocked);
		sscanf(status.line, "SigCgt: %llx", &caught);
	}
	return (caught | blocked) >> (SIGHUP - 1) & 1;
}

static void finish_reload(const char *failure)
{
	reload_step = RELOAD_NONE;
	if (stage == STAGE_UP)
		set_timeout(-1);
	if (failure) {
		supervisor_error(reload_request, "see `netctl logs`", "cannot reload %s: %s", run.opts.name,
				 failure);
		return;
	}
	history_note("reloaded");
	supervisor_ok(reload_request, nullptr);
}

static void on_reload_done(const char *failure)
{
	if (!failure && reload_needs_signal())
		app_signal_program(number_or("reload-signal", SIGHUP), false);
	if (!failure && is_notify_reload())
		reload_step = RELOAD_SIGNALLED;
	else
		finish_reload(failure);
}

void op_reload(struct supervisor_request rq, const struct empty *args, int fd)
{
	if (run.state == RUN_FROZEN_BY_USER) {
		supervisor_error(rq, "run `netctl thaw` first", "%s is frozen", run.opts.name);
	} else if (stage != STAGE_UP || !is_available() || hooks_running() || reload_step) {
		supervisor_refuse(rq, KIND_BUSY, "try again",
				  "%s is being started, stopped, reloaded or migrated", run.opts.name);
	} else if (has(SETTING_UNIT) && !has("reload") && !has("reload-signal")) {
		supervisor_error(
			rq,
			"use `netctl service restart`, or add the service with --reload or --reload-signal",
			"the unit of %s has no ExecReload=", run.opts.name);
	} else if (!has("reload") && !has("reload-signal") && !is_notify_reload() && !handles_hangup()) {
		supervisor_error(rq, "restart it instead, or give it --reload or --reload-signal",
				 "%s has no reload command and does not handle SIGHUP", run.opts.name);
	} else {
		reload_request = rq;
		set_timeout(lifecycle_start_ms());
		hooks_run("reload", main_variable(), on_reload_done);
	}
}

/* ---- Migration ---- */

const char *lifecycle_transition(void)
{
	if (stage != STAGE_UP)
		return lifecycle_is_starting() ? "the application is not ready yet"
					       : "the application is stopping";
	return reload_step || hooks_running() ? "the application is reloading" : nullptr;
}

const char *lifecycle_obstacle(bool freezes)
{
	static char text[96];

	if (aftermath_is_running())
		return "the application is exiting";
	if (freezes && hooks_running()) {
		snprintf(text, sizeof(text), "the command of --%s is running", hooks_running());
		return text;
	}
	return freezes && reload_step ? "the application is reloading" : nullptr;
}

int lifecycle_export(const char *dir)
{
	char path[PATH_MAX + 16];
	json_t *state;
	int err;

	if (stage == STAGE_UP && !daemon_pid)
		return 0;
	state = json_pack("{si si}", "stage", stage, "daemon", daemon_pid);
	snprintf(path, sizeof(path), "%s/" STAGE_FILE, dir);
	err = json_dump_file(state, path, JSON_COMPACT) < 0 ? -EIO : 0;
	json_decref(state);
	return err;
}

void lifecycle_import(const char *dir, bool from_checkpoint)
{
	char path[PATH_MAX + 16];
	json_int_t saved;
	json_t *state;

	snprintf(path, sizeof(path), "%s/" STAGE_FILE, dir);
	state = json_load_file(path, 0, nullptr);
	saved = field_int(state, "stage");
	set_main_pid((pid_t)field_int(state, "daemon"));
	json_decref(state);
	enter_stage(saved < 0 || saved > (from_checkpoint ? STAGE_POST_DUE : STAGE_STOPPING)
			    ? STAGE_UP
			    : (enum stage)saved);
}
