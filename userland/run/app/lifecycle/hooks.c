// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/lifecycle/hooks.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/lifecycle/aftermath.h"
#include "userland/run/app/lifecycle/command.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/start_record.h"

#define OUTPUT_MAX (16 << 10)

static struct {
	const char *option; /* NULL if idle */
	size_t next;
	char variables[128];
	hooks_done_fn *done;
	pid_t worker;
	int output; /* a file, because a pipe would need a reader while the command runs */
} hooks = {.output = -1};

/* A app_ns_fn. `blob` has a line of variables and the command. fds[0] receives the output, and fds[1] has the start record. */
static int hook_main(const char *blob, const int *fds, int n)
{
	const char *command = strchr(blob, '\n') + 1;
	const bool is_confined = *command == INIT_CONFINED;
	_free_ char *script = nullptr;

	if (n != 2 || start_record_read(fds[1], &run.opts) < 0)
		return 1;
	setsid();
	dup2(fds[0], 1);
	dup2(1, 2);
	close_range(3, ~0U, 0);
	command += is_confined;
	if (*command == INIT_AS_ROOT) {
		run.opts.groups = nullptr;
		command++;
	}
	script = must_format("%.*sexport %.*s; %s", is_confined, &(char){INIT_CONFINED},
			     (int)strcspn(blob, "\n"), blob, command);
	return is_confined ? command_run_confined(&run.opts, script)
			   : command_run(&run.opts, (char *[]){"/bin/sh", "-c", script, nullptr});
}

static void finish(const char *failure)
{
	hooks.option = nullptr;
	hooks.worker = 0;
	close_fd(&hooks.output);
	hooks.output = -1;
	hooks.done(failure);
}

static pid_t start_worker(const char *blob, int record)
{
	const int fds[] = {hooks.output, record};
	pid_t pid = -ENOENT; /* the program has exited, which the supervisor may not have noticed yet */

	if (strcmp(hooks.option, "post-stop") && !aftermath_is_running())
		pid = app_ns_run_function(&run.ns, hook_main, blob, fds, 2, APP_NS_APART | APP_NS_BESIDE);
	return pid == -ENOENT ? app_ns_run_function(&run.ns, hook_main, blob, fds, 2, APP_NS_APART) : pid;
}

static void start_next(void)
{
	json_t *command = json_array_get(json_object_get(run.opts.settings, hooks.option), hooks.next++);
	_free_ char *blob = nullptr;
	_close_ int record = -1;

	if (!command) {
		finish(nullptr);
		return;
	}
	record = start_record_fd();
	close_fd(&hooks.output);
	hooks.output = memfd_create("output", MFD_CLOEXEC);
	blob = must_format("%s\n%s", hooks.variables, json_string_value(command) ?: "");
	hooks.worker = record < 0 ? record : hooks.output < 0 ? -EMFILE : start_worker(blob, record);
	if (hooks.worker < 0)
		finish(strerror(-hooks.worker));
}

void hooks_run(const char *option, const char *variables, hooks_done_fn *done)
{
	hooks_cancel("the application is being stopped");
	hooks.option = option;
	hooks.next = 0;
	snprintf(hooks.variables, sizeof(hooks.variables), "%s", variables);
	hooks.done = done;
	start_next();
}

/* Shows the end of the command's output to the user, and returns its last line. */
static const char *show_output(void)
{
	static char text[OUTPUT_MAX + 1];
	off_t size = lseek(hooks.output, 0, SEEK_END);
	ssize_t n = pread(hooks.output, text, OUTPUT_MAX, size > OUTPUT_MAX ? size - OUTPUT_MAX : 0);
	const char *last = "";

	text[n > 0 ? n : 0] = '\0';
	for (char *rest = text, *line; (line = strsep(&rest, "\n"));)
		if (*line)
			run_say("--%s: %s", hooks.option, last = line);
	return last;
}

void hooks_cancel(const char *why)
{
	if (!hooks.option)
		return;
	app_ns_kill_process(&run.ns, hooks.worker, SIGTERM);
	show_output();
	finish(why);
}

const char *hooks_running(void)
{
	return hooks.option;
}

bool hooks_child_ended(pid_t pid, int status)
{
	char failure[512];
	const char *last;

	if (!hooks.option || pid != hooks.worker)
		return false;
	last = show_output();
	if (status == 0) {
		start_next();
		return true;
	}
	snprintf(failure, sizeof(failure), "the command of --%s exited with status %d%s%.400s", hooks.option,
		 WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status), *last ? ": " : "", last);
	finish(failure);
	return true;
}
