// SPDX-License-Identifier: GPL-2.0
#include <spawn.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "volume.h"

static char last_line[256]; /* of the last program's output */

int fail(const char *fmt, ...)
{
	static bool has_failed;
	va_list ap;

	va_start(ap, fmt);
	if (!has_failed) {
		vprintf(fmt, ap);
		putchar('\n');
	}
	va_end(ap);
	has_failed = true;
	return -1;
}

static void read_last_line(FILE *f)
{
	char line[sizeof(last_line)];

	rewind(f);
	for (*last_line = '\0'; fgets(line, sizeof(line), f);)
		sscanf(line, " %255[^\n]", last_line);
}

int tool_status(const char *const *argv)
{
	_fclose_ FILE *output = must(fdopen(memfd_create("output", MFD_CLOEXEC), "r"));
	posix_spawn_file_actions_t actions;
	int err, status = -1;
	pid_t pid;

	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, fileno(output), STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, fileno(output), STDERR_FILENO);
	err = posix_spawnp(&pid, *argv, &actions, NULL, (char *const *)argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	if (err) {
		snprintf(last_line, sizeof(last_line), "%s", strerror(err));
		return 127;
	}
	TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
	read_last_line(output);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128;
}

const char *tool_last_line(void)
{
	return last_line;
}

int tool_run(const char *const *argv)
{
	return tool_status(argv) ? fail("%s failed: %s", *argv, last_line) : 0;
}

int replace_symlink(const char *target, const char *path)
{
	unlink(path);
	return symlink(target, path) < 0 ? fail("cannot create %s: %m", path) : 0;
}
