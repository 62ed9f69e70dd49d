// SPDX-License-Identifier: GPL-2.0
/* This file runs inside CRIU. See fork.h and script.h. */
#include "ckpt/workers/target/fork.h"

#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/task/registers.h"
#include "ckpt/task/remote.h"
#include "ckpt/workers/target/filling.h"
#include "ckpt/workers/target/script.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"

#define LAST_PID "/proc/sys/kernel/ns_last_pid"

static struct workers_image image;
static VECTOR(pid_t) sorted_pids;

struct forking {
	void (*forked)(pid_t parent, pid_t pid);
	char *error;
	struct worker_page_copy_thread filling;
	/* The rest belongs to the present parent. */
	struct tracee_syscall_context parent;
	struct syscall_script_shared_context channel;
	uint64_t instruction;
};

static pid_t pid_of(const struct worker_description *w)
{
	return w->record->task.is.pid;
}

/* ---- loading ---- */

static int open_readers(int images)
{
	_free_ unsigned char *data = nullptr;
	size_t size = 0;

	return criu_image_read_whole_file(images, WORKERS_READERS, &data, &size)
		       ?: size != sizeof(struct worker_readers)
			  ? -EPROTO
			  : worker_open_bpf_iterator_programs((void *)data);
}

int workers_load_descriptions(int images, char error[CKPT_ERROR_MAX])
{
	int err = workers_image_load(&image, images);

	if (err == -ENOENT)
		return 0;
	err = err ?: open_readers(images) ?: worker_file_opener_init(images, &image);
	if (err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot load the descriptions of the worker processes: %s",
			 strerror(-err));
		return err;
	}
	vector_reserve(sorted_pids, 1);
	vector_each(w, image.workers)
		vector_push(sorted_pids, pid_of(w));
	qsort(sorted_pids.at, sorted_pids.n, sizeof(pid_t), compare_ints);
	return 0;
}

bool workers_exist_in_image(void)
{
	return image.workers.n;
}

bool workers_image_contains_pid(pid_t pid)
{
	return sorted_pids.n && bsearch(&pid, sorted_pids.at, sorted_pids.n, sizeof(pid), compare_ints);
}

/* `what` completes "cannot". An earlier message is more precise. */
static int report(const struct forking *f, long err, const char *what, pid_t pid)
{
	if (err < 0 && !*f->error)
		snprintf(f->error, CKPT_ERROR_MAX, "cannot %s process %d: %s", what, pid,
			 strerror((int)-err));
	return err < 0 ? (int)err : 0;
}

/* ---- the parent ---- */

/* Returns this process's fd for the file, which the parent no longer has. */
static int take_from_parent(struct forking *f, long fd)
{
	_close_ int process = pidfd_open(f->parent.tid, 0);
	const int own = fd < 0 ? (int)fd : pidfd_getfd(process, (int)fd, 0), err = -errno;

	remote_call(&f->parent, SYS_close, (unsigned long)fd);
	return own == -1 ? err : own;
}

static long share_memory(struct forking *f)
{
	struct tracee_syscall_context *r = &f->parent;
	const size_t size = f->channel.size;
	const long fd = remote_call(r, SYS_memfd_create,
				    tracee_copy_syscall_argument(r, "script", sizeof("script")), MFD_CLOEXEC);
	long err = fd < 0 ? fd
			  : remote_call(r, SYS_mmap, WORKER_SCRIPT, WORKER_PAGE, PROT_READ | PROT_EXEC,
					MAP_SHARED | MAP_FIXED_NOREPLACE, (unsigned long)fd);
	_close_ int own = -1;

	err = err < 0 ? err
		      : remote_call(r, SYS_mmap, SCRIPT_CALLS, size - WORKER_PAGE, PROT_READ | PROT_WRITE,
				    MAP_SHARED | MAP_FIXED_NOREPLACE, (unsigned long)fd, WORKER_PAGE);
	own = take_from_parent(f, err < 0 ? err : fd);
	if (own < 0)
		return own;
	f->channel.memory = ftruncate(own, (off_t)size) < 0
				    ? MAP_FAILED
				    : mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, own, 0);
	if (f->channel.memory == MAP_FAILED)
		return -errno;
	f->instruction = WORKER_SCRIPT + syscall_interpreter_install(f->channel.memory);
	return 0;
}

static long share_socket(struct forking *f)
{
	const long err = remote_call(&f->parent, SYS_socketpair, AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0,
				     SCRIPT_CALLS);
	const int *ends = (int *)(f->channel.memory + WORKER_PAGE);

	f->channel.their_socket = ends[0];
	f->channel.socket = take_from_parent(f, err ?: ends[1]);
	return f->channel.socket < 0 ? f->channel.socket : 0;
}

static int read_parent(struct forking *f)
{
	return worker_snapshot_read_from_kernel(&f->channel.parent, f->parent.tid, WORKER_IS_STOPPED)
		       ? 0
		       : -ESRCH;
}

static int set_tracer_options(pid_t pid, long more)
{
	return trace(PTRACE_SETOPTIONS, pid, 0, REMOTE_OPTIONS | more) < 0 ? -errno : 0;
}

/*
 * If CRIU is killed, an incomplete family must not run; the children inherit that option. tracee_restore_saved_state() puts back the
 * parent's stack, whose page the children may inherit.
 */
static int prepare_parent(struct forking *f, const struct worker_description *first,
			  const struct worker_description *end)
{
	long err;

	f->parent = (struct tracee_syscall_context){.tid = first->record->task.is.parent};
	f->channel.size = 0;
	f->channel.rseq = (struct __ptrace_rseq_configuration){0};
	trace(PTRACE_GET_RSEQ_CONFIGURATION, f->parent.tid, sizeof(f->channel.rseq), &f->channel.rseq);
	err = set_tracer_options(f->parent.tid, PTRACE_O_EXITKILL) ?: read_parent(f);
	for (; first < end; first++)
		if (f->channel.size < syscall_script_max_size(first, &f->channel.parent))
			f->channel.size = syscall_script_max_size(first, &f->channel.parent);
	err = err ?: share_memory(f) ?: share_socket(f) ?: tracee_restore_saved_state(&f->parent) ?: read_parent(f);
	return report(f, err, "prepare the parent", f->parent.tid);
}

static int release_parent(struct forking *f)
{
	const long err = remote_call(&f->parent, SYS_close, (unsigned long)f->channel.their_socket)
				 ?: remote_call(&f->parent, SYS_munmap, WORKER_SCRIPT, f->channel.size) ?: tracee_restore_saved_state(&f->parent);

	close(f->channel.socket);
	munmap(f->channel.memory, f->channel.size);
	return report(f, err, "put back the state of", f->parent.tid);
}

/* ---- the script ---- */

/* Returns the signal of the stop, or -errno. */
static int await_stop(pid_t pid)
{
	int status;

	if (TEMP_FAILURE_RETRY(waitpid(pid, &status, __WALL)) < 0)
		return -errno;
	return WIFSTOPPED(status) ? WSTOPSIG(status) : -ESRCH;
}

static int set_scheduling(const struct worker_process_record *r)
{
	const struct worker_identity *is = &r->task.is;
	cpu_set_t all;

	memset(&all, 0xff, sizeof(all));
	if (setpriority(PRIO_PROCESS, (id_t)is->pid, is->nice) < 0 ||
	    sched_setscheduler(is->pid, (int)is->policy, &(struct sched_param){(int)is->priority}) < 0 ||
	    (r->flags & WORKER_OWN_CPUS &&
	     sched_setaffinity(is->pid, sizeof(all), &all) < 0)) /* tasks_finish_restore() pins it */
		return -errno;
	return r->flags & WORKER_OWN_OOM_SCORE
		       ? value_write(r->task.oom_score_adj, "/proc/%d/oom_score_adj", is->pid)
		       : 0;
}

/* An unprivileged parent cannot choose a PID, but all other processes of the namespace are stopped. */
static int start_worker(struct forking *f, const struct worker_description *w)
{
	long pid = syscall_script_generate(&f->channel, w, f->error) ?: value_write(pid_of(w) - 1, LAST_PID)
			   ?: remote_call(&f->parent, SYS_clone, CLONE_PTRACE | SIGCHLD);
	int err;

	if (pid > 0)
		f->forked(f->parent.tid, (pid_t)pid);
	err = pid < 0 ? (int)pid : pid != pid_of(w) ? -EEXIST : await_stop((pid_t)pid);
	err = err < 0 ? err : set_scheduling(w->record) ?: syscall_interpreter_start((pid_t)pid, WORKER_SCRIPT, SCRIPT_CALLS);
	return report(f, err, "fork", pid_of(w));
}

static int await_script(struct forking *f, const struct worker_description *w)
{
	const int signal = await_stop(pid_of(w));
	const struct syscall_script_entry *last;
	uint64_t address = 0;
	int64_t result = 0;
	int err = signal < 0	      ? signal
		  : signal != SIGSTOP ? -EFAULT
				      : syscall_interpreter_get_last_call(pid_of(w), &address, &result);

	if (err || address - WORKER_SCRIPT > f->channel.size - sizeof(*last))
		return report(f, err ?: -EFAULT, "set up", pid_of(w));
	last = (const void *)(f->channel.memory + (address - WORKER_SCRIPT));
	if (last->number == CALL_END)
		return 0;
	snprintf(f->error, CKPT_ERROR_MAX,
		 "cannot set up process %d: system call %d with the argument %#llx: %s", pid_of(w),
		 (int)last->number, (unsigned long long)last->arg[0],
		 result < 0 ? strerror((int)-result) : "unexpected result");
	return -EIO;
}

/* ---- the last calls ---- */

static long queue_signal(struct tracee_syscall_context *r, const struct worker_signal *pending)
{
	const unsigned long pid = (unsigned long)r->tid;
	siginfo_t info = {0};
	unsigned long at;

	memcpy(&info, pending->info, sizeof(pending->info));
	at = tracee_copy_syscall_argument(r, &info, sizeof(info));
	return pending->is_shared
		       ? remote_call(r, SYS_rt_sigqueueinfo, pid, (unsigned long)info.si_signo, at)
		       : remote_call(r, SYS_rt_tgsigqueueinfo, pid, pid, (unsigned long)info.si_signo, at);
}

/* The kernel writes to the rseq area from its registration on. The script's SIGSTOP would have discarded a SIGCONT. */
static long finish_thread(const struct forking *f, const struct worker_process_record *w)
{
	struct tracee_syscall_context r = {.tid = w->task.is.pid, .instruction = f->instruction};
	long err = worker_set_thread_context(r.tid, &w->thread);
	int late;

	for (uint32_t i = 0; !err && i < w->task.signals; i++)
		err = queue_signal(&r, &w->task.signal[i]);
	if (!err && w->thread.rseq)
		err = remote_call(&r, SYS_rseq, w->thread.rseq, w->thread.rseq_size, 0,
				  w->thread.rseq_signature);
	err = err ?: remote_call(&r, SYS_munmap, WORKER_SCRIPT, f->channel.size);
	late = tracee_restore_saved_state(&r);
	return err ?: late;
}

static int finish_worker(struct forking *f, const struct worker_description *w)
{
	const int err = page_copy_thread_await_result(&f->filling);

	if (err)
		snprintf(f->error, CKPT_ERROR_MAX, "%s", f->filling.error);
	return report(f, err, "copy the memory of", pid_of(w))
		       ?: report(f, finish_thread(f, w->record), "set the registers and signals of", pid_of(w))
		       ?: worker_verify_against_description(w, &f->channel.parent, f->error);
}

/* ---- all workers ---- */

/* Each worker gets its pages while the next one is forked, and is finished while the next one runs its script. */
static int fork_family(struct forking *f, const struct worker_description *first,
		       const struct worker_description *end)
{
	int err = prepare_parent(f, first, end);

	for (const struct worker_description *w = first; !err && w < end; w++) {
		err = start_worker(f, w) ?: (w > first ? finish_worker(f, w - 1) : 0) ?: await_script(f, w);
		if (!err)
			page_copy_thread_submit_worker_pages(&f->filling, w);
	}
	return err ?: finish_worker(f, end - 1) ?: release_parent(f);
}

static int fork_families(struct forking *f)
{
	int err = 0;

	for (const struct worker_description *first = image.workers.at, *end;
	     !err && first < vector_end(image.workers); first = end) {
		for (end = first; end < vector_end(image.workers) &&
				  end->record->task.is.parent == first->record->task.is.parent;)
			end++;
		err = fork_family(f, first, end);
	}
	for (const struct worker_description *w = image.workers.at; !err && w < vector_end(image.workers);
	     w++)
		err = report(f,
			     set_tracer_options(pid_of(w), 0)
				     ?: set_tracer_options(w->record->task.is.parent, 0),
			     "trace", pid_of(w));
	return err;
}

int workers_fork_from_restored_parents(char *store, size_t store_pages,
				       void (*forked)(pid_t parent, pid_t pid), char error[CKPT_ERROR_MAX])
{
	const long long last_pid = value_read("", 0, LAST_PID);
	struct forking f = {forked, error};
	int err;

	*error = '\0';
	if (!sorted_pids.n)
		return 0;
	/* The thread must not take the PID of a worker. */
	err = value_write(sorted_pids.at[sorted_pids.n - 1], LAST_PID)
		      ?: page_copy_thread_start(&f.filling, store, store_pages);
	if (!report(&f, err, "start the thread that copies the memory of", sorted_pids.at[0])) {
		err = fork_families(&f);
		page_copy_thread_stop(&f.filling);
	}
	value_write(last_pid, LAST_PID);
	worker_file_opener_cleanup();
	worker_snapshot_free(&f.channel.parent);
	return err;
}
