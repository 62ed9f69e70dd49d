// SPDX-License-Identifier: GPL-2.0
/*
 * Delivers notices to the application's processes. Each subscriber has a struct listener, keyed by its
 * namespace PID, which is the same on every node. Its fds are duplicated only while a notice is posted.
 *
 * On the target node, subscribers are looked up while they are still frozen. When they resume, CRIU exits,
 * and the process tree briefly cannot be walked.
 */
#include "userland/run/app/migration_events.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <linux/magic.h>
#include <unistd.h>

#include "ckpt/proc/fds.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/run/system/inbox.h"
#include "userland/run/app/run.h"

#define LISTENERS_MAX		32
#define ANNOUNCEMENT_TIMEOUT_MS 120000 /* an announcement is withdrawn if nothing follows in this time */

struct listener {
	pid_t pid; /* PID in the application's namespace; 0: unused slot */
	int pidfd;
	int page, wake;
	uint64_t token;
	unsigned int limit_ms;
	bool is_told;	  /* of the announced operation */
	int64_t until_ms; /* deadline for NOTICE_READY, or 0 if none is awaited */
};

static struct listener list[LISTENERS_MAX];
static struct watch watch = {.fd = -1};
static struct inbox inbox;
static struct supervisor_request asked; /* pending `notice` request; .conn is 0 if none */
static unsigned int n_told, n_ready;
static int64_t told_at_ms;
static bool announced;	 /* a migration or checkpoint has been announced */
static bool has_ignored; /* a subscriber found no free slot */
static struct timer late, forgotten;

/* ---- Access to a subscriber's fds ---- */

static int dup_remote_fd(int pidfd, int fd)
{
	return pidfd < 0 || fd < 0 ? -EBADF : pidfd_getfd(pidfd, fd, 0);
}

static bool is_eventfd(int fd)
{
	char link[64] = "";

	return readlink(fd_path(fd).text, link, sizeof(link) - 1) > 0 &&
	       strcmp(link, "anon_inode:[eventfd]") == 0;
}

/* Validates the notice page. It must be on tmpfs, because I/O on other files could block the supervisor. */
static bool is_page(int fd, uint64_t token, uint64_t *head)
{
	struct notice_page page;
	struct statfs fs;
	struct stat st;

	if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || fstatfs(fd, &fs) < 0 || fs.f_type != TMPFS_MAGIC ||
	    pread(fd, &page, sizeof(page), 0) != sizeof(page))
		return false;
	*head = page.head;
	return page.magic == NOTICE_MAGIC && page.token == token;
}

static int write_slot(int fd, uint64_t head, enum notice_what what, const char *node)
{
	struct notice_slot slot = {.what = what};
	off_t at = (off_t)(offsetof(struct notice_page, slot) + head % NOTICE_SLOTS * sizeof(slot));

	snprintf(slot.node, sizeof(slot.node), "%s", node);
	head++;
	return pwrite(fd, &slot, sizeof(slot), at) == sizeof(slot) &&
			       pwrite(fd, &head, sizeof(head), offsetof(struct notice_page, head)) ==
				       sizeof(head)
		       ? 0
		       : -EIO;
}

/*
 * Posts a notice. The eventfd must be duplicated before the page; see lib/proto/supervisor/notice.h. Returns -errno if
 * the subscriber is gone.
 */
static int post_notice(const struct listener *l, enum notice_what what, const char *node)
{
	_close_ int wake = dup_remote_fd(l->pidfd, l->wake);
	_close_ int page = wake < 0 ? -1 : dup_remote_fd(l->pidfd, l->page);
	struct pollfd room = {.fd = wake, .events = POLLOUT};
	uint64_t head, one = 1;

	if (page < 0 || !is_eventfd(wake) || !is_page(page, l->token, &head))
		return -ESRCH;
	if (write_slot(page, head, what, node) < 0)
		return -EIO;
	/*
	 * Skip the write if the counter is full: the eventfd is already readable, and the write would
	 * block.
	 */
	if (poll(&room, 1, 0) == 1 && room.revents & POLLOUT && write(wake, &one, sizeof(one)) < 0)
		return -errno;
	return 0;
}

static void listener_drop(struct listener *l)
{
	if (l->pid && l->pidfd >= 0)
		close(l->pidfd);
	*l = (struct listener){0};
}

static void post_to_all(enum notice_what what, const char *node)
{
	for (struct listener *l = list; l < list + LISTENERS_MAX; l++)
		if (l->pid && post_notice(l, what, node) < 0)
			listener_drop(l);
}

/* ---- Messages from subscribers ---- */

static struct listener *listener_find(pid_t pid, uint64_t token)
{
	for (struct listener *l = list; l < list + LISTENERS_MAX; l++)
		if (l->pid == pid && l->token == token)
			return l;
	return nullptr;
}

static void reply_if_all_ready(void)
{
	struct supervisor_request rq = asked;

	for (struct listener *l = list; l < list + LISTENERS_MAX; l++)
		if (l->pid && l->until_ms)
			return;
	loop_timer(&late, -1);
	asked = (struct supervisor_request){0};
	if (rq.conn)
		supervisor_ok(rq, ENCODE(notice_reply, .told = n_told, .ready = n_ready,
					 .ms = (uint64_t)(loop_now_ms() - told_at_ms)));
}

/* Frees the slots of processes that exited without unsubscribing. This is done only when a slot is needed. */
static void drop_ended(void)
{
	for (struct listener *l = list; l < list + LISTENERS_MAX; l++) {
		struct pollfd p = {.fd = l->pidfd, .events = POLLIN};

		if (l->pid && (l->pidfd < 0 || poll(&p, 1, 0) == 1))
			listener_drop(l);
	}
}

static void handle_register(pid_t host_pid, pid_t pid, const struct notice_message *m)
{
	struct listener *l = listener_find(pid, m->token);

	if (!l && !listener_find(0, 0))
		drop_ended();
	if (!l)
		l = listener_find(0, 0);
	if (!l) {
		log_warn("%s: more than %d processes have subscribed to migration notices; ignoring PID %d",
			 run.opts.name, LISTENERS_MAX, pid);
		has_ignored = true;
		return;
	}
	listener_drop(l);
	*l = (struct listener){.pid = pid,
			       .pidfd = pidfd_open(host_pid, 0),
			       .page = m->page,
			       .wake = m->wake,
			       .token = m->token,
			       .limit_ms = m->limit_ms};
	if (post_notice(l, NOTICE_HERE, run.here) < 0)
		listener_drop(l);
}

static void handle_message(pid_t host_pid, const struct notice_message *m)
{
	pid_t pid = process_pid_in_own_namespace(host_pid);
	struct listener *l = listener_find(pid, m->token);

	if (pid && m->op == NOTICE_REGISTER)
		handle_register(host_pid, pid, m);
	else if (l && m->op == NOTICE_LEAVE)
		listener_drop(l);
	else if (l && m->op == NOTICE_READY && l->until_ms) {
		l->until_ms = 0;
		n_ready++;
	}
	if (asked.conn)
		reply_if_all_ready();
}

static void message(struct watch *w, short revents)
{
	struct notice_message m;
	struct ucred from;

	if (inbox_recv(w->fd, &m, sizeof(m), &from) == sizeof(m) && m.magic == NOTICE_MAGIC &&
	    m.token <= INT64_MAX && app_ns_contains_pid(&run.ns, from.pid))
		handle_message(from.pid, &m);
}

int notice_open(void)
{
	int fd;

	if (watch.fd >= 0)
		return 0;
	fd = inbox_open(&inbox, NOTICE_DIR, run.opts.name);
	if (fd < 0)
		return fd;
	watch = (struct watch){.fd = fd, .events = POLLIN, .fn = message};
	loop_watch(&watch);
	setenv(NOTICE_ENV, inbox.path, 1);
	return 0;
}

void notice_close(void)
{
	if (watch.fd < 0)
		return;
	loop_unwatch(&watch);
	close(watch.fd);
	watch.fd = -1;
	unlink(inbox.path);
}

/* ---- Migrations and checkpoints ---- */

unsigned int notice_count(void)
{
	unsigned int n = 0;

	for (struct listener *l = list; l < list + LISTENERS_MAX; l++)
		n += l->pid != 0;
	return n;
}

void notice_check(json_t *notes, bool is_due)
{
	if (has_ignored)
		blockers_add(notes, blocker_new(KIND_NO_NOTICE, 0, -1, "",
						"the application has had more than 32 subscribers to "
						"notices, and the others get none",
						"restart it with fewer subscribers"));
	for (struct listener *l = list; is_due && l < list + LISTENERS_MAX; l++)
		if (l->pid && !(announced && l->is_told))
			blockers_add(notes,
				     blocker_new(KIND_NO_NOTICE, 0, -1, "",
						 "a process that has subscribed to notices was not notified",
						 "try again"));
}

static void check_deadlines(struct timer *t)
{
	int64_t at = loop_now_ms(), next = INT64_MAX;

	for (struct listener *l = list; l < list + LISTENERS_MAX; l++) {
		if (!l->pid || !l->until_ms)
			continue;
		if (l->until_ms <= at) {
			log_warn(
				"%s: process %d did not report within %lld ms that it is ready for migration",
				run.opts.name, l->pid, (long long)(at - told_at_ms));
			l->until_ms = 0;
		} else if (l->until_ms < next) {
			next = l->until_ms;
		}
	}
	if (next < INT64_MAX)
		loop_timer(t, (int)(next - at));
	else
		reply_if_all_ready();
}

static void on_announcement_timeout(struct timer *t)
{
	if (run.migration->is_busy())
		loop_timer(t, ANNOUNCEMENT_TIMEOUT_MS);
	else if (run.state == RUN_RUNNING)
		notice_stayed();
}

void notice_tell(struct supervisor_request rq, const struct notice_request *args)
{
	const char *what = args->what ?: "", *node = args->node ?: "";
	const unsigned int max = args->limit_ms;
	enum notice_what notice = strcmp(what, "saving") ? NOTICE_MOVING : NOTICE_SAVING;

	if (asked.conn || max > INT32_MAX || (notice == NOTICE_MOVING && strcmp(what, "moving"))) {
		supervisor_error(rq, nullptr, "cannot send this notice now; the application's state is %s",
				 run_state_name(run.state));
		return;
	}
	post_to_all(notice, node);
	asked = rq;
	announced = true;
	n_told = n_ready = 0;
	told_at_ms = loop_now_ms();
	for (struct listener *l = list; l < list + LISTENERS_MAX; l++) {
		unsigned int limit = l->limit_ms < max ? l->limit_ms : max;

		l->is_told = l->pid;
		n_told += l->is_told;
		l->until_ms = l->pid && limit ? told_at_ms + limit : 0;
	}
	late.fn = check_deadlines;
	forgotten.fn = on_announcement_timeout;
	loop_timer(&forgotten, ANNOUNCEMENT_TIMEOUT_MS);
	check_deadlines(&late);
}

void notice_stayed(void)
{
	if (!announced)
		return;
	announced = false;
	loop_timer(&forgotten, -1);
	post_to_all(NOTICE_STAYED, run.here);
}

json_t *notice_export(void)
{
	json_t *out = json_array();

	for (struct listener *l = list; l < list + LISTENERS_MAX; l++)
		if (l->pid)
			json_array_append_new(out,
					      json_pack("{si si si sI si}", "pid", l->pid, "page", l->page,
							"wake", l->wake, "token", (json_int_t)l->token,
							"limit_ms", (int)(l->limit_ms & INT32_MAX)));
	return out;
}

void notice_import(json_t *state)
{
	_free_ pid_t *pids = json_array_size(state) ? app_ns_list_pids(&run.ns) : nullptr;
	json_t *o;
	size_t i;

	notice_forget();
	json_array_foreach(state, i, o)
	{
		json_int_t token = 0;
		int limit = 0;
		struct listener l = {0};
		pid_t pid;

		if (i >= LISTENERS_MAX ||
		    json_unpack(o, "{si si si sI si}", "pid", &l.pid, "page", &l.page, "wake", &l.wake,
				"token", &token, "limit_ms", &limit) < 0 ||
		    l.pid <= 0)
			continue;
		pid = app_ns_host_pid(pids, l.pid);
		l.pidfd = pid ? pidfd_open(pid, 0) : -1;
		l.token = (uint64_t)token;
		l.limit_ms = (unsigned int)limit;
		list[i] = l;
	}
}

void notice_arrived(bool kept)
{
	post_to_all(kept ? NOTICE_RESTORED : NOTICE_MOVED, run.here);
}

void notice_forget(void)
{
	for (struct listener *l = list; l < list + LISTENERS_MAX; l++)
		listener_drop(l);
	announced = has_ignored = false;
	loop_timer(&forgotten, -1);
	if (asked.conn)
		reply_if_all_ready();
}
