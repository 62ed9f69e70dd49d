// SPDX-License-Identifier: GPL-2.0
/* Receives the changes that mount marks do not report from ssi-tmpwatch; see bpf/files/names.bpf.c. */
#include <errno.h>
#include <libgen.h>
#include <poll.h>
#include <sys/syscall.h>

#include "userland/lib/bpf/inspect/name_probe.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/proto/supervisor/tmpwatch.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/vector.h"
#include "userland/run/app/run.h"
#include "userland/run/app/start/tmpwatch_start.h"
#include "userland/run/app/written/written_int.h"

constexpr int WATCHER_S = 2; /* time limit for the answer to a drain */
constexpr int ATTEMPTS = 3;  /* ssi-tmpwatch may be killed again meanwhile */

static void on_reports(struct watch *w, short revents);
static void read_batch(struct timer *t);

static struct timer delay = {.fn = read_batch};
static struct watch reports = {.fd = -1, .events = POLLIN, .fn = on_reports};
static struct tmpwatch_subscription subscription;
static unsigned int unanswered, connections;
static VECTOR(struct procfs_mount) mounts; /* these own `root` and `path` */

/* ---- paths ---- */

void names_forget_mounts(void)
{
	vector_each(m, mounts) {
		free(m->root);
		free(m->path);
	}
	mounts.n = 0;
}

void names_add_mount(const struct procfs_mount *m)
{
	vector_push(mounts, (struct procfs_mount){m->id, m->device, must(strdup(m->root[1] ? m->root : "")),
						  must(strdup(m->path[1] ? m->path : ""))});
}

/* A process in another mount namespace uses a copy of a mount. `inner` is empty if it is unknown. */
static const struct procfs_mount *find_mount(const struct name_report *r, const char *inner)
{
	const struct procfs_mount *best = nullptr;

	vector_each(m, mounts) {
		if (m->device != r->device || (*inner && *m->root && !sandbox_path_is_within(inner, m->root)))
			continue;
		if (m->id == r->mount)
			return m;
		if (!best || strlen(m->root) > strlen(best->root))
			best = m;
	}
	return best;
}

static const char *join_components(const struct name_report *r, size_t length, char buffer[PATH_MAX])
{
	char *start = buffer + PATH_MAX - 1;

	*start = '\0';
	for (const char *c = r->components; c < r->components + length; c += strlen(c) + 1) {
		start = memcpy(start - strlen(c), c, strlen(c));
		*--start = '/';
	}
	return start;
}

/* ---- reports ---- */

/* The reported call has the lock of the directory until it has ended. */
static void await_call(const char *path)
{
	_free_ char *copy = must(strdup(path));
	_close_ int dir = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	syscall(SYS_getdents64, dir, &(char){0}, 0);
}

/* A file that is older than the run shows that the call has failed. */
static void record_change(enum name_change change, const char *path)
{
	_close_ int fd = -1;
	struct stat st;

	await_call(path);
	fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fstat(fd, &st) == 0 && change != NAME_OPENED && !watch_has_changed(&st))
		return;
	if (change == NAME_REMOVED)
		record_removal(path);
	else if (fd >= 0 && S_ISDIR(st.st_mode))
		record_directory(path);
	else if (fd >= 0)
		record_file(path, fd, &st);
}

/* A file system that the application's namespace lacks ends with the process that has mounted it. */
static void handle_report(const struct name_report *r, size_t length)
{
	char joined[PATH_MAX], buffer[PATH_MAX];
	const char *inner = join_components(r, length, joined), *path;
	const struct procfs_mount *m = find_mount(r, inner);
	_free_ char *seen = m ? must_format("%s%s", m->path, *inner ? inner + strlen(m->root) : "") : nullptr;
	enum place place;

	if (!seen)
		return;
	path = *seen ? image_node_path(seen, buffer) : WRITTEN_UNKNOWN;
	place = place_of(path);
	if (place == PLACE_OTHER || (place == PLACE_TEMPORARY && r->change != NAME_OPENED) ||
	    place_has_images(path))
		return;
	if (watch_remote_mount(path) || !*inner)
		record_directory(watch_remote_mount(path) ?: path);
	else
		record_change(r->change, path);
}

static void disconnect(void)
{
	loop_timer(&delay, -1);
	reports.events = POLLIN;
	loop_unwatch(&reports);
	close_fd(&reports.fd);
	reports.fd = -1;
	unanswered = 0;
}

/*
 * Returns false if reports are lost. A kernel that refuses the probe has none.
 * COMPAT(0.6): its ssi-tmpwatch answers with one byte, which is zero.
 */
static bool subscribe(void)
{
	_close_ int fd = tmpwatch_hold();
	__u32 number = 0;

	if (send(fd, &subscription, sizeof(subscription), MSG_NOSIGNAL) < 0 ||
	    TEMP_FAILURE_RETRY(recv(fd, &number, sizeof(number), 0)) <= 0)
		return false;
	if (!number)
		return !subscription.earlier;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){WATCHER_S}, sizeof(struct timeval));
	subscription.earlier = number;
	reports.fd = take_fd(fd);
	loop_watch(&reports);
	return true;
}

/* The probe continues without ssi-tmpwatch, so a new one has the reports that the killed one has not sent. */
static void connect_to_watcher(void)
{
	for (int i = 0; i < ATTEMPTS; i++)
		if (subscribe())
			return;
	record_directory(WRITTEN_UNKNOWN);
}

static void reconnect(void)
{
	connections++;
	disconnect();
	connect_to_watcher();
}

/* Returns false if no message has arrived. */
static bool read_message(int flags)
{
	constexpr ssize_t head = offsetof(struct name_report, components);
	struct name_report r;
	const ssize_t n = TEMP_FAILURE_RETRY(recv(reports.fd, &r, sizeof(r), flags));

	if (n >= head)
		handle_report(&r, (size_t)(n - head));
	else if (n == 1 && *(char *)&r == TMPWATCH_LOST)
		record_directory(WRITTEN_UNKNOWN);
	else if (n == 1)
		unanswered--;
	else if (n < 0 && errno == ECONNRESET) /* this error precedes the remaining messages */
		return true;
	else if (reports.fd >= 0 && (n == 0 || errno != EAGAIN))
		reconnect();
	return n > 0;
}

static void read_batch(struct timer *t)
{
	int n = 0;

	places_refresh(nullptr);
	while (n < WATCH_BATCH_MAX && read_message(MSG_DONTWAIT))
		n++;
	if (n == WATCH_BATCH_MAX)
		loop_timer(t, 0);
	else
		reports.events = POLLIN;
	record_changed();
}

static void on_reports(struct watch *w, short revents)
{
	reports.events = 0;
	loop_timer(&delay, WATCH_DELAY_MS);
}

/* A second attempt follows a reconnection. */
void names_drain(void)
{
	for (int i = 0; i < ATTEMPTS && reports.fd >= 0; i++) {
		const unsigned int before = connections;

		if (send(reports.fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && errno == EAGAIN)
			return;
		unanswered++;
		while (unanswered && read_message(0))
			;
		if (connections == before)
			return;
	}
}

void names_end(void)
{
	if (reports.fd >= 0)
		disconnect();
}

/* A service may remove what its earlier runs have created. */
void names_begin(void)
{
	__u64 creator = run.opts.service ? 0 : (__u64)monotonic_ns();

	for (const char *c = run.opts.name; *c; c++)
		creator = (creator ^ (__u8)*c) * 0x100000001b3;
	subscription = (struct tmpwatch_subscription){creator ?: 1, run.ns.init};
	connect_to_watcher();
}
