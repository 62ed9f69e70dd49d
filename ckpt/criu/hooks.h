/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Verifies that the hooks in CRIU (ckpt/preload) have run, because CRIU reports success without most of them. Each hook
 * sets its bit in a word that the worker shares with all of CRIU's processes and threads.
 *
 * A hook has no bit if CRIU fails without it, or if the plugin verifies its result, as it does for the memory.
 */
#ifndef SSI_CKPT_CRIU_HOOKS_H
#define SSI_CKPT_CRIU_HOOKS_H

#include "ckpt/error.h"

/* If this variable is set, CRIU has a memfd with the word as this fd. */
#define HOOKS_ENV "SSI_HOOKS"
constexpr int HOOKS_FD = 9;

enum criu_hook {
	/* CRIU always calls these. */
	HOOK_OPENAT,
	HOOK_PLUGIN_START,
	HOOK_SESSION,
	HOOK_GETPGRP,
	HOOK_UMASK,
	HOOK_BIND,
	HOOK_CONNECT,
	HOOK_SETSOCKOPT,
	HOOK_PTRACE,
	HOOK_PLUGIN_COMPLETION,
	/* These set their bit when they find a mark that the worker has put into the images. */
	HOOK_EPOLL,
	HOOK_EVENTFD,
	HOOK_SOCKETPAIR,
	HOOK_LISTEN,
	HOOK_SHUTDOWN,
	HOOK_COUNT
};

enum criu_hook_stage {
	HOOKS_STARTED,	 /* restore: CRIU waits for its first image */
	HOOKS_RESTORED,	 /* at CRIU_RESTORED, which precedes the switchover */
	HOOKS_COMPLETED, /* at CRIU_COULD_RUN */
	HOOKS_DUMPED,	 /* at CRIU_WRITTEN */
};

/* Begins the record of one CRIU run. Returns the fd for HOOKS_FD, which the caller closes, or -errno. */
[[nodiscard]] int criu_hooks_begin(void);
/* Notes that the images now have a mark for this hook. */
void criu_hooks_require(enum criu_hook hook);
/* Returns 0 if all hooks have run that are due at this stage, or -ELIBACC with a message. */
[[nodiscard]] int criu_hooks_verify(enum criu_hook_stage stage, char error[CKPT_ERROR_MAX]);

#endif
