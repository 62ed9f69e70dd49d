// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/bpf/inspect/listener_users.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdio.h>

#include "listener_users.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"

static int iterator = -1;

bool listener_users_prepare(void)
{
	struct listener_users *loaded = light_skeleton_load(listener_users);

	if (loaded)
		iterator = bpf_link_create(loaded->progs.each_listener.prog_fd, 0, BPF_TRACE_ITER, nullptr);
	listener_users__destroy(loaded);
	return iterator >= 0;
}

void listener_users_each(listener_user_fn *fn, void *arg)
{
	FILE *list = fdopen(bpf_iter_create(iterator), "r");
	struct listener_user user;

	if (!list)
		return;
	while (fread(&user, sizeof(user), 1, list) == 1)
		fn(arg, &user);
	fclose(list);
}
