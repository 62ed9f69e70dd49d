// SPDX-License-Identifier: GPL-2.0
#include "spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>

#include "later.h"
#include "userland/lib/util/cleanup.h"

struct child {
	uv_process_t process; /* first, so that the handle's address is that of the allocation */
	struct later *limit;
	unsigned int limit_ms;
	int output;						    /* -1 unless captured */
	void (*done)(void *arg, const struct spawn_result *result); /* NULL once it has been called */
	void *arg;
};

static void finish(struct child *c, int status, const char *failure)
{
	off_t len = c->output < 0 ? 0 : lseek(c->output, 0, SEEK_CUR);
	_free_ char *text = len >= 0 && len <= SPAWN_OUTPUT_MAX ? must(calloc(1, (size_t)len + 1)) : nullptr;
	char none[] = "";

	if (!text || (len && pread(c->output, text, (size_t)len, 0) < 0))
		failure = "wrote output that cannot be read";
	if (c->done)
		take_ptr(c->done)(c->arg, &(struct spawn_result){status, failure, text ?: none});
}

static void on_closed(uv_handle_t *process)
{
	close_fd(&((struct child *)process)->output);
	free(process);
}

static void on_exited(uv_process_t *process, int64_t status, int sig)
{
	struct child *c = (struct child *)process;
	char failure[64];

	snprintf(failure, sizeof(failure), sig ? "was killed by signal %d" : "exited with status %d",
		 sig ?: (int)status);
	deferred_call_cancel(&c->limit);
	uv_close((uv_handle_t *)process, on_closed);
	finish(c, sig ? -1 : (int)status, status || sig ? failure : nullptr);
}

/* Do not wait for the exit: a process that hangs on a file system cannot be killed. */
static void on_limit(void *arg)
{
	struct child *c = arg;
	char failure[64];

	c->limit = nullptr;
	kill(-c->process.pid, SIGKILL);
	snprintf(failure, sizeof(failure), "did not finish within %g s", c->limit_ms / 1000.0);
	finish(c, -1, failure);
}

static int open_input(const char *text)
{
	_close_ int fd = memfd_create("input", MFD_CLOEXEC);

	return fd < 0 || pwrite(fd, text, strlen(text), 0) != (ssize_t)strlen(text) ? -1 : take_fd(fd);
}

static int open_output(void)
{
	_close_ int fd = memfd_create("output", MFD_CLOEXEC | MFD_ALLOW_SEALING);

	return fd < 0 || ftruncate(fd, SPAWN_OUTPUT_MAX) < 0 || fcntl(fd, F_ADD_SEALS, F_SEAL_GROW) < 0
		       ? -1
		       : take_fd(fd);
}

static uv_stdio_container_t inherit(int fd)
{
	return (uv_stdio_container_t){.flags = fd > 0 ? UV_INHERIT_FD : UV_IGNORE, .data.fd = fd};
}

static char **environment_with(char *setting)
{
	size_t count = 0;
	char **env;

	while (environ[count])
		count++;
	env = must(calloc(count + 2, sizeof(*env)));
	env[0] = setting;
	memcpy(env + 1, environ, count * sizeof(*env));
	return env;
}

int spawn_child_process(uv_loop_t *loop, const struct spawn_options *s, struct child **out)
{
	_close_ int input = s->input ? open_input(s->input) : -1;
	_close_ int output = s->output == SPAWN_CAPTURE ? open_output() : -1;
	_free_ char **extended = s->setting ? environment_with(s->setting) : nullptr;
	int log = s->output == SPAWN_SILENT ? -1 : STDERR_FILENO, err;
	uv_stdio_container_t io[] = {inherit(s->input ? input : s->input_fd),
				     inherit(output < 0 ? log : output), inherit(log), inherit(s->third_fd)};
	const uv_process_options_t options = {.file = s->argv[0],
					      .args = s->argv,
					      .env = s->env ?: extended,
					      .cwd = s->env ? "/" : nullptr,
					      .flags = UV_PROCESS_DETACHED,
					      .stdio = io,
					      .stdio_count = s->third_fd ? 4 : 3,
					      .exit_cb = on_exited};
	struct child *c;

	if ((s->input && input < 0) || (s->output == SPAWN_CAPTURE && output < 0))
		return -EMFILE;
	c = must(malloc(sizeof(*c)));
	*c = (struct child){
		.limit_ms = s->limit_ms, .output = take_fd(output), .done = s->done, .arg = s->arg};
	err = uv_spawn(loop, &c->process, &options);
	if (err) {
		uv_close((uv_handle_t *)&c->process, on_closed);
		return err;
	}
	uv_unref((uv_handle_t *)&c->process);
	uv_update_time(loop);
	if (s->limit_ms)
		c->limit = deferred_call_schedule(loop, s->limit_ms, on_limit, c);
	if (out)
		*out = c;
	return 0;
}

void spawn_terminate_and_forget_child(struct child **child)
{
	if (!*child)
		return;
	(*child)->done = nullptr;
	uv_process_kill(&take_ptr(*child)->process, SIGTERM);
}
