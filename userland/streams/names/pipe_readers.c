// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/pipe_readers.h"

#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "ckpt/images/images.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/vector.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/pipe_io.h"
#include "userland/streams/unix/pipe/session.h"

constexpr int64_t STEP_NS = 1000000;
constexpr int64_t SEARCH_NS = 20000000;
constexpr size_t FOUND_MAX = 2048; /* the lists must fit into a message between nodes */

static struct dir_entry processes, threads;
static struct running_fd fds; /* of the current process, like `threads` */
static uint64_t scan;
static size_t found;

struct app_name {
	char text[STREAMS_APP_MAX];
};

/* Only the slice directly below the root counts, because a user can give any name to a delegated cgroup. */
static struct app_name app_of(pid_t pid)
{
	static const char prefix[] = "0::/" APP_SLICE "/" APP_SCOPE_PREFIX;
	_procfs_ struct procfs file = procfs_open(pid, "cgroup");
	struct app_name app = {};

	while (!*app.text && procfs_next_line(&file)) {
		const char *name = strncmp(file.line, prefix, strlen(prefix)) ? nullptr : file.line,
			   *end = name ? strstr(name, APP_SCOPE_SUFFIX) : nullptr;

		if (end)
			snprintf(app.text, sizeof(app.text), "%.*s", (int)(end - name - (int)strlen(prefix)),
				 name + strlen(prefix));
	}
	app_scope_undo(app.text);
	return app;
}

/* ---- one user of a pipe ---- */

/* CRIU waits on a named pipe for its first image. In a namespace of its own, the reader could make up any path. */
static struct named_pipe *discover(int file, const char *app)
{
	_free_ char *path = pipe_name(file);
	json_auto_t *utf8 = path ? json_string(path) : nullptr;
	struct named_pipe *p;

	if (!utf8 || found >= FOUND_MAX || !strcmp(basename(path), CKPT_FIRST) ||
	    !pipe_path_can_be_offered(path, app))
		return nullptr;
	p = named_pipe_new(file, path, away_app_home_of(app), app, *app ? call_process(app) : 0);
	if (!p->is_offered)
		named_pipe_free(take_ptr(p));
	return p;
}

/* The other node learns the name from the next greeting. A drain needs it. */
static void note_writer(const struct named_pipe *p, const char *app)
{
	struct endpoint *h = p->session;

	if (!h || h->app || !*app || !endpoint_flows(h->state))
		return;
	endpoint_set_app(h, app);
	carrier_unbind(h);
}

/* A writer may open both ends, so that it does not wait for the reader. */
static bool only_writes(const struct named_pipe *p, const char *app, int access)
{
	if (access != O_RDWR)
		return access == O_WRONLY;
	if (!p->is_inlet)
		return p->scan == scan;
	return p->fd >= 0 && strcmp(p->reader, app) && !strcmp(p->home, away_app_home_of(app));
}

static void note_user(pid_t pid, int file, int access)
{
	struct named_pipe *p = named_pipe_find(pipe_file_of(file));
	struct app_name app;

	if (!p && access == O_WRONLY)
		return;
	app = app_of(pid);
	p = p ?: discover(file, app.text);
	if (!p || p->move != NAMED_SETTLED)
		return;
	if (only_writes(p, app.text, access)) {
		note_writer(p, app.text);
		return;
	}
	inlet_close(p);
	found += p->scan != scan;
	p->is_inlet = false;
	p->scan = scan;
	p->id = p->id ?: named_pipe_new_id(p);
	memcpy(p->reader, app.text, sizeof(p->reader));
	memcpy(p->node, requests_node, sizeof(p->node));
	snprintf(p->home, sizeof(p->home), "%s", away_app_home_of(app.text));
}

/* ---- one process ---- */

/* The mode of a link in /proc/PID/fd is the access mode of the open file. */
static void scan_fd(const struct running_fd *f)
{
	struct stat link;
	struct statx st;
	char first = 0;

	if (readlink(f->path, &first, 1) < 1 || first != '/' ||
	    statx(AT_FDCWD, f->path, AT_STATX_DONT_SYNC, STATX_TYPE, &st) < 0 || !S_ISFIFO(st.stx_mode) ||
	    lstat(f->path, &link) < 0 || !(link.st_mode & (S_IRUSR | S_IWUSR)))
		return;
	_close_ int file = open(f->path, O_PATH | O_CLOEXEC);

	note_user(f->pid, file,
		  !(link.st_mode & S_IRUSR) ? O_WRONLY
		  : link.st_mode & S_IWUSR  ? O_RDWR
					    : O_RDONLY);
}

static bool waits_in_open(pid_t thread)
{
	_procfs_ struct procfs file = procfs_open(thread, "wchan");

	return procfs_next_line(&file) &&
	       (strstr(file.line, "wait_for_partner") || strstr(file.line, "fifo_open"));
}

/* `start` is the link in /proc to the directory at which the lookup of `path` begins. */
static int open_unless_remote(const char *start, const char *path)
{
	char dir[PATH_MAX] = "";

	if (readlink(start, dir, sizeof(dir) - 1) < 0)
		return -1;
	_free_ char *whole = must_format("%s/%s", dir, path), *seen = must_format("%s/%s", start, path);

	return path_is_remote(whole) ? -1 : open(seen, O_PATH | O_CLOEXEC);
}

/* A reader that waits for the first writer has no descriptor yet, so the path is taken from its system call. */
static int open_awaited(pid_t thread)
{
	_procfs_ struct procfs call = procfs_open(thread, "syscall");
	_free_ char *memory = must_format("/proc/%d/mem", thread), *start = nullptr;
	_close_ int mem = open(memory, O_RDONLY | O_CLOEXEC);
	char path[PATH_MAX] = "";
	uint64_t dir, at, flags;
	int number;

	if (!procfs_next_line(&call) ||
	    sscanf(call.line, "%d %" SCNx64 " %" SCNx64 " %" SCNx64, &number, &dir, &at, &flags) != 4)
		return -1;
#ifdef SYS_open
	if (number == SYS_open) {
		flags = at;
		at = dir;
		dir = (uint64_t)AT_FDCWD;
		number = SYS_openat;
	}
#endif
	if (number != SYS_openat || flags & O_ACCMODE || pread(mem, path, sizeof(path) - 1, (off_t)at) < 1)
		return -1;
	start = *path == '/'	       ? must_format("/proc/%d/root", thread)
		: (int)dir == AT_FDCWD ? must_format("/proc/%d/cwd", thread)
				       : must_format("/proc/%d/fd/%d", thread, (int)dir);
	return open_unless_remote(start, path);
}

static void scan_waiting_open(pid_t pid, pid_t thread)
{
	_close_ int file = open_awaited(thread);

	if (pipe_is(file))
		note_user(pid, file, O_RDONLY);
}

static void end_process(void)
{
	running_fds_end(&fds);
	fds = (struct running_fd){};
	dir_end(&threads);
	threads = (struct dir_entry){};
}

static bool begin_next_process(void)
{
	end_process();
	if (!dir_next(&processes, true))
		return false;
	if (processes.number != getpid()) {
		fds = running_fds_begin(processes.number);
		threads.stream = dir_open_proc(processes.number, "task");
	}
	return true;
}

/* Examine only one descriptor or thread, because a process may have very many. Return false at the end of the scan. */
static bool scan_next(void)
{
	if (running_fds_next(&fds))
		scan_fd(&fds);
	else if (!dir_next(&threads, true))
		return begin_next_process();
	else if (waits_in_open(threads.number))
		scan_waiting_open(fds.pid, threads.number);
	return true;
}

/* ---- readers that the scan has not found yet ---- */

static VECTOR(struct pipe_file) awaited;

/* The caller cannot wait for a scan, so this search omits the descriptors, and its CPU time is limited. */
static void search_awaited(void)
{
	const int64_t until = clock_read_ns(CLOCK_THREAD_CPUTIME_ID) + SEARCH_NS;

	awaited.n = 0;
	proc_each_process(process) {
		proc_each_thread(thread, process.number) {
			_close_ int file = waits_in_open(thread.number) ? open_awaited(thread.number) : -1;

			if (file >= 0)
				vector_push(awaited, pipe_file_of(file));
			if (clock_read_ns(CLOCK_THREAD_CPUTIME_ID) > until)
				return;
		}
	}
}

bool pipe_readers_wait_for(int file)
{
	static int64_t valid_until; /* one search serves all pipes of a list */
	const struct pipe_file wanted = pipe_file_of(file);

	if (clock_read_ns(CLOCK_MONOTONIC) > valid_until) {
		search_awaited();
		valid_until = clock_read_ns(CLOCK_MONOTONIC) + SEARCH_NS;
	}
	vector_each(other, awaited)
		if (pipe_file_equals(*other, wanted))
			return true;
	return false;
}

/* ---- the scan ---- */

void pipe_readers_cancel(void)
{
	end_process();
	dir_end(&processes);
	processes = (struct dir_entry){};
}

bool pipe_readers_step(void)
{
	const int64_t until = clock_read_ns(CLOCK_MONOTONIC) + STEP_NS;
	struct named_pipe *p;

	if (!processes.stream) {
		processes.stream = opendir("/proc");
		scan++;
		found = 0;
	}
	while (scan_next())
		if (clock_read_ns(CLOCK_MONOTONIC) > until)
			return false;
	pipe_readers_cancel();
	LIST_FOREACH(p, &named_pipes, entry)
		if (!p->is_inlet && *p->path) /* the scan ignores anonymous pipes */
			p->is_read = p->scan == scan;
	return true;
}
