// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/absence_guard.h"

#include <glob.h>
#include <poll.h>
#include <sys/fanotify.h>
#include <sys/prctl.h>
#include <sys/stat.h>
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

struct guard {
	int entry, group;
	char dir[PATH_MAX];
	dev_t device;	   /* on which the directory was last seen without its data */
	int64_t needed_ms; /* the time of that, or 0 */
};

static int open_directory(const char *dir, const char *suffix)
{
	_free_ char *path = must_format("%s%s", dir, suffix);
	_close_ int fd = safe_path_open(path, false);

	return fd < 0 ? -1 : openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* A mark is on the inode, so a placeholder gets it under its other names, before it becomes the directory. */
static void add_marks(const struct guard *g)
{
	static const char *const suffixes[] = {DATA_MOVED, DATA_HIDDEN, ""};

	for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
		_close_ int fd = open_directory(g->dir, suffixes[i]);

		if (fd >= 0 && (!*suffixes[i] || data_absent_is(fd)))
			fanotify_mark(g->group, FAN_MARK_ADD, FAN_ACCESS_PERM | FAN_ONDIR, fd, nullptr);
	}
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

static void answer(const struct guard *g)
{
	struct fanotify_event_metadata event;
	struct fanotify_response response;
	bool denies;

	if (read(g->group, &event, sizeof(event)) != sizeof(event) || event.fd < 0)
		return;
	denies = data_absent_is(event.fd) && has_path(event.fd, g->dir) && !may_list(event.pid);
	response = (struct fanotify_response){event.fd, denies ? FAN_DENY : FAN_ALLOW};
	write(g->group, &response, sizeof(response));
	close(event.fd);
}

/* An operator may have removed the sign of absence. Another device means that the disk is not mounted. */
static bool has_become_unneeded(struct guard *g)
{
	_close_ int fd = open_directory(g->dir, "");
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

/* The marks are renewed, because the disk may be mounted later or again. */
static void serve(struct guard *g)
{
	struct stat st;

	while (fstat(g->entry, &st) == 0 && st.st_nlink) {
		if (poll(&(struct pollfd){g->group, POLLIN}, 1, POLL_MS) > 0)
			answer(g);
		add_marks(g);
		if (has_become_unneeded(g))
			data_absent_unregister(g->dir);
	}
}

/* A kernel without them creates the group, and refuses only the mask. No such mark exists, so the call changes nothing. */
static bool has_permission_events(const struct guard *g)
{
	return fanotify_mark(g->group, FAN_MARK_REMOVE, FAN_ACCESS_PERM, g->entry, nullptr) == 0 ||
	       errno != EINVAL;
}

/* The lock announces the guard, so it follows the marks. */
static void guard(const char *entry)
{
	struct guard g = {.entry = open(entry, O_RDWR)};

	if (read(g.entry, g.dir, sizeof(g.dir) - 1) <= 0 || *g.dir != '/')
		return;
	g.group = fanotify_group_open(FAN_CLASS_CONTENT | FAN_NONBLOCK, O_RDONLY);
	if (g.group < 0 || !has_permission_events(&g))
		syslog(LOG_WARNING,
		       "cannot keep backups from reading %s, which lacks the current data: %m; "
		       "use a kernel with CONFIG_FANOTIFY_ACCESS_PERMISSIONS",
		       g.dir);
	if (g.group < 0)
		return;
	add_marks(&g);
	if (fcntl(g.entry, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) == 0)
		serve(&g);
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
		close_range(0, ~0U, 0); /* apt waits for the end of dpkg's output */
		guard(found.gl_pathv[i]);
		_exit(0);
	}
}

void absence_guard_show_placeholder(const char *dir)
{
	char node[DATA_LINK_MAX];

	if (data_dirs_link(dir, node) && data_absent_register(dir)) {
		absence_guard_start_all();
		data_absent_guard(dir);
	}
	data_place_show_placeholder(dir, true);
}
