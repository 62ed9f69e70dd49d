// SPDX-License-Identifier: GPL-2.0
/*
 * Waits for the system calls in progress that change memory without a page fault. Direct I/O and
 * process_vm_writev() pin a page first and write to it later, when it may be protected again. The kernel also
 * announces fork() and MADV_REMOVE before it has carried them out. A Linux AIO request outlasts its call.
 */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "ckpt/memory/source/pause.h"
#include "ckpt/memory/source/settle.h"
#include "ckpt/task/aio.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/kernel/running_fds.h"

#define LIMIT_MS    2000
#define USER_TICKS  2
#define STEP_MS	    1
#define AIO_WAIT_MS 50
#define AIO_STEP_US 250

/* ---- system calls ---- */

struct busy_thread {
	pid_t pid, tid;
	uint64_t reads,
		user_ticks; /* at the first look; the ticks also at the last look that found it blocked */
	bool direct;	    /* its process is known to have a descriptor for direct I/O */
};

static bool read_text(const struct busy_thread *t, const char *name, char *text, size_t size)
{
	_close_ int fd = -1;
	char path[64];
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/%s", t->pid, t->tid, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? -1 : read(fd, text, size - 1);
	text[n > 0 ? n : 0] = '\0';
	return n > 0;
}

/* Sockets, pipes and terminals copy their data through the page tables. */
static bool is_storage(const struct busy_thread *t, unsigned long fd)
{
	struct statx st;
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/task/%d/fd/%lu", t->pid, t->tid, fd);
	return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &st) < 0 || S_ISREG(st.stx_mode) ||
	       S_ISBLK(st.stx_mode);
}

enum activity { HARMLESS, RUNNING, IN_CALL };

static enum activity activity_of(const struct busy_thread *t)
{
	unsigned long fd = 0;
	char text[256];
	long number;

	if (!read_text(t, "syscall", text, sizeof(text)))
		return HARMLESS; /* it has exited */
	if (sscanf(text, "%ld %lx", &number, &fd) < 1)
		return RUNNING;
	switch (number) {
	case SYS_read:
	case SYS_readv:
	case SYS_pread64:
	case SYS_preadv:
	case SYS_preadv2:
		return is_storage(t, fd) ? IN_CALL : HARMLESS;
	case SYS_process_vm_writev:
	case SYS_io_destroy:
	case SYS_madvise:
	case SYS_process_madvise:
	case SYS_mmap:
	case SYS_mremap:
	case SYS_munmap:
#ifdef SYS_fork
	case SYS_fork:
#endif
	case SYS_clone:
	case SYS_clone3:
		return IN_CALL;
	default:
		return HARMLESS;
	}
}

static uint64_t completed_reads(const struct busy_thread *t)
{
	char text[512];
	const char *reads = read_text(t, "io", text, sizeof(text)) ? strstr(text, "syscr: ") : nullptr;

	return reads ? strtoull(reads + strlen("syscr: "), nullptr, 10) : 0;
}

static uint64_t user_ticks(const struct busy_thread *t)
{
	struct procfs_stat stat = {0};
	char text[1024];

	if (read_text(t, "stat", text, sizeof(text)))
		procfs_parse_stat(text, &stat);
	return stat.user_ticks;
}

static bool has_direct_descriptor(const struct busy_thread *t)
{
	char path[64], text[128];
	unsigned int flags;

	running_each_fd(e, t->pid) {
		snprintf(path, sizeof(path), "fdinfo/%d", e.number);
		if (read_text(t, path, text, sizeof(text)) &&
		    sscanf(text, "pos: %*d flags: %o", &flags) == 1 && flags & O_DIRECT)
			return true;
	}
	return false;
}

/*
 * A thread that has run for more than a whole tick without blocking has finished a copy that the CPU makes.
 * That proves nothing about a device, because the user time in stat is scaled and also grows in the kernel.
 */
static bool has_left_call(struct busy_thread *t)
{
	const uint64_t ticks = user_ticks(t);
	const enum activity activity = activity_of(t);

	if (activity == HARMLESS || completed_reads(t) != t->reads)
		return true;
	if (activity == IN_CALL)
		t->user_ticks = user_ticks(t);
	if (activity != RUNNING || ticks < t->user_ticks + USER_TICKS)
		return false;
	t->direct = t->direct || has_direct_descriptor(t);
	return !t->direct;
}

static size_t list_busy(const pid_t *pids, struct busy_thread **list)
{
	size_t n = 0, size = 0;

	for (; *pids; pids++) {
		proc_each_thread(e, *pids) {
			struct busy_thread t = {*pids, e.number};

			if (activity_of(&t) == HARMLESS)
				continue;
			t.reads = completed_reads(&t);
			t.user_ticks = user_ticks(&t);
			*list = grow(*list, &size, n * sizeof(t), sizeof(t));
			(*list)[n++] = t;
		}
	}
	return n;
}

bool wait_for_running_syscalls_to_finish(const pid_t *pids, bool (*interrupted)(int wait_ms))
{
	const int64_t limit = monotonic_ms() + LIMIT_MS;
	_free_ struct busy_thread *busy = nullptr;
	size_t n = list_busy(pids, &busy);

	while (n && monotonic_ms() < limit && !interrupted(STEP_MS))
		for (size_t i = n; i--;)
			if (has_left_call(&busy[i]))
				busy[i] = busy[--n];
	return !n;
}

/* ---- Linux AIO ---- */

static bool await_requests(const struct paused_process *process, int *fds, int n)
{
	char error[CKPT_ERROR_MAX];

	return aio_await_idle(process->pid, error) == 0;
}

/* Requests complete in any order, so only an empty queue proves that the old ones have. */
bool wait_for_aio_requests(const pid_t *pids, enum aio_patience patience)
{
	const int64_t limit = monotonic_ms() + (patience == AIO_LOOK ? 0 : AIO_WAIT_MS);

	while (pids && *pids) {
		if (aio_is_idle(*pids))
			pids++;
		else if (monotonic_ms() < limit)
			usleep(AIO_STEP_US);
		else if (patience != AIO_PAUSE ||
			 !pause_process_and_run_as_tracer(*pids++, await_requests, nullptr, 0))
			return false;
	}
	return true;
}
