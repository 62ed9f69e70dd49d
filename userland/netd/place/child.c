// SPDX-License-Identifier: GPL-2.0
/* Input and output are files in memory, so neither side can block the other. */
#include "child.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "userland/lib/util/cleanup.h"

#define OUTPUT_MAX (256 << 10)

struct child {
	uv_process_t process;
	uv_timer_t limit;
	int output;
	child_done_fn *done; /* NULL once it has been called */
	void *arg;
};

static void finish(struct child *c, const char *failure)
{
	off_t len = lseek(c->output, 0, SEEK_CUR);
	_free_ char *text = len >= 0 && len <= OUTPUT_MAX ? calloc(1, (size_t)len + 1) : NULL;
	child_done_fn *done = take_ptr(c->done);
	char none[] = "";

	if (!text || pread(c->output, text, (size_t)len, 0) < 0)
		failure = "wrote output that cannot be read";
	if (done)
		done(c->arg, text ?: none, failure);
}

static void on_limit_closed(uv_handle_t *h)
{
	struct child *c = h->data;

	close(c->output);
	free(c);
}

static void on_process_closed(uv_handle_t *h)
{
	struct child *c = h->data;

	uv_close((uv_handle_t *)&c->limit, on_limit_closed);
}

static void on_exited(uv_process_t *process, int64_t status, int sig)
{
	struct child *c = process->data;
	char failure[64];

	snprintf(failure, sizeof(failure), sig ? "was killed by signal %d" : "exited with status %d",
		 sig ?: (int)status);
	uv_timer_stop(&c->limit);
	uv_close((uv_handle_t *)process, on_process_closed);
	finish(c, status || sig ? failure : NULL);
}

/* Do not wait for the exit: a process that hangs on a file system cannot be killed. */
static void on_limit(uv_timer_t *t)
{
	struct child *c = t->data;

	kill(-c->process.pid, SIGKILL);
	finish(c, "did not finish within 2 s");
}

static int spawn(uv_loop_t *loop, struct child *c, const char *program, const char *argument, int input)
{
	char *args[] = {(char *)program, (char *)argument, NULL};
	char *env[] = {"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", NULL};
	uv_stdio_container_t io[] = {{.flags = UV_INHERIT_FD, .data.fd = input},
				     {.flags = UV_INHERIT_FD, .data.fd = c->output},
				     {.flags = UV_INHERIT_FD, .data.fd = 2}};
	const uv_process_options_t options = {.file = program,
					      .args = args,
					      .env = env,
					      .cwd = "/",
					      .flags = UV_PROCESS_DETACHED,
					      .stdio = io,
					      .stdio_count = 3,
					      .exit_cb = on_exited};

	return uv_spawn(loop, &c->process, &options);
}

void child_run(uv_loop_t *loop, const char *program, const char *argument, const char *input,
	       child_done_fn *done, void *arg)
{
	_close_ int in = memfd_create("input", MFD_CLOEXEC);
	_close_ int out = memfd_create("output", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	_free_ struct child *owned = calloc(1, sizeof(*owned));
	size_t len = input ? strlen(input) : 0;
	struct child *c;
	char failure[96] = "";
	int err;

	if (!owned || pwrite(in, input, len, 0) != (ssize_t)len || ftruncate(out, OUTPUT_MAX) < 0 ||
	    fcntl(out, F_ADD_SEALS, F_SEAL_GROW) < 0) {
		done(arg, failure, "cannot be started: netd is out of memory or file descriptors");
		return;
	}
	c = take_ptr(owned);
	*c = (struct child){.output = take_fd(out), .done = done, .arg = arg};
	uv_timer_init(loop, &c->limit);
	err = spawn(loop, c, program, argument, in);
	c->process.data = c->limit.data = c;
	if (err) {
		snprintf(failure, sizeof(failure), "cannot be started: %s", uv_strerror(err));
		uv_close((uv_handle_t *)&c->process, on_process_closed);
		finish(c, failure);
		return;
	}
	uv_unref((uv_handle_t *)&c->process);
	uv_unref((uv_handle_t *)&c->limit);
	uv_update_time(loop);
	uv_timer_start(&c->limit, on_limit, CHILD_MS, 0);
}
