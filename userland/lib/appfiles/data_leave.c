// SPDX-License-Identifier: GPL-2.0
/* The steps of data_place.h on a node that the content has left. */
#include "userland/lib/appfiles/place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/text/format.h"

#define PACKAGED "trusted.netssi.packaged" /* xattr of a DIR that leaves a placeholder */

void data_place_mark_packaged(char *const *dirs)
{
	for (; dirs && *dirs; dirs++)
		lsetxattr(*dirs, PACKAGED, "", 0, 0); /* without xattrs, a symlink is left */
}

bool data_place_lacks_packaged(const char *dir)
{
	char node[DATA_LINK_MAX];

	return data_place_link(dir, node) || (getxattr(dir, PACKAGED, nullptr, 0) < 0 && errno != EOPNOTSUPP);
}

/* Creates it as DIR.moved, with the owner and mode of DIR. Returns false if DIR needs none, or after a failure. */
static bool make_placeholder(const struct place *p, const char *link)
{
	_close_ int fd = -1;
	struct stat st;

	if (p->top >= 0 || !place_has_mark(p->above, p->name, PACKAGED) ||
	    fstatat(p->above, p->name, &st, AT_SYMLINK_NOFOLLOW) < 0 || mkdirat(p->above, p->moved, 0700) < 0)
		return false;
	fd = openat(p->above, p->moved, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fsetxattr(fd, DATA_PLACEHOLDER, link, strlen(link), 0) == 0 &&
	    fchown(fd, st.st_uid, st.st_gid) == 0 && fchmod(fd, st.st_mode & 07777) == 0)
		return true;
	unlinkat(p->above, p->moved, AT_REMOVEDIR);
	return false;
}

static void show_placeholder(const struct place *p)
{
	_close_ int fd = openat(p->above, p->hidden, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char link[PATH_MAX];
	const ssize_t n = readlinkat(p->above, p->name, link, sizeof(link));

	if (n > 0 && fsetxattr(fd, DATA_PLACEHOLDER, link, (size_t)n, XATTR_REPLACE) == 0 &&
	    renameat2(p->above, p->name, p->above, p->hidden, RENAME_EXCHANGE) == 0)
		place_drop_hidden_placeholder(p);
}

/* Without a hook, the package manager needs the directory at all times. */
static void hide_placeholder(const struct place *p)
{
	char link[PATH_MAX] = "";

	if (lgetxattr(p->dir, DATA_PLACEHOLDER, link, sizeof(link) - 1) <= 0)
		return;
	place_drop_hidden_placeholder(p);
	if (data_absent_add_hook(p->dir) && !data_absent_dpkg_runs() &&
	    symlinkat(link, p->above, p->hidden) == 0 &&
	    renameat2(p->above, p->name, p->above, p->hidden, RENAME_EXCHANGE) == 0)
		data_absent_unregister(p->dir);
	else
		data_absent_register(p->dir);
}

void data_place_show_placeholder(const char *dir, bool is_shown)
{
	_close_ int lock = place_lock(dir);
	char node[DATA_LINK_MAX];
	_place_ p;

	place_open(&p, dir, false);
	if (p.top < 0 && p.above >= 0 && data_dirs_link(dir, node))
		(is_shown ? show_placeholder : hide_placeholder)(&p);
}

/*
 * A full disk has no space for the link. The path is then left empty, which is just as safe. A mount point cannot
 * be absent, so it needs the link.
 */
static int replace_with_link(const struct place *p, const char *link)
{
	int err = place_drop_moved(p);
	const bool has_placeholder = !err && make_placeholder(p, link);
	bool linked;

	if (has_placeholder || p->top >= 0)
		data_absent_guard(p->dir);
	err = err ?: place_gather(p);
	linked = !err && (has_placeholder || symlinkat(link, p->above, p->moved) == 0);
	if (err < 0 || (!linked && p->top >= 0))
		return err ?: -errno;
	if (renameat2(p->above, p->name, p->above, p->moved, linked ? RENAME_EXCHANGE : RENAME_NOREPLACE) < 0)
		return -errno;
	hide_placeholder(p);
	return 0;
}

int data_place_leave(const char *dir, uint64_t identity, const char *node)
{
	_close_ int lock = place_lock(dir);
	_free_ char *link = nullptr;
	_place_ p;
	const bool staged = place_open(&p, dir, false) == 0;
	const uint64_t found = p.top < 0 ? place_identity_at(p.above, p.name) : data_place_identity(dir);

	if (p.above < 0 && p.above != -ENOENT)
		return p.above;
	if (!found && p.top >= 0 &&
	    place_type_at(p.above, p.name)) /* COMPAT(0.6): its supervisor has left it */
		data_absent_register(dir);
	if (!found || (identity && found != identity))
		return 0;
	if (p.above < 0 && (p.above = data_mount_open_inside(p.top, true)) < 0)
		return p.above;
	link = must_format("%s:%s", node, dir);
	return (staged ? place_commit(&p) : 0) ?: replace_with_link(&p, link) ?: place_sync_parent(&p, dir);
}

bool data_place_link(const char *dir, char *node)
{
	char base[PATH_MAX];

	return data_dirs_link(data_mount_base(dir, base), node);
}

/* Does nothing if DIR.netssi exists, because the application is then migrating back to this node. */
static void update_link(const char *dir, const char *node)
{
	_close_ int lock = place_lock(dir);
	char link[PATH_MAX], last[DATA_LINK_MAX];
	_place_ p = {.top = -1, .above = -1, .own = -1};

	if (!data_place_link(dir, last) || strcmp(last, node) == 0 ||
	    snprintf(link, sizeof(link), "%s:%s", node, dir) >= (int)sizeof(link) ||
	    place_open(&p, dir, true) < 0)
		return;
	if (place_has_mark(p.above, p.name, DATA_PLACEHOLDER))
		lsetxattr(dir, DATA_PLACEHOLDER, link, strlen(link), XATTR_REPLACE);
	else if (symlinkat(link, p.own, COPY) == 0)
		renameat(p.own, COPY, p.above, p.name);
	unlinkat(p.above, p.holder, AT_REMOVEDIR);
}

void data_place_point(char *const *dirs, const char *node)
{
	for (; dirs && *dirs; dirs++)
		update_link(*dirs, node);
}

int data_place_protect(const char *dir)
{
	_close_ int lock = place_lock(dir);
	_close_ int fd = -1;
	_place_ p;

	place_open(&p, dir, false);
	if (p.above >= 0)
		fd = openat(p.above, p.moved, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return 0;
	/* A file system may have no xattrs, or no space for one. */
	return (fsetxattr(fd, PROTECTED, "", 0, 0) < 0 ? place_keep(&p, p.above, p.moved) : 0)
		       ?: place_sync_parent(&p, dir);
}

/* Someone may have created another DIR in the meantime, which is kept like this node's own data. */
static int bring_back(const struct place *p)
{
	const int err = place_gather(p);

	if (err < 0)
		return err;
	place_drop_signs_of_absence(p);
	if (place_type_at(p->above, p->name) == S_IFLNK)
		unlinkat(p->above, p->name, 0);
	else if (unlinkat(p->above, p->name, AT_REMOVEDIR) < 0)
		place_keep(p, p->above, p->name);
	return renameat2(p->above, p->moved, p->above, p->name, RENAME_NOREPLACE) < 0 ? -errno
										      : place_spread(p);
}

int data_place_return(const char *dir)
{
	_close_ int lock = place_lock(dir);
	_place_ p;
	int err;

	place_open(&p, dir, false);
	if (p.above < 0)
		return p.above;
	err = place_type_at(p.above, p.moved) == S_IFDIR ? bring_back(&p) : 0;
	if (err < 0)
		return err;
	lremovexattr(dir, PROTECTED);
	return place_sync_parent(&p, dir);
}

int data_place_prune(const char *dir)
{
	_close_ int lock = place_lock(dir);
	char node[DATA_LINK_MAX];
	_place_ p;

	place_open(&p, dir, false);
	if (p.above < 0)
		return p.above == -ENOENT ? 0 : p.above;
	if (p.top >= 0 && place_type_at(p.above, p.name) == S_IFLNK)
		data_absent_unregister(dir);
	/* A package would create an empty directory in the place of its link. */
	if (place_type_at(p.above, p.name) == S_IFLNK && !place_type_at(p.above, p.hidden) &&
	    data_place_link(dir, node) && unlinkat(p.above, p.name, 0) < 0)
		return -errno;
	return place_set_aside(&p, p.moved);
}
