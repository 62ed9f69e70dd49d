// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/lifecycle/exit_cause.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/run/app/lifecycle/lifecycle.h"
#include "userland/run/app/run.h"
#include "userland/run/system/systemd.h"
#include "userland/run/system/cgroup.h"

#define RECENT_MS      10000	  /* freeing a large memory delays the exit */
#define INITIAL_PID_NS 0xeffffffc /* its inode number */
#define KMSG_MAX       8192	  /* the longest record */

/* The kernel logs the PIDs of the initial PID namespace, which a node in a container cannot see. */
static bool has_kernel_pids(void)
{
	struct stat st;

	return stat("/proc/self/ns/pid", &st) == 0 && st.st_ino == INITIAL_PID_NS;
}

/* The log's clock drifts, so a record's age counts only if its PID cannot be compared. */
static bool names_program(const char *record)
{
	const char *kill = strstr(record, "Killed process ");
	long long at_us;
	int pid;

	if (!kill || sscanf(kill, "Killed process %d", &pid) != 1 ||
	    sscanf(record, "%*u,%*u,%lld", &at_us) != 1)
		return false;
	if (run.main_pid && has_kernel_pids())
		return pid == run.main_pid;
	return llabs(monotonic_ms() - at_us / 1000) < RECENT_MS;
}

static bool kernel_log_has_oom(void)
{
	_close_ int fd = open("/dev/kmsg", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	char record[KMSG_MAX + 1];
	ssize_t n;

	while (fd >= 0 && ((n = read(fd, record, KMSG_MAX)) > 0 || (n < 0 && errno == EPIPE))) {
		record[n > 0 ? n : 0] = '\0';
		if (names_program(record))
			return true;
	}
	return false;
}

/* The cgroup counts OOM kills only if it has the memory controller. */
static bool was_out_of_memory(void)
{
	char dir[1200];

	snprintf(dir, sizeof(dir), "%s/%s", cgroup_mount(), run.ns.cgroup);
	if (*run.ns.cgroup && cgroup_shows(dir, "memory.events", "oom_kill "))
		return !cgroup_shows(dir, "memory.events", "oom_kill 0\n");
	return kernel_log_has_oom();
}

void exit_cause_report(int status, json_t *event)
{
	int sig = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
	bool late = sig == SIGKILL && lifecycle_stop_timed_out();
	bool oom = sig == SIGKILL && !late && run.state != RUN_MOVED && was_out_of_memory();

	json_object_set_new(event, sig ? "signal" : "status", json_integer(sig ?: WEXITSTATUS(status)));
	if (run.opts.service)
		json_object_set_new(event, "shutdown",
				    json_boolean(!oom && run.state != RUN_MOVED && manager_stops()));
	if (late)
		json_object_set_new(event, "stop_timeout", json_true());
	if (oom) {
		json_object_set_new(event, "oom", json_true());
		run_say("%s was killed by the kernel's OOM killer (signal 9); give it more memory, and see "
			"`journalctl -k`",
			run.opts.name);
	} else if (sig && run.opts.detach && !app_is_term_signal(sig)) {
		run_say("%s was killed by signal %d (%s)", run.opts.name, sig, strsignal(sig));
	}
}
