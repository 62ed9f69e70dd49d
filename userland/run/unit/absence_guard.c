// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/absence_guard.h"

#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <sys/fanotify.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <syslog.h>

#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/system/fanotify_group.h"
#include "userland/run/unit/cause.h"

constexpr int POLL_MS = 500;
constexpr int64_t UNNEEDED_MS = 600000; /* much longer than a return that is rolled back */

constexpr int HIDE_S = 2;
constexpr int FIRST_ATTEMPTS = 100; /* to replace the link, one in each millisecond */

struct guard {
	int entry;
	int listings, openings; /* fanotify groups; in one group, the guard would wait for its own open() */
	char dir[PATH_MAX];
	dev_t device;	   /* on which the directory was last seen without its data */
	int64_t needed_ms; /* the time of that, or 0 */
};

static volatile sig_atomic_t is_ending;

static int open_directory(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);

	return fd < 0 ? -1 : openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static bool is_link(const char *path)
{
	return readlink(path, &(char){}, 1) > 0;
}

/*
 * A server that is started by hand must not keep its data in a placeholder. Without a guard, the link is safer, but the
 * scripts of a package would fail on it.
 */
static bool add_marks(void *arg, int fd)
{
	const struct guard *g = arg;
	const bool is_unpackaged = fgetxattr(fd, DATA_UNPACKAGED, nullptr, 0) >= 0;

	if (is_unpackaged)
		fanotify_mark(g->openings, FAN_MARK_ADD, FAN_OPEN_PERM | FAN_EVENT_ON_CHILD, fd, nullptr);
	return fanotify_mark(g->listings, FAN_MARK_ADD, FAN_ACCESS_PERM | FAN_ONDIR, fd, nullptr) == 0 ||
	       !is_unpackaged;
}

/* The marks are renewed, because the disk may be mounted later or again. */
static void renew(struct guard *g)
{
	_close_ int fd = open_directory(g->dir);

	if (fd >= 0)
		add_marks(g, fd);
	else if (is_link(g->dir))
		data_place_show_placeholder(g->dir, add_marks, g);
}

/* netssi must be able to return the data, and an operator to delete the directory. */
static bool may_list(pid_t pid)
{
	_free_ char *link = must_format("/proc/%d/exe", pid);
	char path[PATH_MAX] = "", *name;

	readlink(link, path, sizeof(path) - 1);
	name = basename(path);
	name[strcspn(name, " ")] = '\0'; /* after an upgrade, " (deleted)" follows */
	return !strcmp(name, "netd") || !strcmp(name, "ssi-run") || !strcmp(name, "rm") ||
	       cause_is_package_script(pid);
}

/* An operator may have renamed the directory. */
static bool has_path(int fd, const char *path)
{
	struct stat a, b;

	return fstat(fd, &a) == 0 && stat(path, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static void answer(const struct guard *g, int group)
{
	struct fanotify_event_metadata event;
	struct fanotify_response response;
	bool denies;

	if (read(group, &event, sizeof(event)) != sizeof(event) || event.fd < 0)
		return;
	denies = (group == g->listings ? data_absent_is(event.fd) && has_path(event.fd, g->dir)
				       : lgetxattr(g->dir, DATA_PLACEHOLDER, nullptr, 0) >= 0) &&
		 !may_list(event.pid);
	response = (struct fanotify_response){event.fd, denies ? FAN_DENY : FAN_ALLOW};
	write(group, &response, sizeof(response));
	close(event.fd);
}

/* An operator may have removed the sign of absence. Another device means that the disk is not mounted. */
static bool has_become_unneeded(struct guard *g)
{
	_close_ int fd = open_directory(g->dir);
	_free_ char *parent = must(strndup(g->dir, (size_t)(strrchr(g->dir, '/') + 1 - g->dir)));
	struct stat st;

	if ((fd < 0 ? stat(parent, &st) : fstat(fd, &st)) < 0)
		return false;
	if (fd >= 0 && data_absent_is(fd)) {
		g->device = st.st_dev;
		g->needed_ms = monotonic_ms();
	}
	return g->needed_ms && st.st_dev == g->device && monotonic_ms() - g->needed_ms > UNNEEDED_MS;
}

static void serve(struct guard *g)
{
	struct pollfd groups[] = {{g->listings, POLLIN}, {g->openings, POLLIN}};
	struct stat st;

	while (!is_ending && fstat(g->entry, &st) == 0 && st.st_nlink) {
		if (poll(groups, ARRAY_SIZE(groups), POLL_MS) > 0)
			for (size_t i = 0; i < ARRAY_SIZE(groups); i++)
				if (groups[i].revents)
					answer(g, groups[i].fd);
		renew(g);
		if (has_become_unneeded(g))
			data_absent_unregister(g->dir);
	}
}

/* A kernel without them creates the group, and refuses only the mask. No such mark exists, so the call changes nothing. */
static bool has_permission_events(const struct guard *g)
{
	return fanotify_mark(g->listings, FAN_MARK_REMOVE, FAN_ACCESS_PERM, g->entry, nullptr) == 0 ||
	       errno != EINVAL;
}

static void on_termination(int signal)
{
	is_ending = true;
}

/* The lock announces the guard, so it follows the marks. The link returns first, so that no empty directory is ever listed. */
static void guard(const char *entry)
{
	struct guard g = {.entry = open(entry, O_RDWR)};

	if (flock(g.entry, LOCK_EX | LOCK_NB) < 0 || read(g.entry, g.dir, sizeof(g.dir) - 1) <= 0 ||
	    *g.dir != '/')
		return;
	g.listings = fanotify_group_open(FAN_CLASS_CONTENT | FAN_NONBLOCK, O_RDONLY);
	g.openings = fanotify_group_open(FAN_CLASS_CONTENT | FAN_NONBLOCK, O_RDONLY | O_NONBLOCK);
	if (g.listings < 0 || !has_permission_events(&g))
		syslog(LOG_WARNING,
		       "cannot keep backups from reading %s, which lacks the current data: %m; "
		       "use a kernel with CONFIG_FANOTIFY_ACCESS_PERMISSIONS",
		       g.dir);
	sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_termination}, nullptr);
	renew(&g);
	for (int i = 0; i < FIRST_ATTEMPTS && is_link(g.dir); i++) {
		usleep(1000);
		renew(&g);
	}
	if (fcntl(g.entry, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) < 0)
		return;
	serve(&g);
	alarm(HIDE_S); /* the holder of the directory's lock may be waiting for an answer */
	if (is_ending || access(entry, F_OK) < 0) /* a new entry has a guard of its own */
		data_place_hide_placeholder(g.dir);
}

void absence_guard_start_all(void)
{
	_cleanup_(globfree) glob_t found = {0};

	glob(DATA_ABSENT_ENTRIES, 0, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		if (data_absent_has_guard(found.gl_pathv[i]) || !child_fork_detached())
			continue;
		setsid();
		chdir("/");
		prctl(PR_SET_NAME, "ssi-absent");
		close_range(0, ~0U, 0); /* the caller may wait for the end of the output */
		guard(found.gl_pathv[i]);
		_exit(0);
	}
	for (size_t i = 0; i < found.gl_pathc; i++)
		data_absent_await_guard(found.gl_pathv[i]);
}
