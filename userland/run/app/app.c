// SPDX-License-Identifier: GPL-2.0
/* Starts the application on this node, forwards signals to it and handles its exit. */
#include <errno.h>
#include <fcntl.h>
#include <linux/keyctl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/image/call_filter.h"
#include "userland/lib/image/root.h"
#include "userland/lib/bpf/network/listen_filter.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/lifecycle/aftermath.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/start/data_gate.h"
#include "userland/run/app/health/health.h"
#include "userland/run/app/control.h"
#include "userland/run/app/lifecycle/exit_cause.h"
#include "userland/run/app/lifecycle/hooks.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/setup/host_name.h"
#include "userland/run/app/setup/limits.h"
#include "userland/run/app/setup/local_tcp.h"
#include "userland/run/app/setup/passed_calls.h"
#include "userland/run/app/setup/scope_filters.h"
#include "userland/run/app/start/node_setup.h"
#include "userland/run/system/history.h"
#include "userland/run/app/setup/pid_one.h"
#include "userland/run/app/lifecycle/public_pid.h"
#include "userland/run/system/logfile.h"
#include "userland/run/system/systemd.h"
#include "userland/run/app/migration_events.h"
#include "userland/run/stdio/relay.h"
#include "userland/run/app/start/start_record.h"
#include "userland/run/app/start/start_refresh.h"
#include "userland/run/app/start/tmpwatch_start.h"
#include "userland/run/app/run.h"
#include "userland/run/app/setup/app_image.h"
#include "ckpt/files/created.h"
#include "ckpt/root/mount.h"
#include "userland/lib/image/launch.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/util/system/installed.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/options/volume_option.h"
#include "userland/run/app/localhost/descriptors.h"
#include "userland/run/app/written/written.h"
#include "ckpt/root/app_volume.h"

static pid_t chosen_pid; /* from public_pid_choose(); PID 1 inherits the value */

/* ---- Code that runs in a child of PID 1 ---- */

/*
 * A first start inherits the directory from the supervisor, and on the user's node also the attributes. A
 * restart cannot, and options may have changed both.
 */
static int apply_start_record(const struct run_opts *o)
{
	int err;

	start_record_set_environment();
	if (o->again || o->remote || json_object_size(o->settings))
		start_record_set_attributes(true);
	if (!o->again && !o->image_options.workdir && !volume_option_covers(o, o->cwd))
		return 0;
	err = start_record_enter_directory(o);
	if (err == 0)
		return 0;
	dprintf(2, "ssi-run: error: cannot %s %s in %s: %s; create the directory on this node\n",
		o->again ? "restart" : "start", o->name, o->cwd, strerror(-err));
	return -1;
}

char **app_init_argv(const struct run_opts *o, char *const *cmd)
{
	static char uid[16], gid[16];
	size_t n = 0;
	char **argv;

	while (cmd[n])
		n++;
	argv = must(calloc(n + 5, sizeof(*argv)));
	snprintf(uid, sizeof(uid), o->groups ? "%u" : "-", o->uid);
	snprintf(gid, sizeof(gid), o->groups ? "%u" : "-", o->gid);
	argv[0] = (char *)"ssi-init";
	argv[1] = uid;
	argv[2] = gid;
	argv[3] = o->groups ? o->groups : (char *)"-";
	memcpy(argv + 4, cmd, n * sizeof(*argv));
	return argv;
}

static void set_await(char *const *dirs)
{
	_free_ char *all = must(strdup(*dirs));

	while (*++dirs) {
		_free_ char *before = all;

		all = must_format("%s/%s", before, *dirs);
	}
	setenv(SSI_AWAIT, all, 1);
}

void app_init_pass_privileges(const struct run_opts *o)
{
	char text[32];

	snprintf(text, sizeof(text), "%lld", (long long)field_int(o->settings, "capabilities"));
	unsetenv(INIT_CAPABILITIES);
	if (field_int(o->settings, "capabilities"))
		setenv(INIT_CAPABILITIES, text, 1);
	start_record_pass_sandbox();
}

static void pass_main_question(void)
{
	unsetenv(INIT_ASKS_MAIN);
	if (lifecycle_is_notify() && !run.ns.nested)
		setenv(INIT_ASKS_MAIN, "", 1);
}

static void set_start_instructions(json_t *settings)
{
	json_t *pre = json_object_get(settings, "pre");
	char text[32];

	for (unsigned int i = 0; i <= json_array_size(pre); i++) {
		snprintf(text, sizeof(text), INIT_PRE, i);
		if (i < json_array_size(pre))
			setenv(text, json_string_value(json_array_get(pre, i)) ?: "", 1);
		else
			unsetenv(text);
	}
	unsetenv(INIT_REFRESHES);
	if (start_refresh)
		setenv(INIT_REFRESHES, "", 1);
	unsetenv(INIT_FORKING);
	unsetenv(INIT_REPORT);
	unsetenv(INIT_REOPENS);
	pass_main_question();
	if (lifecycle_is_forking())
		setenv(INIT_FORKING, field_text(settings, "pid-file"), 1);
	else if (lifecycle_needs_notify())
		setenv(INIT_REPORT, "", 1);
	node_remove_pid_file();
}

/* An image's environment must not instruct ssi-init. Its root is mounted where the volumes are. */
static void set_instructions(const struct run_opts *o)
{
	unsetenv(SSI_AWAIT);
	unsetenv(IMAGE_WORKDIR_ENV);
	set_start_instructions(o->settings);
	app_init_pass_privileges(o);
	if (o->image) {
		setenv(IMAGE_WORKDIR_ENV, app_image_workdir(), 1);
		setenv(NOTICE_ENV, ROOT_NOTICE, 1);
		if (getenv("NOTIFY_SOCKET"))
			setenv("NOTIFY_SOCKET", ROOT_NOTIFY, 1);
	}
	if (o->data_node[0])
		set_await(o->image ? (char *[]){ROOT_READY, nullptr} : data_gate_awaited());
}

/*
 * Only a member of a PID namespace can mount its /proc. Until it has one, CRIU mounts its own in the
 * working directory for a dump.
 */
static int prepare_nested(const struct run_opts *o)
{
	char error[CKPT_ERROR_MAX];

	if (o->data_node[0])
		return chdir("/run");
	if (rootfs_mount_proc(0, false, error) == 0)
		return 0;
	dprintf(2, "ssi-run: error: %s\n", error);
	return -1;
}

/*
 * Entry point of the application's first process; `fds` are its stdio. If `blob` begins with '0', there
 * is no input, and stdin is then /dev/null, as for a daemon. A pipe without a writer would not do: some
 * programs, such as smbd -F, take its EOF to mean that their parent has exited, and exit too. The rest of
 * `blob` is run.opts.data_node.
 */
static int root_main(const char *blob, const int *fds, int n_fds)
{
	const struct run_opts *o = &run.opts;
	char **argv = app_init_argv(o, o->cmd);
	int null;

	if (getpid() != (run.ns.nested ? 1 : ROOT_PID) || n_fds < 3)
		return RUN_EXIT;
	setsid();
	prctl(PR_SET_PDEATHSIG, 0);
	if (!o->ipc_host && unshare(CLONE_NEWIPC) < 0)
		return RUN_EXIT;
	for (int i = 0; i < 3; i++)
		if (dup2(fds[i], i) < 0)
			return RUN_EXIT;
	snprintf(run.opts.data_node, sizeof(run.opts.data_node), "%s", blob + 1);
	if (*blob == '0' && (null = open("/dev/null", O_RDONLY)) >= 0)
		dup2(null, 0);
	if (run.ns.nested && prepare_nested(o) < 0)
		return RUN_EXIT;
	close_range(3, ~0U, 0);
	for (size_t i = 0; run_ignored[i]; i++)
		signal(run_ignored[i], SIG_DFL);
	if ((chosen_pid && public_pid_make_next(chosen_pid) < 0) || apply_start_record(o) < 0)
		return RUN_EXIT;
	set_instructions(o);
	if (!o->calls_all)
		calls_hide();
	if (call_filter_install_for_listen(o->name) < 0)
		return RUN_EXIT;
	execv(installed_helper("ssi-init"), argv);
	dprintf(2, "ssi-run: error: %s: %s; reinstall netssi\n", installed_helper("ssi-init"),
		strerror(errno));
	return RUN_EXIT;
}

int app_root_for_restore(const char *blob, const int *fds, int n_fds)
{
	char pid[16], *argv[] = {(char *)"ssi-init", pid, nullptr};

	if (getpid() != ROOT_PID)
		return RUN_EXIT;
	close_range(3, ~0U, 0);
	for (size_t i = 0; run_ignored[i]; i++)
		signal(run_ignored[i], SIG_DFL);
	snprintf(pid, sizeof(pid), "%d", MAIN_PID);
	pass_main_question();
	if (field_true(run.opts.settings, SETTING_SANDBOX))
		setenv(INIT_REOPENS, "", 1);
	execv(installed_helper("ssi-init"), argv);
	return RUN_EXIT;
}

static int restrict_listeners(void)
{
	const char *option = field_string(run.opts.settings, "listen");
	int err = option ? listen_filter_attach(cgroup_mount(), run.ns.cgroup, option) : 0;

	if (err < 0)
		run_say("error: this node cannot enforce --listen for %s: %s; see `netctl check`",
			run.opts.name, strerror(-err));
	return err;
}

/* ---- Code that runs in the supervisor ---- */

/* The name of any other program may be only that of its interpreter, so its earlier runs are unrelated. */
static const struct created_scope *runtime_file_scope(const struct run_opts *o)
{
	static struct created_scope scope;

	scope = (struct created_scope){.is_server = !o->image && (o->service || o->share || o->again ||
								  o->health.what || o->unit_limits),
				       .unit = field_string(o->settings, "replaces"),
				       .directories = json_object_get(o->settings, "directory"),
				       .data = o->data};
	return &scope;
}

int app_prepare(void)
{
	_close_ int watcher = -1;
	int err;

	if (run.ns.init > 0)
		return passed_calls_open() ?: app_ns_set_up(&run.ns) ?: host_name_provide() ?: limits_update();
	if (!run.opts.supervisor && run.state == RUN_STARTING && notify_open(false) < 0)
		return -errno;
	err = app_image_claim() ?: passed_calls_open() ?: notice_open() ?: run.state == RUN_STARTING ? 0 : node_setup();
	if (err < 0)
		return err;
	app_volume =
		(struct app_volume){volume_option_name(&run.opts),
				    run.opts.image ? APP_VOLUME_OF_IMAGE : volume_option_place(&run.opts),
				    run.opts.uid, run.opts.gid};
	run.ns.hostname = host_name_for_namespaces();
	run.ns.nested = run.opts.image && image_root.nested;
	run.ns.own_cgroups = run.opts.image && image_root.layout >= IMAGE_LAYOUT_RUNTIME;
	run.ns.scope = runtime_file_scope(&run.opts);
	run.ns.ended = app_child_ended;
	run.ns.lost = app_lost;
	run.ns.terms.stop_ms = lifecycle_stop_ms();
	run.ns.terms.supervisor_stops = lifecycle_has_stop();
	json_decref(run.ns.terms.filters);
	run.ns.terms.filters = json_incref(json_object_get(run.opts.settings, SETTING_FILTERS));
	limits_get(run.ns.terms.limits);
	if (run.opts.service || run.opts.supervisor) /* they would all share the session keyring of netd */
		syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, nullptr);
	chosen_pid = public_pid_choose();
	watcher = tmpwatch_hold();
	err = app_ns_create(&run.ns, run.opts.name, !run.opts.ipc_host) ?: host_name_provide() ?: limits_update() ?: scope_filters_verify() ?: restrict_listeners();
	if (err < 0)
		app_ns_destroy(&run.ns);
	return err;
}

void app_set_pids(const pid_t *pids)
{
	run.pid = app_ns_host_pid(pids, run.ns.nested ? 1 : ROOT_PID);
	run.main_pid = run.ns.nested || lifecycle_is_forking() ? run.pid
							       : app_ns_host_pid(pids, lifecycle_main_pid());
	if (run.ns.nested && run.pid)
		app_ns_set_first(&run.ns, run.pid);
}

void app_find_pids(void)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);

	app_set_pids(pids);
}

int app_pipes(int child[3])
{
	int err = relay_pipes(run.opts.uid, run.opts.gid, child);

	for (int i = 0; i < 3 && !err; i++)
		app_image_open_pipe(child[i]);
	return err;
}

/*
 * Returns the PID or -errno. A nested process closes its fourth fd once it has mounted /proc, which commands
 * in the image need.
 */
static pid_t start_first(const int stdio[3])
{
	char blob[1 + sizeof(run.opts.data_node)];
	_close_ int mounted = -1;
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	mounted = ends[0];
	/* The parent of the process was forked before netd named the node with the data. */
	snprintf(blob, sizeof(blob), "%c%s", relay_no_input() ? '0' : '1', run.opts.data_node);
	pid = app_ns_run_function(&run.ns, root_main, blob, (int[]){stdio[0], stdio[1], stdio[2], ends[1]}, 4,
				  0);
	close(ends[1]);
	if (run.ns.nested)
		TEMP_FAILURE_RETRY(read(mounted, &(char){0}, 1));
	return pid;
}

int app_start(void)
{
	int child[3] = {-1, -1, -1}, err = data_gate_prepare() ?: app_prepare();

	if (err == 0 && !run.opts.data_node[0] && (err = app_image_mount()) == 0)
		host_name_match_data();
	if (err == 0)
		err = app_pipes(child);
	if (err == 0)
		relay_join_outputs(child);
	if (err == 0)
		relay_direct(run.opts.image ? RELAY_ANY_USER : run.opts.uid, child);
	relay_begin();
	local_tcp_begin();
	if (err == 0) {
		descriptors_begin(nullptr);
		written_begin(run.opts.written);
		err = start_first(child);
	}
	for (int i = 0; i < 3; i++)
		if (child[i] >= 0)
			close(child[i]);
	if (err < 0)
		return err;
	run.ns.first = err;
	node_mark_packaged_data();
	app_find_pids();
	run_set_state(RUN_RUNNING);
	lifecycle_begin(chosen_pid);
	health_begin();
	return 0;
}

/* Only health checks and their restarts use the record, so other applications need no reconstructed one. */
static void reconstruct_start_record(void)
{
	if (!run.opts.health.what || start_record_reconstruct(&run.opts, run.pid, run.main_pid) < 0 ||
	    !start_record_is_uncertain())
		return;
	run.opts.health.served = false;
	run_say("warning: an older release did not record how %s was started, so health commands and "
		"restarts "
		"use a reconstructed environment that may be incomplete; to correct this, stop it and start "
		"it "
		"again with ssi-run",
		run.opts.name);
}

void app_arrived(const char *dir, json_t *health, bool from_checkpoint)
{
	run.drained = false;
	if (!start_record_exists() && start_record_import(dir, &run.opts) < 0)
		reconstruct_start_record();
	lifecycle_import(dir, from_checkpoint);
	health_import(health, from_checkpoint);
	written_reconsider();
}

static int replaced_signal; /* the signal for which PID 1 was killed, or 0 */

int app_signal_program(int sig, bool group)
{
	pid_t pid = run.ns.nested ? run.ns.first : lifecycle_main_pid();
	int instead = run.ns.nested ? pid_one_replacement(run.main_pid, sig) : 0;

	if (aftermath_is_running()) {
		if (sig == SIGKILL && !strcmp(hooks_running() ?: "", "stop"))
			hooks_cancel("the command of --stop was killed");
		return aftermath_signal(sig);
	}
	if (sig == SIGKILL && lifecycle_is_forking()) { /* the daemon may not be known yet */
		app_ns_kill_process(&run.ns, pid, sig);
		pid = ROOT_PID;
	}
	if (instead == SIGKILL && !replaced_signal)
		replaced_signal = sig;
	return app_ns_kill_process(&run.ns, group ? -pid : pid, instead ?: sig);
}

void app_terminate(void)
{
	lifecycle_stop();
}

/* Terminal signals are sent to the whole process group, as a terminal would do. */
static bool from_terminal(int sig)
{
	return sig == SIGINT || sig == SIGQUIT || sig == SIGHUP || sig == SIGWINCH || sig == SIGTSTP ||
	       sig == SIGCONT;
}

static struct {
	bool on;
	int sig[64], n;
} held;

void app_signals_hold(void)
{
	held.on = true;
}

bool app_signals_held(void)
{
	return held.on || run.state == RUN_RESTORED || run.migration->is_returning();
}

void app_signals_release(void)
{
	int n = held.n;

	held.on = false;
	held.n = 0;
	for (int i = 0; i < n; i++)
		app_signal(held.sig[i]);
}

/* As with standard signals, at most one of each number is pending. The last of SIGSTOP and SIGCONT must decide. */
static void hold_signal(int sig)
{
	int kept = 0;

	for (int i = 0; i < held.n; i++)
		if (held.sig[i] != sig)
			held.sig[kept++] = held.sig[i];
	held.n = kept;
	held.sig[held.n++] = sig; /* cannot overflow: there are only 64 signal numbers */
}

bool app_is_term_signal(int sig)
{
	return sig == SIGTERM || sig == SIGINT || sig == SIGHUP || sig == SIGQUIT;
}

/*
 * Returns the reason why a signal is meant for this supervisor only and not for its application on another
 * node, or NULL. Whatever stops the programs of a drained node must not stop the application. Under a service
 * manager, SIGHUP means a reload and not a closed terminal.
 */
static const char *reason_to_leave(int sig)
{
	bool service = getenv("INVOCATION_ID");

	if (run.drained && (sig == SIGTERM || (sig == SIGHUP && !service)))
		return "this node is drained";
	return app_is_term_signal(sig) && service && manager_stops() ? "this machine is shutting down"
								     : nullptr;
}

/*
 * Just after the start, ssi-init has not created the program's process yet. It then takes the signal in the program's place, or
 * forwards it. Only SIGSTOP would stop ssi-init beside a program that has appeared meanwhile.
 */
static void signal_program_or_init(int sig)
{
	if (app_signal_program(sig, false) != -ESRCH || aftermath_is_running())
		return;
	app_ns_kill_process(&run.ns, run.ns.first, sig);
	if (sig == SIGSTOP && app_signal_program(sig, false) == 0)
		app_ns_kill_process(&run.ns, run.ns.first, SIGCONT);
}

void app_signal(int sig)
{
	const char *why;

	if ((app_is_term_signal(sig) && sig != SIGHUP) || sig == SIGKILL)
		health_end_wanted();
	if (app_signals_held()) {
		hold_signal(sig);
		return;
	}
	if (run.state == RUN_STARTING) {
		if (app_is_term_signal(sig) || sig == SIGKILL)
			run_end(-sig);
		return;
	}
	/* The application has exited, and only its unread output keeps the supervisor alive. */
	if (run.state == RUN_MOVED && relay_ends() && app_is_term_signal(sig)) {
		run_end(-sig);
		return;
	}
	/*
	 * Dying from the signal is a clean stop for systemd, and a failure for a caller that needs the
	 * result.
	 */
	if (run.state == RUN_MOVED && (why = reason_to_leave(sig))) {
		run_say("%s continues to run on %s and writes to `netctl logs`; %s", run.opts.name,
			*run.place ? run.place : "another node", why);
		run_end(-sig);
		return;
	}
	if (run.state == RUN_MOVED) {
		relay_send_signal(sig);
		if (run.opts.job && app_is_term_signal(sig)) /* the job may be suspended on a dead node */
			supervisor_event(EVENT_OF(signal));
		return;
	}
	if (lifecycle_defers_signal(sig))
		return;
	if (sig == SIGTERM && lifecycle_has_stop())
		lifecycle_stop();
	else if (!from_terminal(sig) || app_signal_program(sig, true) < 0)
		signal_program_or_init(app_image_signal(sig));
}

static void exit_like_app(void)
{
	const char *lost = relay_output_lost();
	const int status = lost && !run.exit_status ? RUN_EXIT << 8 : run.exit_status;
	const int code = WIFSIGNALED(status) ? -WTERMSIG(status) : WEXITSTATUS(status);

	history_flush();
	if (lost)
		run_say("error: the output of %s is incomplete: %s", run.opts.name, lost);
	logfile_finish(code);
	run_end(code);
}

/*
 * An application that was killed while frozen may already run on the target node, so its foreground
 * supervisor must stay for the user.
 */
static bool killed_frozen(void)
{
	return run.state == RUN_DUMPED && !run.opts.supervisor && !run.opts.detach &&
	       !run.migration->is_checkpoint();
}

/* Handles the exit of the application, either on this node or, in state RUN_MOVED, on another node. */
void app_ended(int status)
{
	json_t *event = json_pack("{ss ss}", "kind", "exited", "state", "exited");
	const bool was_frozen = run_is_in_transit(); /* its files may be migrating */

	/*
	 * If the shutdown of this node killed a migrated application, report a failure to the service
	 * manager on its original node.
	 */
	if (run.user_away && run.state != RUN_MOVED && manager_stops())
		status = RUN_EXIT << 8;
	if (!status && run.opts.detach && relay_output_lost())
		status = RUN_EXIT << 8;
	run.exit_status = status;
	exit_cause_report(status, event);
	if (run.state == RUN_MOVED) { /* the node where it exited has already told netd */
		json_decref(event);
		exit_like_app();
		return;
	}
	run_set_state(killed_frozen() ? RUN_KILLED : RUN_EXITED);
	notice_forget();
	app_ns_destroy(&run.ns);
	written_reconsider();
	json_object_set(event, "written", run.opts.written);
	if (run.state == RUN_EXITED && !was_frozen)
		node_clean_up();
	supervisor_event(event);
	if (run.state == RUN_EXITED)
		app_killed_here();
	run.migration->ended();
}

void app_killed_here(void)
{
	run_set_state(RUN_EXITED);
	relay_freeze(false);
	relay_finish(run.exit_status, exit_like_app);
}

void app_lost(struct app_namespaces *s)
{
	if (run_has_processes()) {
		run_say("%s was killed together with its namespaces", run.opts.name);
		app_ended(SIGKILL);
	}
}

/*
 * Counts the processes that have daemonized into another session. The session leader may have exited, as
 * after a double fork.
 */
static int count_daemonized(void)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	int n = 0;

	for (pid_t *p = pids; p && *p; p++) {
		pid_t session = getsid(*p);

		n += session > 0 && session != run.pid && session != getsid(0);
	}
	return n;
}

/*
 * Adjusts the exit status. If the caller of --detach is still waiting, even a clean exit that leaves
 * daemonized processes counts as a failed start.
 */
static int adjust_exit_status(int status)
{
	int left = status || lifecycle_is_forking() ? 0 : count_daemonized();

	if (left)
		run_say("%s exited, and its background processes were killed; run it in the foreground, or "
			"use --type forking",
			run.opts.name);
	if (run.report < 0 || (!status && !left)) {
		run_report();
		return status;
	}
	if (status && !run.refused)
		run_say("%s exited immediately; see its output in %s", run.opts.name, logfile_path());
	return status ?: RUN_EXIT << 8;
}

void app_child_ended(struct app_namespaces *s, pid_t pid, int status)
{
	if (health_child_ended(pid, status) || hooks_child_ended(pid, status) || pid != run.ns.first)
		return;
	notify_drain();
	status = run.state == RUN_RESTORED ? status : lifecycle_ended(status);
	if (status == SIGKILL && replaced_signal)
		status = replaced_signal;
	if (run.state == RUN_RESTORED)
		run.migration->ended_early(status);
	else if (run_is_resident())
		aftermath_begin(adjust_exit_status(run.refused ? RUN_EXIT << 8 : health_app_exited(status)));
}
