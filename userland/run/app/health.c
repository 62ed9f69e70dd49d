// SPDX-License-Identifier: GPL-2.0
/* Schedules health probes and acts on their results; see health.h. The probes are in health_probe.c. */
#include "userland/run/app/health.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/jsonline.h"
#include "userland/run/app/restart.h"
#include "userland/run/app/health_probe.h"
#include "userland/run/app/control.h"
#include "userland/run/app/run.h"

#define START_MS   60000 /* startup grace period until the first successful check */
#define SUSPEND_MS 3000	 /* pause after a migration request, because another may follow */
#define TERM_MS	   5000	 /* time between SIGTERM and SIGKILL */
#define GONE_TRIES 2000	 /* 1 ms each */
#define WHY_MAX	   256

enum verdict { VERDICT_NONE, VERDICT_OK, VERDICT_FAILING, VERDICT_ENDED };

static void start_probe(struct timer *t);
static void on_probe_timeout(struct timer *t);
static void on_kill_timeout(struct timer *t);

static struct timer next = {.fn = start_probe}, limit = {.fn = on_probe_timeout},
		    killer = {.fn = on_kill_timeout};
static struct {
	enum verdict verdict;
	int failures;	       /* consecutive failures */
	int64_t running_since; /* loop time; 0 if not running on this node */
	int64_t aside_until;
	pid_t probe;	     /* PID in the application's namespace, or 0 */
	struct watch output; /* the probe's stdout and stderr */
	char said[4096];     /* tail of the probe's output */
	size_t len;
	bool end_wanted;
} health = {.output = {.fd = -1}};

json_t *health_json(void)
{
	static const char *const names[] = {"", "ok", "failing", "failing"};
	json_t *o = run.opts.health.what ? health_to_json(&run.opts.health) : NULL;

	if (o)
		json_object_set_new(o, "state", json_string(names[health.verdict]));
	return o;
}

static void set_verdict(enum verdict verdict, const char *why)
{
	if (health.verdict == verdict)
		return;
	health.verdict = verdict;
	supervisor_event(json_pack("{ss so so}", "kind", "health", "health", health_json(), "why",
				   jsonline_string(why, WHY_MAX)));
}

/* ---- Running one probe ---- */

/* A space_fn. fds[0] receives the probe's output. */
static int probe_main(const char *blob, const int *fds, int n)
{
	int null = open("/dev/null", O_RDWR);

	(void)blob;
	setsid();
	dup2(null, 0);
	dup2(n ? fds[0] : null, 1);
	dup2(1, 2);
	close_range(3, ~0U, 0);
	for (size_t i = 0; run_ignored[i]; i++)
		signal(run_ignored[i], SIG_DFL);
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
	size_t room = sizeof(health.said) - 1, old;

	if (n <= 0)
		return false;
	old = health.len + (size_t)n > room ? health.len + (size_t)n - room : 0;
	memmove(health.said, health.said + old, health.len - old);
	memcpy(health.said + health.len - old, text, (size_t)n);
	health.len += (size_t)n - old;
	return true;
}

static void on_output(struct watch *w, short revents)
{
	(void)revents;
	if (!read_probe_output())
		loop_unwatch(w); /* otherwise poll() would keep reporting EOF */
}

/* Gets the last line of the probe's output. */
static void last_output_line(char why[WHY_MAX])
{
	char *text = health.said, *line;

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
	/* Right after its start, the probe has no process group of its own yet. */
	for (int i = 0; pid && i < GONE_TRIES; i++) {
		if (space_kill(&run.space, -pid, SIGKILL) < 0 && space_kill(&run.space, pid, SIGKILL) < 0)
			break;
		usleep(1000);
	}
}

static void end_unhealthy(const char *why);

static void record_result(bool serves, const char *why)
{
	run.opts.health.served |= serves;
	health.end_wanted &= !serves; /* the application handled the signal without exiting */
	if (health.end_wanted) {      /* the sender of the signal decides how long the shutdown may take */
		loop_timer(&next, run.opts.health.interval_ms);
		return;
	}
	health.failures = serves ? 0 : health.failures + 1;
	if (serves)
		set_verdict(VERDICT_OK, "");
	else
		set_verdict(VERDICT_FAILING, why);
	if (health.failures >= run.opts.health.failures &&
	    (run.opts.health.served || loop_now_ms() - health.running_since > START_MS))
		end_unhealthy(why);
	else
		loop_timer(&next, run.opts.health.interval_ms);
}

/* Only built-in probes can report HEALTH_UNKNOWN, because a user's command may exit with any status. */
static bool is_unknown(int status)
{
	const char *path, *why;
	int port;

	return WIFEXITED(status) && WEXITSTATUS(status) == HEALTH_UNKNOWN &&
	       health_kind(run.opts.health.what, &port, &path, &why) != HEALTH_COMMAND;
}

bool health_child_ended(pid_t pid, int status)
{
	char why[WHY_MAX];

	if (!health.probe || pid != health.probe)
		return false;
	last_output_line(why);
	forget_probe();
	if (is_unknown(status))
		loop_timer(&next, run.opts.health.interval_ms);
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

	(void)t;
	stop_probe();
	snprintf(why, sizeof(why), "no response within %.3g s", run.opts.health.timeout_ms / 1000.0);
	record_result(false, why);
}

static bool may_probe(void)
{
	if (run.state != RUN_RUNNING || run.opts.data_node[0]) {
		health.running_since = 0;
		return false;
	}
	if (!health.running_since)
		health.running_since = loop_now_ms();
	if (!run.main_pid) /* a probe must not take the PID that is reserved for CMD */
		app_find_pids();
	return run.main_pid && !run.migration->is_busy() && loop_now_ms() >= health.aside_until;
}

static void start_probe(struct timer *t)
{
	int out[2];
	pid_t pid;

	if (!may_probe() || pipe2(out, O_CLOEXEC) < 0) {
		loop_timer(t, run.opts.health.interval_ms);
		return;
	}
	pid = space_run(&run.space, probe_main, NULL, &out[1], 1, SPACE_APART);
	close(out[1]);
	fcntl(out[0], F_SETFL, O_NONBLOCK); /* the read end only */
	health.output = (struct watch){.fd = out[0], .events = POLLIN, .fn = on_output};
	health.len = 0;
	loop_watch(&health.output);
	health.probe = pid > 0 ? pid : 0;
	if (pid > 0) {
		loop_timer(&limit, run.opts.health.timeout_ms);
	} else {
		forget_probe();
		loop_timer(t, run.opts.health.interval_ms);
	}
}

void health_begin(void)
{
	if (run.opts.health.what)
		loop_timer(&next, run.opts.health.interval_ms);
}

/* ---- External events ---- */

void health_request(const char *op)
{
	static const char *const harmless[] = {"prepare", "go", "say", "signal", "logs", "stdio"};

	for (size_t i = 0; i < sizeof(harmless) / sizeof(*harmless); i++)
		if (!strcmp(op, harmless[i]))
			return;
	health.aside_until = loop_now_ms() + SUSPEND_MS;
	if (!health.probe)
		return;
	stop_probe();
	loop_timer(&next, SUSPEND_MS);
}

void health_end_wanted(void)
{
	health.end_wanted = true;
	restart_forget();
}

/* ---- Terminating an unhealthy application ---- */

static void on_kill_timeout(struct timer *t)
{
	(void)t;
	if (run.state == RUN_RUNNING)
		space_kill(&run.space, MAIN_PID, SIGKILL);
}

static void end_unhealthy(const char *why)
{
	run_say("%s is unhealthy: %s, %d times in a row; it will be terminated%s", run.opts.name, why,
		health.failures, run.opts.detach ? " and restarted" : "");
	set_verdict(VERDICT_ENDED, why);
	if (run.opts.detach)
		restart_prepare();
	space_kill(&run.space, MAIN_PID, SIGTERM);
	loop_timer(&killer, TERM_MS);
}

int health_ended_as(int status)
{
	return health.verdict == VERDICT_ENDED && !health.end_wanted ? RUN_EXIT << 8 : status;
}
