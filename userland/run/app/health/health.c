// SPDX-License-Identifier: GPL-2.0
/* Schedules health probes and acts on their results; see health.h. The probes are in health_probe.c. */
#include "userland/run/app/health/health.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/run/app/start/restart.h"
#include "userland/run/app/health/health_probe.h"
#include "userland/run/app/control.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/app/run.h"
#include "userland/run/system/cgroup.h"

#define FIRST_MS     60000 /* the least time for the first successful check */
#define SUSPEND_MS   3000  /* pause after a migration request, because another may follow */
#define PUT_OFF_MS   5000  /* after this time without a result, dry runs no longer pause the checks */
#define EARLY_MS     100   /* first interval between early probes; it doubles up to EARLY_MAX_MS */
#define EARLY_MAX_MS 1000
#define BUSY_MS	     20	  /* a check that is due in a round of a shadow runs right after it */
#define GONE_TRIES   1000 /* 1 ms each */
#define WHY_MAX	     256

/* The values are stored in the images. VERDICT_ENDED: the application is being terminated. */
enum verdict { VERDICT_NONE, VERDICT_OK, VERDICT_FAILING, VERDICT_ENDED };

static void start_probe(struct timer *t);
static void on_probe_timeout(struct timer *t);

static struct timer next = {.fn = start_probe}, limit = {.fn = on_probe_timeout};
static struct {
	enum verdict verdict;
	int failures;	       /* consecutive failures */
	int64_t running_since; /* loop time; 0 if not running on this node */
	int64_t aside_until;
	int64_t put_off_ms; /* loop time at which a dry run first delayed the pending result, or 0 */
	int64_t due_ms;	    /* loop time of the next regular probe */
	int64_t begun_ms,
		passed_ms;   /* loop times at which the last probe and the last successful one began */
	int early_ms;	     /* current interval between early probes */
	char why[WHY_MAX];   /* reason for the last failure, or "" */
	pid_t probe;	     /* PID in the application's namespace, or 0 */
	struct watch output; /* the probe's stdout and stderr */
	char tail[4096];     /* tail of the probe's output */
	size_t len;
	bool is_overdue; /* no check has passed within the start timeout */
	bool end_wanted;
	int64_t end_wanted_ms; /* loop time of the last such signal */
	bool fenced; /* the probe was frozen together with the application, so a failure says nothing */
} health = {.output = {.fd = -1}};

static struct {
	enum check_trial state;
	json_t *check;
	struct health_spec spec;
	char why[WHY_MAX];
} trial;

static const struct health_spec *probed_spec(void)
{
	return trial.state == CHECK_PENDING ? &trial.spec : &run.opts.health;
}

static bool withholds(void)
{
	return settings_withhold(run.opts.settings);
}

json_t *health_json(void)
{
	static const char *const names[] = {"", "ok", "failing", "failing"};
	json_t *o = run.opts.health.what ? health_to_json(&run.opts.health) : nullptr;

	if (!o)
		return nullptr;
	json_object_set_new(o, "state", json_string(names[health.verdict]));
	json_object_set_new(o, "why", jsonline_string(health.why, WHY_MAX));
	json_object_set_new(o, "uncertain", json_boolean(start_record_is_uncertain()));
	if (withholds())
		json_object_set_new(o, "withholds", json_true());
	if (withholds() && health.is_overdue && !run.opts.health.served)
		json_object_set_new(o, "overdue", json_true());
	return o;
}

static void report_verdict(void)
{
	supervisor_event(json_pack("{ss so so}", "kind", "health", "health", health_json(), "why",
				   jsonline_string(health.why, WHY_MAX)));
}

static void set_verdict(enum verdict verdict, const char *why)
{
	if (health.verdict == verdict && !strcmp(health.why, why))
		return;
	health.verdict = verdict;
	snprintf(health.why, sizeof(health.why), "%s", why);
	report_verdict();
}

static bool is_command(void)
{
	const char *path, *why;
	int port;

	return health_kind(probed_spec()->what, &port, &path, &why) == HEALTH_COMMAND;
}

static bool is_fenced(void)
{
	return cgroup_is_fenced(run.ns.cgroup);
}

static bool is_starting(void)
{
	const int start_ms = lifecycle_start_ms();

	return !run.opts.health.served && (!health.running_since || start_ms < 0 ||
					   loop_now_ms() - health.running_since <= MAX(start_ms, FIRST_MS));
}

/*
 * A starting application also gets early probes between the regular ones, so that it receives clients as soon
 * as it is ready. Their failures do not count.
 */
static void schedule_probe(void)
{
	int64_t now = loop_now_ms(), wait;

	if (trial.state == CHECK_PENDING || !run.opts.health.what) {
		loop_timer(&next, trial.state == CHECK_PENDING ? EARLY_MS : -1);
		return;
	}
	if (health.due_ms <= now)
		health.due_ms = now + run.opts.health.interval_ms;
	wait = health.due_ms - now;
	if (is_starting() && health.early_ms < wait) {
		wait = health.early_ms;
		health.early_ms = 2 * wait < EARLY_MAX_MS ? 2 * (int)wait : EARLY_MAX_MS;
	}
	loop_timer(&next, (int)wait);
}

/* ---- Running one probe ---- */

/*
 * A app_ns_fn. fds[0] receives the probe's output. fds[1] has the start record, which may have arrived after
 * the process that forks this one was created. So may the check, which is in `blob`.
 */
static int probe_main(const char *blob, const int *fds, int n)
{
	int null = open("/dev/null", O_RDWR);

	if (n != 2 || start_record_read(fds[1], &run.opts) < 0)
		return 1;
	health_from_json(&run.opts.health, json_loads(blob, 0, nullptr));
	setsid();
	dup2(null, 0);
	dup2(fds[0], 1);
	dup2(1, 2);
	close_range(3, ~0U, 0);
	return health_probe(&run.opts);
}

/*
 * Reads the probe's output, keeping only the tail, so that the probe never blocks. Returns false if no data
 * is available.
 */
static bool read_probe_output(void)
{
	char text[1024];
	ssize_t n = read(health.output.fd, text, sizeof(text));
	size_t room = sizeof(health.tail) - 1, old;

	if (n <= 0)
		return false;
	old = health.len + (size_t)n > room ? health.len + (size_t)n - room : 0;
	memmove(health.tail, health.tail + old, health.len - old);
	memcpy(health.tail + health.len - old, text, (size_t)n);
	health.len += (size_t)n - old;
	return true;
}

static void on_output(struct watch *w, short revents)
{
	if (!read_probe_output())
		loop_unwatch(w); /* otherwise poll() would keep reporting EOF */
}

/* Gets the last line of the probe's output. */
static void last_output_line(char why[WHY_MAX])
{
	char *text = health.tail, *line;

	for (int kb = 0; kb < 64 && read_probe_output(); kb++)
		; /* a pipe holds at most 64 KiB */
	text[health.len] = '\0';
	for (size_t len = strlen(text); len && strchr(" \r\n", text[len - 1]);)
		text[--len] = '\0';
	line = strrchr(text, '\n');
	snprintf(why, WHY_MAX, "%s", line ? line + 1 : text);
}

static void forget_probe(void)
{
	loop_timer(&limit, -1);
	loop_unwatch(&health.output);
	if (health.output.fd >= 0)
		close(health.output.fd);
	health.output.fd = -1;
	health.probe = 0;
}

/*
 * Kills the probe and waits until it and its connection are gone, because the next request may check for
 * open connections.
 */
static void stop_probe(void)
{
	pid_t pid = health.probe;

	forget_probe();
	if (!pid)
		return;
	for (int i = 0; i < GONE_TRIES && !is_fenced() && app_ns_kill_process(&run.ns, pid, SIGTERM) == 0;
	     i++)
		usleep(1000);
	app_ns_kill_process(&run.ns, -pid, SIGKILL);
}

static void end_unhealthy(const char *why)
{
	run_say("%s is unhealthy: %s, %d times in a row; it will be terminated%s", run.opts.name, why,
		health.failures, run.opts.detach ? " and started again" : "");
	set_verdict(VERDICT_ENDED, why);
	lifecycle_stop();
}

/* A command that has never passed with a reconstructed environment may lack a variable such as a password. */
static bool check_is_trusted(void)
{
	return run.opts.health.served || !start_record_is_uncertain() || !is_command();
}

/* The program keeps running, but a command that awaits the start must end. */
static void note_overdue_start(void)
{
	const int start_ms = lifecycle_start_ms();

	if (health.is_overdue || run.opts.health.served || start_ms < 0 || !health.running_since ||
	    loop_now_ms() - health.running_since <= start_ms)
		return;
	health.is_overdue = true;
	report_verdict();
}

static void record_result(bool serves, const char *why)
{
	health.put_off_ms = 0;
	if (trial.state == CHECK_PENDING) {
		trial.state = serves ? CHECK_PASSED : CHECK_FAILED;
		snprintf(trial.why, sizeof(trial.why), "%s", why);
		schedule_probe();
		return;
	}
	run.opts.health.served |= serves;
	health.passed_ms = serves ? health.begun_ms : 0;
	health.end_wanted &= !serves; /* the application handled the signal without exiting */
	if (withholds())
		note_overdue_start();
	/* The sender of a signal decides how long the shutdown may take, and an early probe may fail. */
	if (health.end_wanted || (!serves && loop_now_ms() < health.due_ms)) {
		schedule_probe();
		return;
	}
	health.failures = serves || withholds() ? 0 : health.failures + 1;
	if (serves)
		set_verdict(VERDICT_OK, "");
	else
		set_verdict(VERDICT_FAILING, why);
	if (health.failures >= run.opts.health.failures && !is_starting() && check_is_trusted())
		end_unhealthy(why);
	else
		schedule_probe();
}

/* Only built-in probes can report HEALTH_UNKNOWN, because a user's command may exit with any status. */
static bool is_unknown(int status)
{
	return WIFEXITED(status) && WEXITSTATUS(status) == HEALTH_UNKNOWN && !is_command();
}

bool health_child_ended(pid_t pid, int status)
{
	char why[WHY_MAX];

	if (!health.probe || pid != health.probe)
		return false;
	last_output_line(why);
	forget_probe();
	if (is_unknown(status) || (health.fenced && status))
		schedule_probe();
	else if (*why || !WIFEXITED(status))
		record_result(status == 0, why);
	else {
		snprintf(why, sizeof(why), "the health check exited with status %d", WEXITSTATUS(status));
		record_result(status == 0, why);
	}
	return true;
}

static void on_probe_timeout(struct timer *t)
{
	char why[WHY_MAX];

	if (is_fenced()) {
		health.fenced = true;
		loop_timer(t, probed_spec()->timeout_ms);
		return;
	}
	stop_probe();
	if (health.fenced) {
		schedule_probe();
		return;
	}
	snprintf(why, sizeof(why), "no response within %.3g s", probed_spec()->timeout_ms / 1000.0);
	record_result(false, why);
}

static bool may_probe(void)
{
	if (run.state != RUN_RUNNING || run.opts.data_node[0] || lifecycle_is_starting() || is_fenced() ||
	    limits_are_throttled()) {
		health.running_since = 0;
		return false;
	}
	if (!health.running_since)
		health.running_since = loop_now_ms();
	if (!run.main_pid) /* a probe must not take the PID that is reserved for CMD */
		app_find_pids();
	return run.main_pid && !run.migration->is_busy() && loop_now_ms() >= health.aside_until;
}

static pid_t spawn_probe(void)
{
	_close_ int record = start_record_fd();
	json_auto_t *check = health_to_json(probed_spec());
	_free_ char *blob = json_dumps(check, JSON_COMPACT);
	int out[2];
	pid_t pid;

	if (record < 0 || !blob || pipe2(out, O_CLOEXEC) < 0)
		return -1;
	pid = app_ns_run_function(&run.ns, probe_main, blob, (int[]){out[1], record}, 2,
				  APP_NS_APART | (is_command() ? APP_NS_BESIDE : 0));
	close(out[1]);
	fcntl(out[0], F_SETFL, O_NONBLOCK); /* the read end only */
	health.output = (struct watch){.fd = out[0], .events = POLLIN, .fn = on_output};
	health.len = 0;
	loop_watch(&health.output);
	return pid;
}

static void start_probe(struct timer *t)
{
	pid_t pid = may_probe() ? spawn_probe() : -1;

	if (pid <= 0) {
		forget_probe();
		if (health.running_since && run.migration->is_busy())
			loop_timer(t, BUSY_MS);
		else
			schedule_probe();
		return;
	}
	health.probe = pid;
	health.begun_ms = loop_now_ms();
	health.fenced = false;
	loop_timer(&limit, probed_spec()->timeout_ms);
}

void health_begin(void)
{
	if (!run.opts.health.what)
		return;
	health.aside_until = health.put_off_ms = health.due_ms = 0;
	health.early_ms = EARLY_MS;
	schedule_probe();
}

/* ---- A new check for a running application ---- */

enum check_trial health_try(json_t *check, const char **why)
{
	const enum check_trial state = json_equal(check, trial.check) ? trial.state : CHECK_UNTRIED;

	*why = trial.why;
	if (state != CHECK_UNTRIED) {
		trial.state = state == CHECK_PENDING ? state : CHECK_UNTRIED;
		return state;
	}
	stop_probe();
	json_decref(trial.check);
	free(trial.spec.what);
	trial.check = json_incref(check);
	health_from_json(&trial.spec, check);
	trial.state = CHECK_PENDING;
	loop_timer(&next, 0);
	return CHECK_PENDING;
}

void health_replace(json_t *check, bool has_passed)
{
	static char *owned; /* the first check is a word of the command line */
	const bool served = run.opts.health.served;

	stop_probe();
	trial.state = CHECK_UNTRIED;
	free(owned);
	health_from_json(&run.opts.health, check);
	owned = run.opts.health.what;
	run.opts.health.served = served;
	health.due_ms = 0;
	if (!owned)
		health.verdict = VERDICT_NONE;
	if (has_passed)
		record_result(true, "");
	else
		schedule_probe();
}

bool health_has_ended(void)
{
	return health.verdict == VERDICT_ENDED;
}

/* ---- Migration ---- */

json_t *health_export(void)
{
	if (!run.opts.health.what)
		return nullptr;
	return json_pack("{si si sb so sb sI}", "verdict", health.verdict, "failures", health.failures,
			 "served", run.opts.health.served, "why", jsonline_string(health.why, WHY_MAX),
			 "end_wanted", health.end_wanted, "running_ms",
			 (json_int_t)(health.running_since ? loop_now_ms() - health.running_since : 0));
}

static void import_progress(json_t *state)
{
	json_int_t verdict = field_int(state, "verdict");

	health.verdict = verdict >= VERDICT_NONE && verdict <= VERDICT_ENDED ? verdict : VERDICT_NONE;
	health.failures = (int)field_int(state, "failures");
	health.end_wanted = field_true(state, "end_wanted");
	health.running_since = loop_now_ms() - field_int(state, "running_ms");
	snprintf(health.why, sizeof(health.why), "%s", field_text(state, "why"));
}

void health_import(json_t *state, bool from_checkpoint)
{
	if (!run.opts.health.what)
		return;
	run.opts.health.served |= field_true(state, "served");
	import_progress(from_checkpoint ? nullptr : state);
	report_verdict();
	if (health.verdict != VERDICT_ENDED) {
		health_begin();
		return;
	}
	loop_timer(&next, -1);
	lifecycle_stop();
}

/* ---- External events ---- */

void health_pause(void)
{
	health.aside_until = loop_now_ms() + SUSPEND_MS;
	if (!health.probe)
		return;
	stop_probe();
	loop_timer(&next, SUSPEND_MS);
}

void health_pause_briefly(void)
{
	const int64_t now = loop_now_ms();

	if (!health.put_off_ms && (health.probe || next.at_ms <= now + SUSPEND_MS))
		health.put_off_ms = now;
	if (!health.put_off_ms || now - health.put_off_ms < PUT_OFF_MS)
		health_pause();
}

bool health_has_passed_within(int64_t ms)
{
	if (!run.opts.health.what || (health.passed_ms && loop_now_ms() - health.passed_ms <= ms))
		return true;
	if (health.verdict == VERDICT_OK && !health.probe && run.state == RUN_RUNNING) {
		health.due_ms = loop_now_ms();
		loop_timer(&next, 0);
	}
	return false;
}

void health_end_wanted(void)
{
	health.end_wanted = true;
	health.end_wanted_ms = loop_now_ms();
}

const char *health_doubt(void)
{
	/* A program that outlives its stop timeout has probably handled the signal. */
	if (health.end_wanted && loop_now_ms() - health.end_wanted_ms < MAX(lifecycle_stop_ms(), FIRST_MS))
		return "the application has received a signal to terminate";
	/* A program that is not ready waits for something else, so its state is as good as before. */
	if (!run.opts.health.what || health.verdict == VERDICT_OK || (withholds() && run.opts.health.served))
		return nullptr;
	return health.verdict == VERDICT_NONE ? "the health check has not passed yet"
					      : "the health check is failing";
}

int health_app_exited(int status)
{
	if (health.verdict != VERDICT_ENDED || health.end_wanted)
		return status;
	/* An application that dies while it is frozen may continue on the target node. */
	if (run.opts.detach && !run.opts.service && run.state != RUN_DUMPED)
		restart_request();
	return RUN_EXIT << 8;
}
