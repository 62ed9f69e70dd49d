// SPDX-License-Identifier: GPL-2.0
/*
 * ssi-run starts a program as a cluster application and supervises it. In the foreground this process is
 * the supervisor; with --detach a child is. netd runs `ssi-run --keeper` on the target node of a migration
 * or restore, and `ssi-run --remote` for a start from another node.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "ckpt/fastpath/probe.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/proto/supervisor/fastpath_probe.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/shadow_wait.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/system/installed.h"
#include "userland/run/app/start/restart.h"
#include "userland/run/migrate/migrate.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/migrate/cgroup_freezer.h"
#include "userland/run/app/control.h"
#include "userland/run/system/history.h"
#include "userland/run/system/logfile.h"
#include "userland/run/system/own_environment.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/app/run.h"
#include "userland/run/system/worker.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/setup/host_name.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/attach.h"
#include "userland/run/claim.h"
#include "userland/run/remote.h"
#include "userland/run/requests.h"
#include "userland/run/service.h"
#include "userland/run/shadow/rounds.h"
#include "userland/run/unit/absence_guard.h"
#include "userland/run/unit/unit.h"
#include "userland/run/app/setup/app_image.h"
#include "userland/run/shadow/inbox.h"

#define DESC_MAX	 (256 << 10)
#define STREAM_RETRY_MS	 1000
#define STDIO_TIMEOUT_MS 30000
#define IMAGE_TIMEOUT_MS 120000

static struct watch signals = {.fd = -1};

/* ---- Signals ---- */

#define STOP_MS 1000

static int64_t stop_by_ms; /* deadline for stopping ourselves after SIGTSTP, or 0 */

static void stop_late(struct timer *t)
{
}

static struct timer stopper = {.fn = stop_late};

static void want_stop(void)
{
	stop_by_ms = loop_now_ms() + STOP_MS;
	loop_timer(&stopper, STOP_MS);
}

/* After SIGTSTP, stops the supervisor once the signal has reached the application, or after STOP_MS. */
static void stop_self(void)
{
	if (stop_by_ms && app_signals_held())
		want_stop(); /* the timeout starts when the signal is forwarded */
	if (!stop_by_ms || app_signals_held() || (relay_signals_wait() && loop_now_ms() < stop_by_ms))
		return;
	stop_by_ms = 0;
	loop_timer(&stopper, -1);
	raise(SIGSTOP);
}

/* A fenced application cannot exit in an orderly way, so the user may insist. Returns true if it was killed. */
static bool kill_if_fenced(void)
{
	static bool told;

	if (!cgroup_is_fenced(run.ns.cgroup))
		return told = false;
	if (told)
		return run.ns.init > 0 && kill(run.ns.init, SIGKILL) == 0;
	run_say("%s is frozen because this node has no lease, and gets the signal when the lease returns; "
		"repeat the signal to kill it now",
		run.opts.name);
	told = true;
	return false;
}

/* Forwards a signal sent to this process or relayed by the user's supervisor on another node. */
static void pass_signal(int sig)
{
	if (run.state == RUN_FROZEN_BY_USER && app_is_term_signal(sig))
		freeze_over(); /* a paused application could not exit */
	app_signal(sig);
}

static void take_signal(int sig)
{
	if (sig == SIGCHLD) {
		app_ns_reap(&run.ns);
		worker_reap_late();
		rounds_wake_workers();
		return;
	}
	if (run.state == RUN_WAITING || (run.state == RUN_STARTING && !app_signals_held())) {
		if (app_is_term_signal(sig))
			run_end(-sig);
		return;
	}
	if (sig == SIGTERM)
		lifecycle_expect_exit();
	if ((sig == SIGTERM || sig == SIGINT) && run.state != RUN_DUMPED && kill_if_fenced())
		return;
	pass_signal(sig);
	if (sig == SIGTSTP)
		want_stop();
	else if (sig == SIGCONT)
		stop_by_ms = 0;
}

static void signal_event(struct watch *w, short revents)
{
	struct signalfd_siginfo si;

	while (read(w->fd, &si, sizeof(si)) == sizeof(si))
		take_signal((int)si.ssi_signo);
}

static void ignore(int sig)
{
	static int n;

	if (signal(sig, SIG_IGN) != SIG_IGN)
		run_ignored[n++] = sig;
}

static void catch_signals(void)
{
	static const int list[] = {SIGTERM, SIGINT,   SIGHUP,  SIGQUIT, SIGUSR1,
				   SIGUSR2, SIGWINCH, SIGCONT, SIGTSTP, SIGCHLD};
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_SIZE(list); i++) {
		struct sigaction old;

		/* Signals ignored by nohup or the shell stay ignored, also for CMD. */
		if (sigaction(list[i], nullptr, &old) == 0 && old.sa_handler == SIG_IGN && list[i] != SIGCHLD)
			continue;
		sigaddset(&set, list[i]);
	}
	signal(SIGCHLD, SIG_DFL);
	sigprocmask(SIG_SETMASK, &set, nullptr);
	signals = (struct watch){
		.fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK), .events = POLLIN, .fn = signal_event};
	loop_watch(&signals);
	ignore(SIGPIPE);
	ignore(SIGTTIN);
	ignore(SIGTTOU);
}

/* ---- Timeouts and stdio events ---- */

/* Waits for images indefinitely while netd is connected, because netd reports an aborted migration. */
static void on_image_timeout(struct timer *t)
{
	json_auto_t *shadow = inbox_status();

	if (run.state != RUN_WAITING)
		return;
	if (shadow || supervisor_has_client()) {
		loop_timer(t, IMAGE_TIMEOUT_MS);
		return;
	}
	log_warn("%s: timed out waiting for images", run.opts.name);
	run_end(1);
}

static void relay_lost(bool spoke)
{
	if (!spoke)
		run.place[0] = '\0'; /* the other end no longer exists */
	/* A migration is in progress. The node that runs the application afterwards gets a new stream. */
	if (run_is_in_transit())
		return;
	supervisor_event(EVENT_OF(stdio_lost, .node = run.place));
}

static void on_stream_retry(struct timer *t)
{
	attach_again();
	if (relay_user_lost() || relay_app_lost())
		relay_lost(true);
}

static void on_stdio_timeout(struct timer *t)
{
	run_end(0);
}

static struct timer image = {.fn = on_image_timeout}, again = {.fn = on_stream_retry},
		    stdio_timeout = {.fn = on_stdio_timeout};

/*
 * Handles a lost stream to the user's supervisor, whose node may be temporarily unreachable. Repeats the
 * "stdio-lost" event until netd provides a stream or reports that the user's supervisor is gone. After the
 * application has exited, this wait times out, except for a job, whose caller outlasts an outage. There is no timeout while a connected user is slow to read
 * the remaining output. The user's supervisor repeats the event too, because its netd may have missed it.
 */
static void update_stdio_timers(void)
{
	bool ended = run.state == RUN_EXITED;
	bool lost = relay_user_lost() && (ended || run_is_live());

	if (!lost && !(run.state == RUN_MOVED && relay_app_lost()))
		loop_timer(&again, -1);
	else if (!again.at_ms)
		loop_timer(&again, STREAM_RETRY_MS);
	if (!lost || !ended || run.opts.job)
		loop_timer(&stdio_timeout, -1);
	else if (!stdio_timeout.at_ms)
		loop_timer(&stdio_timeout, STDIO_TIMEOUT_MS);
}

static const struct relay_events relay_events = {
	.lost = relay_lost,
	.exited = app_ended,
	.signalled = pass_signal,
	.notified = notify_pass,
};

static void prepare(void *arg)
{
	rounds_advance();
	relay_prepare();
	limits_update();
	update_stdio_timers();
	stop_self();
}

/* ---- Run modes: foreground, --detach and --keeper ---- */

/* netd tells the user of an attached application of a blocker instead. */
static void await_shadow(void)
{
	if (!field_int(run.opts.settings, "shadow") || run.opts.supervisor || run.opts.service)
		return;
	fflush(stdout);
	shadow_wait_for_first_check(run.opts.name, nullptr);
}

/*
 * Forks. The child returns and becomes the supervisor. The parent exits when the child is ready or has
 * failed.
 */
static void daemonise(void)
{
	int p[2], status;
	pid_t pid;
	char c;

	if (pipe2(p, O_CLOEXEC) < 0 || (pid = fork()) < 0) {
		log_err("cannot fork into the background: %s; check the limits of processes and memory",
			strerror(errno));
		exit(RUN_EXIT);
	}
	if (pid == 0) {
		/* Close all inherited fds except stdio and the report pipe. */
		run.report = dup2(p[1], 3);
		fcntl(run.report, F_SETFD, FD_CLOEXEC);
		close_range(4, ~0U, 0);
		setsid();
		return;
	}
	close(p[1]);
	if (read(p[0], &c, 1) == 1) {
		if (!run.opts.supervisor)
			printf("%s %s/%s.log\n", run.opts.name, logfile_directory(), run.opts.name);
		await_shadow();
		_exit(print_finish(0, RUN_EXIT));
	}
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	_exit(WIFEXITED(status) ? WEXITSTATUS(status) : RUN_EXIT);
}

static int run_loop(void)
{
	int code = loop_run();

	if (code >= 0)
		return code;
	if (run.opts.remote)
		remote_failed(128 - code);
	/* Die from the same signal as CMD, so that our parent sees the same status. */
	sigset_t none;
	const struct rlimit no_core = {0, 0};

	setrlimit(RLIMIT_CORE, &no_core);
	signal(-code, SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, nullptr);
	kill(getpid(), -code);
	return 128 - code;
}

/*
 * Detects socket activation, which is unsupported: systemd would keep the sockets open, tying their ports
 * to this node.
 */
static bool has_unit_sockets(void)
{
	const char *pid = getenv("LISTEN_PID"), *fds = getenv("LISTEN_FDS");

	return pid && fds && atol(pid) == getpid() && atol(fds) > 0;
}

static int take_start_record(void)
{
	int err;

	if (*run.opts.image_options.reference)
		return app_image_capture();
	if (service_probed_definition())
		return unit_capture_start(&run.opts, service_probed_definition(), false);
	err = run.opts.again ? start_record_read(0, &run.opts) : start_record_capture(&run.opts);
	if (err < 0)
		log_err("%s: cannot record how the application is started: %s%s", run.opts.name,
			strerror(-err), run.opts.again ? "; --again is for use by ssi-run only" : "");
	else if (run.opts.again)
		run_to_null(0, 1);
	return err;
}

/* A restart runs in the process of the previous supervisor, which has left the session already. */
static void leave_session(void)
{
	const struct run_opts *o = &run.opts;

	if (((o->detach || o->remote) && !o->again && cgroup_leave(o->name, lifecycle_stop_ms()) < 0) ||
	    (o->detach && logfile_open(o->name, !o->again) < 0))
		log_warn("%s: cannot leave the current session or open the log file; the application may be "
			 "terminated with the session or lose its output",
			 o->name);
}

/* Returns 0, or an exit code after printing an error. */
static int begin_start(void)
{
	const struct run_opts *o = &run.opts;
	const int code = o->job && !o->remote ? submit_begin() : 0; /* this may replace stderr */

	relay_init(o->detach ? RELAY_LOG : o->remote ? RELAY_AWAY : RELAY_REAL, &relay_events);
	if (o->job && !o->remote)
		return code ?: app_image_claim() < 0 ? RUN_EXIT : 0;
	if (*o->node)
		return submit_begin();
	if (o->remote && !o->detach && remote_attach() < 0)
		return RUN_EXIT;
	return app_prepare() < 0 ? RUN_EXIT : claim_begin();
}

static int supervise(void)
{
	const struct run_opts *o = &run.opts;
	int code;

	if (app_image_begin() < 0 || (o->share && !o->again && !o->service && claim_share_name()))
		return RUN_EXIT;
	own_environment_set();
	host_name_choose();
	logfile_set_job(o->job);
	run.since_ms = realtime_ms();
	if (o->service)
		history_open(o->name);
	if (o->detach && !o->again && !o->remote)
		daemonise();
	catch_signals();
	loop_prepare(prepare, nullptr);
	if (attach_begin(&relay_events))
		return run_loop();
	code = supervisor_listen(&request_handlers);
	if (code < 0) /* see EXIT STATUS in ssi-run(1) */
		return code == -EEXIST || (code == -EADDRINUSE && (submit_is_used() || o->service))
			       ? RUN_TAKEN
			       : RUN_EXIT;
	leave_session();
	code = begin_start();
	if (!code)
		return run_loop();
	run_end(code);
	return code;
}

/* A detached application on another node needs no supervisor here. */
static int run_elsewhere(void)
{
	const int code = submit_begin() ?: run_loop();

	if (!code)
		await_shadow();
	return code;
}

static int run_command(void)
{
	if (has_unit_sockets()) {
		log_err("%s: socket activation is not supported; disable the .socket unit so that the "
			"program opens its sockets itself",
			run.opts.name);
		return RUN_EXIT;
	}
	if (field_int(run.opts.settings, "shadow") && !run.opts.again && !run.opts.service)
		fprintf(stderr, "ssi-run: " SHADOW_NOTE "\n", run.opts.name);
	if (!run.opts.again && !run.opts.detach)
		limits_inherit();
	if (take_start_record() < 0 || (*run.opts.node && !run.opts.job && submit_choose() < 0))
		return RUN_EXIT;
	if (*run.opts.node && !run.opts.job && run.opts.detach)
		return run_elsewhere();
	return supervise();
}

static int run_remote(bool may_enter)
{
	int code;

	run.opts.remote = true;
	code = remote_receive(may_enter) < 0 ? RUN_EXIT : supervise();
	remote_failed(code);
	return code;
}

static json_t *read_description(void)
{
	_free_ char *buf = must(malloc(DESC_MAX));
	size_t len = 0;
	ssize_t n;

	while (len < DESC_MAX && (n = read(0, buf + len, DESC_MAX - len)) > 0)
		len += (size_t)n;
	return json_loadb(buf, len, 0, nullptr);
}

static int run_supervisor(void)
{
	json_t *desc = read_description();
	const char *origin = field_string(desc, "origin");
	const char *home = field_string(desc, "home"); /* absent in the first checkpoints */

	if (!desc || opts_from_json(&run.opts, desc) < 0) {
		log_err("--keeper is for use by netd and requires an application description on stdin");
		return RUN_EXIT;
	}
	snprintf(run.origin, sizeof(run.origin), "%s", origin ? origin : "");
	snprintf(run.home, sizeof(run.home), "%s", home && *home ? home : run.origin);
	own_environment_set();
	host_name_choose();
	logfile_set_job(run.opts.job);
	run.since_ms = field_int(desc, "since") ?: realtime_ms();
	if (run.opts.service)
		history_open(run.opts.name);
	run.user_away = !run.opts.detach;
	run_set_state(RUN_WAITING);
	run_to_null(0, 1);
	daemonise();
	catch_signals();
	if (cgroup_leave(run.opts.name, lifecycle_stop_ms()) < 0 || supervisor_listen(&request_handlers) < 0)
		return RUN_EXIT;
	relay_init(run.opts.detach ? RELAY_LOG : RELAY_AWAY, &relay_events);
	loop_prepare(prepare, nullptr);
	if (notify_open(true) < 0 || app_prepare() < 0) {
		run_end(RUN_EXIT);
		return RUN_EXIT;
	}
	loop_timer(&image, IMAGE_TIMEOUT_MS);
	run_report();
	return run_loop();
}

static int test_criu(const char *option, const char *criu)
{
	char error[CKPT_ERROR_MAX];
	const int err =
		fastpath_self_test_dump_restore(option, criu, installed_helper("ssi-adopt.so"), error);

	if (!err)
		return 0;
	puts(error);
	return err == -ELIBACC ? PROBE_LACKS_HOOKS : 1;
}

int main(int argc, char **argv)
{
	int null, code;

	own_environment_reload(argv);
	log_init("ssi-run", LOG_INFO);
	run.migration = &migrate_hooks;
	fds_lister = open_sockets_and_files;
	print_init("ssi-run", false);
	run.ns.ctl = run.ns.events.fd = -1;
	do /* make sure that fds 0 to 2 are open */
		null = open("/dev/null", O_RDWR);
	while (null >= 0 && null < 3);
	close(null);
	if (argc == 3 && (!strcmp(argv[1], FASTPATH_PROBE_OPTION) || !strcmp(argv[1], HOOKS_PROBE_OPTION)))
		return test_criu(argv[1], argv[2]);
	if (argc == 3 && strcmp(argv[1], UNIT_DESCRIBE_OPTION) == 0)
		return unit_describe_main(argv[2]);
	if (argc >= 2 && strcmp(argv[1], UNIT_BLOCK_OPTION) == 0)
		return unit_block_main(argv + 2);
	if (argc == 2 && strcmp(argv[1], GUARD_OPTION) == 0) {
		absence_guard_start_all();
		return 0;
	}
	if (argc == 4 && strcmp(argv[1], UNIT_ACTION_OPTION) == 0)
		return unit_action_main(argv[2], argv[3]);
	if (argc >= 2 && strcmp(argv[1], "--remote") == 0) { /* netd may add --no-enter */
		code = run_remote(argc == 2);
		restart_if_requested();
		return code;
	}
	switch (service_parse(&run.opts, argc, argv)) {
	case OPTS_DONE:
		return print_finish(0, RUN_EXIT);
	case OPTS_ERROR:
		return RUN_EXIT;
	case OPTS_NOT_FOUND:
		return 127;
	case OPTS_NOT_RUNNABLE:
		return 126;
	case OPTS_RUN:
		break;
	}
	if (geteuid() != 0) {
		log_err("root is required to create namespaces; use sudo, with --user to run CMD as "
			"yourself");
		return RUN_EXIT;
	}
	code = run.opts.supervisor ? run_supervisor() : run_command();
	restart_if_requested();
	return code;
}
