// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/lifecycle/aftermath.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/lifecycle/hooks.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/run.h"

#define POLL_MS 20

static void on_poll(struct timer *t);

static enum { AFTERMATH_NONE, AFTERMATH_WAITS, AFTERMATH_KILLS, AFTERMATH_COMMANDS } step;
static struct timer poll_timer = {.fn = on_poll};
static int exit_status, left_ms; /* a negative time means no limit */

bool aftermath_is_running(void)
{
	return step != AFTERMATH_NONE && run.ns.init > 0;
}

int aftermath_signal(int sig)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	/* Before the aftermath, the caller signals the main process. A forking daemon can outlive ssi-init. */
	const pid_t main_pid = step == AFTERMATH_NONE ? app_ns_host_pid(pids, lifecycle_main_pid()) : 0;

	for (pid_t *p = pids; p && *p; p++)
		if (*p != run.pid && *p != main_pid)
			kill(*p, sig);
	return 0;
}

static void finish(const char *failure)
{
	if (failure)
		run_say("warning: %s", failure);
	loop_timer(&poll_timer, -1);
	step = AFTERMATH_NONE;
	if (run.ns.init > 0)
		app_ended(exit_status ?: lifecycle_stop_timed_out() ? SIGKILL : 0);
}

/* The variables are those of systemd.exec(5). */
static void run_commands(void)
{
	const int sig = WIFSIGNALED(exit_status) ? WTERMSIG(exit_status) : 0;
	const bool is_clean = !exit_status || sig == SIGTERM || sig == SIGINT || sig == SIGHUP ||
			      sig == SIGPIPE;
	const char *result = lifecycle_stop_timed_out() ? "timeout"
			     : is_clean			? "success"
			     : sig			? "signal"
							: "exit-code";
	char variables[96], number[16];

	snprintf(number, sizeof(number), "%d", sig ?: WEXITSTATUS(exit_status));
	snprintf(variables, sizeof(variables), "SERVICE_RESULT=%s EXIT_CODE=%s EXIT_STATUS=%s", result,
		 sig ? "killed" : "exited", (sig ? sigabbrev_np(sig) : nullptr) ?: number);
	step = AFTERMATH_COMMANDS;
	left_ms = lifecycle_stop_ms();
	hooks_run("post-stop", variables, finish);
}

/* Time during which the application is fenced does not count. */
static void on_poll(struct timer *t)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);

	if (run.ns.init <= 0)
		return;
	loop_timer(t, POLL_MS);
	if (step == AFTERMATH_KILLS && !hooks_running()) /* a command may have its own session, as with su */
		aftermath_signal(SIGKILL);
	if (cgroup_is_fenced(run.ns.cgroup))
		return;
	if (step != AFTERMATH_COMMANDS && !*pids && !hooks_running()) {
		run_commands();
	} else if (left_ms) {
		left_ms = left_ms < 0 ? left_ms : left_ms > POLL_MS ? left_ms - POLL_MS : 0;
	} else if (hooks_running()) {
		hooks_cancel(
			"a command of --reload, --stop or --post-stop did not finish within --stop-timeout");
	} else if (step == AFTERMATH_WAITS) {
		lifecycle_report_timeout();
		step = AFTERMATH_KILLS;
	}
}

void aftermath_begin(int status)
{
	const bool waits = field_equals(run.opts.settings, "kill-mode", "control-group") &&
			   !lifecycle_stop_timed_out();
	/* SIGKILL is how a user ends an application whose stop command hangs. */
	const bool has_commands = json_object_get(run.opts.settings, "post-stop") ||
				  lifecycle_awaits_reload() || (hooks_running() && status != SIGKILL);

	if (run.state != RUN_RUNNING || (!waits && !has_commands)) {
		app_ended(status);
		return;
	}
	exit_status = status;
	step = waits ? AFTERMATH_WAITS : AFTERMATH_KILLS;
	left_ms = lifecycle_signal_others();
	on_poll(&poll_timer);
}
