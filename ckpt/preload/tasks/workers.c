// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU. In a dump, CRIU learns of the children of a stopped process only from /proc. This file stops
 * them first, offers them to the tracker, and omits the workers from that list. CRIU finds the other children
 * stopped as if it had seized them itself.
 */
#include "ckpt/preload/tasks/workers.h"

#include <fcntl.h>
#include <search.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "bpf/migrate/worker_state.h"
#include "ckpt/criu/criu.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/preload/sockets/hide.h"
#include "ckpt/preload/tasks/tracee.h"
#include "ckpt/workers/offer.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/vector.h"

struct pids {
	VECTOR(pid_t) all;
};

struct held {
	pid_t parent, pid;
};
static VECTOR(struct held) held;

/* These are trees of PIDs. */
static void *workers, *offered_parents, *seized;

#define tree_do(operation, tree, pid) operation((void *)(intptr_t)(pid), &(tree), compare_addresses)

/* ---- holding the workers ---- */

void workers_keep_stopped_until_parent_detach(pid_t parent, pid_t pid)
{
	vector_push(held, (struct held){parent, pid});
	must(tree_do(tsearch, workers, pid));
}

void workers_detach_children_of(pid_t parent)
{
	vector_each(w, held) {
		if (w->parent != parent || !w->pid)
			continue;
		blocked_syscall_prepare_restart(w->pid);
		keep_thread_stopped_after_file_unlock(w->pid);
		trace(PTRACE_DETACH, w->pid, 0, 0);
		w->pid = 0;
	}
}

void workers_kill_stopped(void)
{
	vector_each(w, held)
		if (w->pid)
			kill(w->pid, SIGKILL);
	held.n = 0;
}

/* ---- stopping the children ---- */

bool workers_is_ptrace_request_redundant(enum __ptrace_request request, pid_t tid)
{
	if (request == PTRACE_SEIZE)
		return tree_do(tfind, seized, tid);
	return request == PTRACE_INTERRUPT && tree_do(tdelete, seized, tid);
}

static bool is_stop_signal(int signal)
{
	return signal == SIGSTOP || signal == SIGTSTP || signal == SIGTTIN || signal == SIGTTOU;
}

/* The report of the stop stays available for CRIU. Another signal is delivered, as CRIU would do. */
static enum worker_obstacle await_stop(pid_t pid)
{
	siginfo_t info;

	while (waitid(P_PID, (id_t)pid, &info, WEXITED | WSTOPPED | WNOWAIT | __WALL) == 0) {
		if (info.si_code != CLD_TRAPPED && info.si_code != CLD_STOPPED) {
			waitpid(pid, nullptr, __WALL); /* passes the zombie to its parent */
			tree_do(tdelete, seized, pid);
			return WORKER_EXITED;
		}
		if (info.si_status == (PTRACE_EVENT_STOP << 8 | SIGTRAP))
			return WORKER_QUALIFIES;
		if (is_stop_signal(info.si_status & 0x7f))
			break;
		trace(PTRACE_INTERRUPT, pid, 0, 0);
		trace(PTRACE_CONT, pid, 0, info.si_status);
	}
	return WORKER_STOPPED;
}

/* ---- asking the tracker ---- */

static void offer_child(pid_t parent, pid_t pid)
{
	struct worker_candidate_message offer = {
		OFFER_CHILD, parent, pid, tree_do(tfind, seized, pid) ? await_stop(pid) : WORKER_EXITED};

	if (!offer.obstacle)
		blocked_syscall_save_for_thread(pid);
	if (!offer.obstacle && !worker_get_thread_context(pid, &offer.thread))
		offer.obstacle = WORKER_REGISTERS;
	TEMP_FAILURE_RETRY(send(MEMORY_STREAM_FD, &offer, sizeof(offer), MSG_NOSIGNAL));
}

/* A tracker that has failed sends its report instead, which is for the dump worker. */
static void accept_answer(pid_t parent, size_t children)
{
	const size_t size = (children + 1) * sizeof(int32_t);
	_free_ int32_t *answer = must(calloc(1, size));
	ssize_t n = TEMP_FAILURE_RETRY(recvfrom(MEMORY_STREAM_FD, answer, size, MSG_PEEK, nullptr, nullptr));

	if (n <= 0 || *answer != OFFER_ANSWER_MARK)
		return;
	n = TEMP_FAILURE_RETRY(recvfrom(MEMORY_STREAM_FD, answer, size, 0, nullptr, nullptr));
	for (ssize_t i = 1; i < n / (ssize_t)sizeof(*answer); i++) {
		waitpid(answer[i], nullptr, __WALL | WNOHANG); /* CRIU also waits for any process */
		workers_keep_stopped_until_parent_detach(parent, answer[i]);
	}
}

static void offer_family(pid_t parent, const struct pids *children)
{
	vector_each(pid, children->all)
		if (parking_seize(*pid, 0) == 0 && must(tree_do(tsearch, seized, *pid)))
			trace(PTRACE_INTERRUPT, *pid, 0, 0);
	vector_each(pid, children->all)
		offer_child(parent, *pid);
	TEMP_FAILURE_RETRY(send(MEMORY_STREAM_FD, &(char){OFFER_END}, 1, MSG_NOSIGNAL));
	accept_answer(parent, children->all.n);
}

/* ---- the list of the children ---- */

static bool read_children(int dir, const char *path, struct pids *children)
{
	const int fd = (int)syscall(SYS_openat, dir, path, O_RDONLY | O_CLOEXEC);
	_fclose_ FILE *list = fd < 0 ? nullptr : must(fdopen(fd, "r"));
	pid_t pid;

	children->all.n = 0;
	while (list && fscanf(list, "%d", &pid) == 1)
		vector_push(children->all, pid);
	return list;
}

static int list_without_workers(const struct pids *children)
{
	_close_ int fd = memfd_create("children", MFD_CLOEXEC);

	vector_each(pid, children->all)
		if (!tree_do(tfind, workers, *pid) && dprintf(fd, "%d ", *pid) < 0)
			return -1;
	return lseek(fd, 0, SEEK_SET) < 0 ? -1 : take_fd(fd);
}

bool workers_hide_from_proc_children(int dir, const char *path, int *fd)
{
	static struct pids children;
	int tid, end = 0;

	if (sscanf(path, "task/%d/children%n", &tid, &end) != 1 || !end || !getenv(WORKERS_ENV))
		return false;
	if (!tree_do(tfind, offered_parents, tid)) {
		if (!read_children(dir, path, &children) || children.all.n < WORKERS_FAMILY_MIN ||
		    children.all.n > WORKERS_FAMILY_MAX || proc_dir_fd_to_pid(dir, "") != tid)
			return false;
		must(tree_do(tsearch, offered_parents, tid));
		offer_family(tid, &children);
	}
	*fd = read_children(dir, path, &children) ? list_without_workers(&children) : -1;
	return true;
}
