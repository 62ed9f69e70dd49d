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
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/util/text/format.h"

#define PACKAGED "trusted.netssi.packaged" /* xattr of a DIR whose placeholder is for a package */

void data_place_mark_packaged(char *const *dirs)
{
	for (; dirs && *dirs; dirs++)
		lsetxattr(*dirs, PACKAGED, "", 0, 0);
}

bool data_place_lacks_packaged(const char *dir)
{
	char node[DATA_LINK_MAX];

	return data_place_link(dir, node) || (getxattr(dir, PACKAGED, nullptr, 0) < 0 && errno != EOPNOTSUPP);
}

/* ---- the placeholder ---- */

/* A package's scripts expect the owner and mode of the directory. Nobody else has any business in a placeholder. */
static int make_placeholder(const struct place *p)
{
	_close_ int fd = -1;
	struct stat st;

	if (mkdirat(p->above, p->hidden, 0700) < 0)
		return place_has_mark(p->above, p->hidden, DATA_PLACEHOLDER)
			       ? openat(p->above, p->hidden, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
			       : -1;
	fd = openat(p->above, p->hidden, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fsetxattr(fd, DATA_PLACEHOLDER, "", 0, 0) == 0 &&
	    (place_has_mark(p->above, p->moved, PACKAGED)
		     ? fstatat(p->above, p->moved, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
			       fchown(fd, st.st_uid, st.st_gid) == 0 && fchmod(fd, st.st_mode & 07777) == 0
		     : fsetxattr(fd, DATA_UNPACKAGED, "", 0, 0) == 0))
		return take_fd(fd);
	unlinkat(p->above, p->hidden, AT_REMOVEDIR);
	return -1;
}

void data_place_show_placeholder(const char *dir, bool (*guard)(void *arg, int fd), void *arg)
{
	_close_ int lock = place_try_lock(dir), fd = -1;
	char link[PATH_MAX], node[DATA_LINK_MAX];
	_place_ p;
	ssize_t n;

	place_open(&p, dir, false);
	n = lock < 0 || p.top >= 0 ? -1 : readlinkat(p.above, p.name, link, sizeof(link));
	if (n <= 0 || !data_dirs_link(dir, node) || (fd = make_placeholder(&p)) < 0)
		return;
	if (guard(arg, fd) && fsetxattr(fd, DATA_PLACEHOLDER, link, (size_t)n, XATTR_REPLACE) == 0 &&
	    renameat2(p.above, p.name, p.above, p.hidden, RENAME_EXCHANGE) == 0)
		place_drop_hidden_placeholder(&p);
}

void data_place_hide_placeholder(const char *dir)
{
	_close_ int lock = place_lock(dir);
	char link[PATH_MAX] = "";
	_place_ p;

	place_open(&p, dir, false);
	if (p.top >= 0 || p.above < 0 || lgetxattr(dir, DATA_PLACEHOLDER, link, sizeof(link) - 1) <= 0)
		return;
	place_drop_hidden_placeholder(&p);
	if (symlinkat(link, p.above, p.hidden) == 0)
		renameat2(p.above, p.name, p.above, p.hidden, RENAME_EXCHANGE);
}

/* ---- the steps ---- */

/*
 * A full disk has no space for the link. The path is then left empty, which is just as safe. A mount point cannot
 * be absent, so it needs the link.
 */
static int replace_with_link(const struct place *p, const char *link)
{
	int err = place_drop_moved(p);
	bool linked;

	if (p->top >= 0)
		data_absent_guard(p->dir);
	err = err ?: place_gather(p);
	linked = !err && symlinkat(link, p->above, p->moved) == 0;
	if (err < 0 || (!linked && p->top >= 0))
		return err ?: -errno;
	return renameat2(p->above, p->name, p->above, p->moved, linked ? RENAME_EXCHANGE : RENAME_NOREPLACE) <
			       0
		       ? -errno
		       : 0;
}

static int leave(const char *dir, uint64_t identity, const char *node)
{
	_close_ int lock = place_lock(dir);
	_free_ char *link = nullptr;
	_place_ p;
	const bool staged = place_open(&p, dir, false) == 0;
	const uint64_t found = p.top < 0 ? place_identity_at(p.above, p.name) : data_place_identity(dir);

	if (p.above < 0 && p.above != -ENOENT)
		return p.above;
	if (!found || (identity && found != identity))
		return 0;
	if (p.above < 0 && (p.above = data_mount_open_inside(p.top, true)) < 0)
		return p.above;
	link = must_format("%s:%s", node, dir);
	return (staged ? place_commit(&p) : 0) ?: replace_with_link(&p, link) ?: place_sync_parent(&p, dir);
}

/* The guard needs the lock of the directory to put the placeholder there. */
int data_place_leave(const char *dir, uint64_t identity, const char *node)
{
	const int err = leave(dir, identity, node);
	char last[DATA_LINK_MAX];

	if (!image_is_layer(dir) && data_place_link(dir, last))
		data_absent_guard(dir);
	return err;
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

/* A package would create an empty directory in the place of a missing placeholder. */
static bool is_for_package(const struct place *p)
{
	const char *name = place_type_at(p->above, p->name) == S_IFLNK ? p->hidden : p->name;

	return place_has_mark(p->above, name, DATA_PLACEHOLDER) &&
	       !place_has_mark(p->above, name, DATA_UNPACKAGED);
}

int data_place_prune(const char *dir)
{
	_close_ int lock = place_lock(dir);
	char node[DATA_LINK_MAX];
	_place_ p;
	int err;

	place_open(&p, dir, false);
	if (p.above < 0)
		return p.above == -ENOENT ? 0 : p.above;
	if (data_place_link(dir, node) && !is_for_package(&p)) {
		if (unlinkat(p.above, p.name, 0) < 0 && unlinkat(p.above, p.name, AT_REMOVEDIR) < 0 &&
		    (err = place_keep(&p, p.above, p.name)) < 0)
			return err;
		place_drop_signs_of_absence(&p);
	}
	return place_set_aside(&p, p.moved);
}
