// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, so that a child subreaper (PR_SET_CHILD_SUBREAPER) gets its orphans
 * back.
 *
 * CRIU restores an orphan whose session leader is gone as the child of a helper, which creates the session
 * and exits. The root process of the images regains its subreaper flag only after that, so the orphan would
 * go to PID 1. This library sets the flag earlier, in the calls with which CRIU sets up the root's session
 * before it has any children. SSI_ADOPTS names a symlink that holds the subreaper's PID; see
 * ckpt/criu/adopt.c.
 */
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/criu/adopt.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/tasks/call_filter.h"
#include "ckpt/preload/terminal.h"

static void adopt(void)
{
	const char *link = getenv(ADOPT_ENV);
	char pid[16] = "";

	hook_record(HOOK_SESSION);
	call_filter_renew();
	if (link && readlink(link, pid, sizeof(pid) - 1) > 0 && atoi(pid) == getpid())
		prctl(PR_SET_CHILD_SUBREAPER, 1);
}

EXPORTED pid_t setsid(void)
{
	pid_t session;

	adopt();
	session = (pid_t)syscall(SYS_setsid);
	terminal_take(session > 0);
	return session;
}

EXPORTED pid_t getsid(pid_t pid)
{
	adopt();
	terminal_take(0);
	return (pid_t)syscall(SYS_getsid, pid);
}
