// SPDX-License-Identifier: GPL-2.0
#include "spawn.h"

#include <errno.h>
#include <stdlib.h>

static void free_process(uv_handle_t *h)
{
	free(h);
}

static void on_child_exit(uv_process_t *p, int64_t status, int sig)
{
	uv_close((uv_handle_t *)p, free_process);
}

int spawn_detached(uv_loop_t *loop, char **argv, int input)
{
	uv_stdio_container_t stdio[] = {
		{.flags = UV_INHERIT_FD, .data.fd = input},
		{.flags = UV_INHERIT_FD, .data.fd = 2},
		{.flags = UV_INHERIT_FD, .data.fd = 2},
	};
	const uv_process_options_t options = {.exit_cb = on_child_exit,
					      .file = argv[0],
					      .args = argv,
					      .flags = UV_PROCESS_DETACHED,
					      .stdio = stdio,
					      .stdio_count = 3};
	uv_process_t *p = calloc(1, sizeof(*p));
	int err = p ? uv_spawn(loop, p, &options) : -ENOMEM;

	if (err == 0)
		uv_unref((uv_handle_t *)p);
	else if (p)
		uv_close((uv_handle_t *)p, free_process);
	return err;
}
