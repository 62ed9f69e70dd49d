// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/pipe_readers.h"

#include <sys/stat.h>

#include "userland/lib/kernel/awaited_pipe.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/pipe_io.h"
#include "userland/streams/unix/pipe/session.h"

constexpr int64_t STEP_NS = 1000000;
constexpr int64_t APP_NS = 5000000;
constexpr size_t FOUND_MAX = 2048; /* the lists must fit into a message between nodes */

static struct dir_entry processes, threads;
static struct running_fd fds; /* of the current process, like `threads` */
static uint64_t scan;
static size_t found;
static bool is_partial; /* the scan covers only one application */

/* ---- one user of a pipe ---- */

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

static void note_user(pid_t pid, int file, int access, bool waits)
{
	struct named_pipe *p = named_pipe_find(pipe_file_of(file));
	struct app_name app;

	if (!p && (access == O_WRONLY || found >= FOUND_MAX))
		return;
	app = app_of_process(pid);
	p = p ?: named_pipe_discover(file, app.text);
	if (!p || p->move != NAMED_SETTLED)
		return;
	if (only_writes(p, app.text, access)) {
		p->written_ms = loop_now();
		note_writer(p, app.text);
		return;
	}
	inlet_close(p);
	found += p->scan != scan;
	p->is_inlet = false;
	p->scan = scan;
	p->reopens |= waits;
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
	if (is_partial && link.st_mode & S_IWUSR) /* only a complete scan tells whether it is the reader */
		return;
	_close_ int file = open(f->path, O_PATH | O_CLOEXEC);

	note_user(f->pid, file,
		  !(link.st_mode & S_IRUSR) ? O_WRONLY
		  : link.st_mode & S_IWUSR  ? O_RDWR
					    : O_RDONLY,
		  false);
}

static void scan_waiting_open(pid_t pid, pid_t thread)
{
	int access;
	_close_ int file = awaited_pipe_open(thread, path_is_remote, &access);

	if (file >= 0 && access == O_RDONLY)
		note_user(pid, file, O_RDONLY, true);
	else if (file >= 0 && found++ < FOUND_MAX)
		named_pipe_note_unread(file, app_of_process(pid).text);
}

static void end_process(void)
{
	running_fds_end(&fds);
	fds = (struct running_fd){};
	dir_end(&threads);
	threads = (struct dir_entry){};
}

static void begin_process(pid_t pid)
{
	end_process();
	if (pid == getpid())
		return;
	fds = running_fds_begin(pid);
	threads.stream = dir_open_proc(pid, "task");
}

/* Examine only one descriptor or thread, because a process may have very many. Return false at the end of the process. */
static bool scan_process_further(void)
{
	if (running_fds_next(&fds))
		scan_fd(&fds);
	else if (!dir_next(&threads, true))
		return false;
	else if (awaited_pipe_exists(threads.number))
		scan_waiting_open(fds.pid, threads.number);
	return true;
}

/* Return false at the end of the scan. */
static bool scan_next(void)
{
	if (scan_process_further())
		return true;
	if (!dir_next(&processes, true))
		return false;
	begin_process(processes.number);
	return true;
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
	LIST_FOREACH(p, &named_pipes, entry)  /* one scan can miss a reader between two opens */
		if (!p->is_inlet && *p->path) /* the scan ignores anonymous pipes */
			p->is_read = p->scan == scan || (p->is_read && p->reopens && p->scan + 1 == scan);
	return true;
}

/* The event loop waits for this scan, so the descriptors are omitted once it has taken long. */
void pipe_readers_scan_app(const char *app)
{
	const int64_t until = clock_read_ns(CLOCK_THREAD_CPUTIME_ID) + APP_NS;
	FILE *pids = app_open_processes(app);
	struct named_pipe *p;

	pipe_readers_cancel();
	scan++;
	found = 0;
	is_partial = true;
	for (int pid; pids && fscanf(pids, "%d", &pid) == 1;) {
		begin_process(pid);
		while (clock_read_ns(CLOCK_THREAD_CPUTIME_ID) < until && running_fds_next(&fds))
			scan_fd(&fds);
		while (dir_next(&threads, true))
			if (awaited_pipe_exists(threads.number))
				scan_waiting_open(pid, threads.number);
	}
	is_partial = false;
	end_process();
	if (pids)
		fclose(pids);
	LIST_FOREACH(p, &named_pipes, entry)
		if (!p->is_inlet && *p->path && !strcmp(p->reader, app))
			p->is_read = p->scan == scan || (p->is_read && p->reopens);
}
