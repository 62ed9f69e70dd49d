// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/lifecycle/public_pid.h"

#include <linux/sched.h>
#include <poll.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/syscall.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/system/installed.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/options/settings.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/node_setup.h"

#define SPARE_PIDS 256 /* a daemon that forks gets one of the following PIDs */
#define ATTEMPTS   100
#define RETRY_MS   20

static void on_holder_exit(struct watch *w, short revents);
static void hold_main_pid(struct timer *t);

static pid_t holder; /* the process that forwards the signals, or 0 */
static struct watch holder_exit = {.events = POLLIN, .fn = on_holder_exit};
static struct timer retry = {.fn = hold_main_pid};
static int attempts;

/* Other programs keep MAIN_PID, with which they migrate without ssi-init. */
static bool may_have_pid_file(void)
{
	return field_true(run.opts.settings, SETTING_UNIT) && !run.ns.nested &&
	       (field_string(run.opts.settings, "pid-file") || lifecycle_is_forking() ||
		lifecycle_is_notify());
}

static bool is_range_free(pid_t first)
{
	for (pid_t pid = first; pid < first + SPARE_PIDS; pid++)
		if (kill(pid, 0) == 0)
			return false;
	return true;
}

/* The daemons of a node have low PIDs, and the workers in the namespace have the highest ones. */
pid_t public_pid_choose(void)
{
	const uint32_t end = (uint32_t)value_read("", 32768, "/proc/sys/kernel/pid_max");
	pid_t pid = 0;

	for (int i = 0; may_have_pid_file() && i < ATTEMPTS && (!pid || !is_range_free(pid)); i++)
		pid = (pid_t)(end / 4 + arc4random_uniform(end / 2));
	return pid;
}

/* The sandbox may already have made the mounted /proc/sys read-only. */
int public_pid_make_next(pid_t pid)
{
	_close_ int fs = fsopen("proc", FSOPEN_CLOEXEC);
	_close_ int proc = fs < 0 || fsconfig(fs, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) < 0
				   ? -1
				   : fsmount(fs, FSMOUNT_CLOEXEC, 0);
	const int err = proc < 0 ? -errno
				 : value_write(pid - 1, "/proc/self/fd/%d/sys/kernel/ns_last_pid", proc);

	if (err)
		dprintf(2, "ssi-run: error: cannot set the PID of %s: %s; run `netctl check`\n",
			run.opts.name, strerror(-err));
	return err;
}

static int reap_holder(void)
{
	const int status = child_wait(holder);

	holder = 0;
	loop_unwatch(&holder_exit);
	close(holder_exit.fd);
	return status;
}

/* The holder cannot forward SIGKILL. The event may be that of an earlier holder, which had the same fd. */
static void on_holder_exit(struct watch *w, short revents)
{
	if (poll(&(struct pollfd){.fd = w->fd, .events = POLLIN}, 1, 0) <= 0)
		return;
	if (reap_holder() == SIGKILL && run.state == RUN_RUNNING)
		app_signal_program(SIGKILL, false);
}

/* The real UID lets the server's user send signals. The holder follows later changes (init/forward.c). */
[[noreturn]] static void exec_holder(int server)
{
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, nullptr);
	setsid();
	dup2(server, STDIN_FILENO);
	run_to_null(1, 2);
	close_range(3, ~0U, 0);
	if (chdir("/") == 0 && syscall(SYS_setresuid, run.opts.uid, 0, 0) == 0)
		execle(installed_helper("ssi-init"), FORWARD_TO_PROCESS, run.opts.name, nullptr,
		       (char *[]){nullptr});
	_exit(1);
}

static int start_holder(pid_t pid)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	_close_ int server = pidfd_open(app_ns_host_pid(pids, pid), 0);
	struct clone_args args = {.flags = CLONE_PIDFD,
				  .pidfd = (uintptr_t)&holder_exit.fd,
				  .exit_signal = SIGCHLD,
				  .set_tid = (uintptr_t)&pid,
				  .set_tid_size = 1};
	long child;

	if (server < 0)
		return -ESRCH;
	if (app_ns_host_pid(pids, pid) == pid)
		return 0;
	child = syscall(SYS_clone3, &args, sizeof(args));
	if (child < 0)
		return -errno;
	if (child == 0)
		exec_holder(server);
	holder = pid;
	loop_watch(&holder_exit);
	return 0;
}

/* ssi-init may not have created the program's process yet, and another owner of the PID may be about to exit. */
static void hold_main_pid(struct timer *t)
{
	const int err = start_holder(lifecycle_main_pid());

	if (err && ++attempts < ATTEMPTS) {
		loop_timer(t, RETRY_MS);
	} else if (err && err != -ESRCH) {
		node_remove_pid_file();
		run_say("warning: PID %d of %s is not available on this node, so tools cannot use its PID "
			"file; "
			"restart the service",
			lifecycle_main_pid(), run.opts.name);
	}
}

/* A server that an earlier release has started has a low PID, and keeps its PID file for its own commands. */
void public_pid_update(void)
{
	if (holder) {
		kill(holder, SIGKILL);
		reap_holder();
	}
	attempts = 0;
	loop_timer(&retry, -1);
	if (may_have_pid_file() && lifecycle_main_pid() > SPARE_PIDS)
		hold_main_pid(&retry);
}
