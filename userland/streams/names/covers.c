// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/covers.h"

#include <errno.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "ckpt/job.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/io/as_user.h"

struct member {
	LIST_ENTRY(member) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX];
	struct stat root;
	bool is_alone; /* it shares its file system with nobody */
};

static LIST_HEAD(, member) members = LIST_HEAD_INITIALIZER(members);

static bool has_root(const struct member *m, const struct stat *st)
{
	return m->root.st_dev == st->st_dev && m->root.st_ino == st->st_ino;
}

/* Return 0 if the application has exited, or runs again with another file system. */
static pid_t process_of(const struct member *m)
{
	const pid_t pid = call_process(m->app);
	_free_ char *path = must_format("/proc/%d/root" HOME_NAMES_TMPFS, pid);
	struct stat st;

	if (!pid || path_is_remote_for(pid, HOME_NAMES_TMPFS))
		return 0;
	return lstat(path, &st) == 0 && has_root(m, &st) ? pid : 0;
}

static struct member *find(const char *app)
{
	struct member *m = LIST_FIRST(&members);

	while (m && strcmp(m->app, app))
		m = LIST_NEXT(m, entry);
	return m;
}

static struct member *find_neighbour(const char *app, const char *home)
{
	struct member *m = LIST_FIRST(&members);

	while (m && (m->is_alone || strcmp(m->home, home) || !strcmp(m->app, app) || !process_of(m)))
		m = LIST_NEXT(m, entry);
	return m;
}

struct copying {
	const struct member *member;
	pid_t pid;
};

/* A mount can be copied only within its namespace, so this runs in a child. The process may have changed that namespace. */
static int copy_mount(void *copying)
{
	const struct copying *c = copying;
	_free_ char *path = must_format("/proc/%d/ns/mnt", c->pid);
	_close_ int space = open(path, O_RDONLY | O_CLOEXEC), copy = -1;
	struct mount_attr attr = {.attr_clr = MOUNT_ATTR_RDONLY, .propagation = MS_PRIVATE};
	struct stat st;

	if (space < 0 || setns(space, CLONE_NEWNS) < 0)
		return -ESRCH;
	copy = open_tree(AT_FDCWD, HOME_NAMES_TMPFS, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	return fstat(copy, &st) < 0 || !has_root(c->member, &st) ||
			       mount_setattr(copy, "", AT_EMPTY_PATH, &attr, sizeof(attr)) < 0
		       ? -ESRCH
		       : take_fd(copy);
}

/* The joining application's own directory is from an earlier stay. */
static void remove_departed(int root, const char *joining)
{
	_close_ int all = openat(root, HOME_NAMES_APPS, O_PATH | O_DIRECTORY | O_CLOEXEC);

	dir_each(app, dir_open_at(all, ".")) {
		if (strcmp(app.name, joining) && call_process(app.name))
			continue;
		dir_each(e, dir_open_at(all, app.name))
			unlinkat(e.dir, e.name, 0);
		unlinkat(all, app.name, AT_REMOVEDIR);
	}
}

int covers_join(const char *app, const char *home, bool is_alone, int own, int *mount)
{
	struct member *m = find(app), *neighbour;
	struct stat root;

	if (fstat(own, &root) < 0)
		return -EINVAL;
	neighbour = is_alone || faccessat(own, HOME_NAMES_APPS, F_OK, 0) == 0 ? nullptr
									      : find_neighbour(app, home);
	if (neighbour)
		*mount = as_user(0, 0, nullptr, 0, copy_mount,
				 &(struct copying){neighbour, process_of(neighbour)});
	if (neighbour && *mount >= 0) {
		remove_departed(*mount, app);
		root = neighbour->root;
	}
	*mount = *mount < 0 ? -1 : *mount;
	if (!m) {
		m = must(calloc(1, sizeof(*m)));
		LIST_INSERT_HEAD(&members, m, entry);
	}
	snprintf(m->app, sizeof(m->app), "%s", app);
	snprintf(m->home, sizeof(m->home), "%s", home);
	m->root = root;
	m->is_alone = is_alone;
	return 0;
}

pid_t covers_viewer(dev_t device)
{
	const struct member *m = LIST_FIRST(&members);

	while (m && (m->root.st_dev != device || !process_of(m)))
		m = LIST_NEXT(m, entry);
	return m ? call_process(m->app) : 0;
}

void covers_leave(const char *app)
{
	_free_ struct member *m = find(app);

	if (!m)
		return;
	LIST_REMOVE(m, entry);
	lists_repeat(m->home);
}
