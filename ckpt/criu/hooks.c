// SPDX-License-Identifier: GPL-2.0
/* The worker's side of hooks.h. ckpt/preload/record.c is the other. */
#include "ckpt/criu/hooks.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

#define BIT(n) (1U << (n))

static const struct {
	const char *name;
	unsigned int stages; /* at which the hook is always due */
} hooks[HOOK_COUNT] = {
	[HOOK_OPENAT] = {"openat64()", BIT(HOOKS_STARTED) | BIT(HOOKS_DUMPED)},
	[HOOK_PLUGIN_START] = {"the plugin's start", BIT(HOOKS_RESTORED)},
	[HOOK_SESSION] = {"setsid() and getsid()", BIT(HOOKS_RESTORED)},
	[HOOK_GETPGRP] = {"getpgrp()", BIT(HOOKS_RESTORED)},
	[HOOK_UMASK] = {"umask()", BIT(HOOKS_RESTORED)},
	[HOOK_BIND] = {"bind()", BIT(HOOKS_RESTORED)},
	[HOOK_CONNECT] = {"connect()", BIT(HOOKS_RESTORED)},
	[HOOK_SETSOCKOPT] = {"setsockopt()", BIT(HOOKS_RESTORED)},
	[HOOK_PTRACE] = {"ptrace()", BIT(HOOKS_COMPLETED) | BIT(HOOKS_DUMPED)},
	[HOOK_PLUGIN_COMPLETION] = {"the plugin's last step", BIT(HOOKS_COMPLETED)},
	[HOOK_EPOLL] = {"epoll_ctl()"},
	[HOOK_EVENTFD] = {"eventfd()"},
	[HOOK_SOCKETPAIR] = {"socketpair()"},
	[HOOK_LISTEN] = {"listen()"},
	[HOOK_SHUTDOWN] = {"shutdown()"},
};

static atomic_uint *have_run;
static unsigned int marked;

int criu_hooks_begin(void)
{
	_close_ int fd = memfd_create("hooks", MFD_CLOEXEC);
	void *word;

	if (fd < 0 || ftruncate(fd, sizeof(*have_run)) < 0)
		return -errno;
	word = mmap(nullptr, sizeof(*have_run), PROT_READ, MAP_SHARED, fd, 0);
	if (word == MAP_FAILED)
		return -errno;
	if (have_run)
		munmap(have_run, sizeof(*have_run));
	have_run = word;
	marked = 0;
	return take_fd(fd);
}

void criu_hooks_require(enum criu_hook hook)
{
	marked |= BIT(hook);
}

int criu_hooks_verify(enum criu_hook_stage stage, char error[CKPT_ERROR_MAX])
{
	for (int i = 0; i < HOOK_COUNT; i++) {
		const bool is_due = hooks[i].stages & BIT(stage) ||
				    (stage == HOOKS_RESTORED && marked & BIT(i));

		if (!is_due || *have_run & BIT(i))
			continue;
		snprintf(error, CKPT_ERROR_MAX,
			 "CRIU has not run netssi's hook in %s, so the application would lose state; use a "
			 "tested "
			 "CRIU, and keep LD_PRELOAD and CRIU_LIBS_DIR in a script that wraps it",
			 hooks[i].name);
		return -ELIBACC;
	}
	return 0;
}
