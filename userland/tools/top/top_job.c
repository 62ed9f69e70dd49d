// SPDX-License-Identifier: GPL-2.0
/* Run netctl commands as child processes of `netctl top` and capture their output. */
#include "userland/tools/top/top_job.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/tools/cli/words.h"

static struct {
	pid_t pid; /* 0 if no job is running */
	int output;
	char says[512]; /* the last line of output, which may be incomplete */
	size_t len;
} job = {.output = -1};

static pid_t spawn_netctl(const char *const *words, int *output)
{
	char *argv[WORDS_MAX + 2] = {(char *)"netctl"};
	int p[2], null;
	pid_t pid;

	for (size_t i = 0; i < WORDS_MAX && words[i]; i++)
		argv[i + 1] = (char *)words[i];
	if (pipe2(p, O_CLOEXEC) < 0)
		return -1;
	pid = fork();
	if (pid == 0) {
		null = open("/dev/null", O_RDONLY);
		dup2(null, 0);
		dup2(p[1], 1);
		dup2(p[1], 2);
		setsid(); /* Ctrl-C should stop top, but not the job */
		signal(SIGWINCH, SIG_DFL);
		setenv("NO_COLOR", "1", 1); /* the output is displayed without escape sequences */
		execv("/proc/self/exe", argv);
		_exit(127);
	}
	close(p[1]);
	*output = p[0];
	if (pid < 0)
		close(p[0]);
	return pid;
}

bool top_job_start(const char *const *words)
{
	top_job_last_line();
	if (job.pid)
		return false;
	job.pid = spawn_netctl(words, &job.output);
	job.len = 0;
	job.says[0] = '\0';
	if (job.pid < 0) {
		job.pid = 0;
		return false;
	}
	fcntl(job.output, F_SETFL, O_NONBLOCK);
	return true;
}

/* Append output, keeping only the last line. */
static void append_output(const char *text, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (job.len && job.says[job.len - 1] == '\n')
			job.len = 0;
		if (job.len < sizeof(job.says) - 1)
			job.says[job.len++] = text[i];
	}
	job.says[job.len] = '\0';
}

const char *top_job_last_line(void)
{
	static char line[sizeof(job.says)];
	char text[1024];
	ssize_t n = 1;

	while (job.pid && (n = read(job.output, text, sizeof(text))) > 0)
		append_output(text, (size_t)n);
	if (job.pid && n == 0) {
		close(job.output);
		waitpid(job.pid, nullptr, 0);
		job.pid = 0;
	}
	snprintf(line, sizeof(line), "%.*s", (int)strcspn(job.says, "\n"), job.says);
	return line;
}

char *top_job_output(const char *const *words)
{
	char *text = nullptr, part[4096];
	size_t size;
	FILE *all = must(open_memstream(&text, &size));
	int output = -1;
	pid_t pid = spawn_netctl(words, &output);
	ssize_t n;

	while (pid > 0 && (n = read(output, part, sizeof(part))) > 0)
		fwrite(part, 1, (size_t)n, all);
	if (pid > 0) {
		close(output);
		waitpid(pid, nullptr, 0);
	}
	fclose(all);
	return text;
}
