// SPDX-License-Identifier: GPL-2.0
#include "child.h"

#include <stdio.h>

void placement_spawn_operator_program(uv_loop_t *loop, const char *program, const char *argument,
				      const char *input,
				      void (*done)(void *arg, const struct spawn_result *result), void *arg)
{
	char *argv[] = {(char *)program, (char *)argument, nullptr}, *env[] = {SPAWN_BASE_ENV, nullptr};
	const struct spawn_options s = {argv, env, input, 0, SPAWN_CAPTURE, CHILD_MS, done, arg};
	int err = spawn_child_process(loop, &s, nullptr);
	char failure[96], none[] = "";

	if (!err)
		return;
	snprintf(failure, sizeof(failure), "cannot be started: %s", uv_strerror(err));
	done(arg, &(struct spawn_result){-1, failure, none});
}
