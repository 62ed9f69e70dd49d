// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/data_absent.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"

/* ---- the list ---- */

constexpr int GUARD_WAIT_MS = 1000; /* netd may be stopped */
constexpr int GUARD_POLL_MS = 5;

static char *entry_path(const char *dir)
{
	return must_format(DATA_ABSENT_LIST "/%016" PRIx64, fnv1a(FNV1A_START, dir));
}

bool data_absent_has_guard(const char *entry)
{
	_close_ int fd = open(entry, O_RDONLY | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

void data_absent_await_guard(const char *entry)
{
	for (int ms = 0; ms < GUARD_WAIT_MS && !data_absent_has_guard(entry); ms += GUARD_POLL_MS)
		usleep(GUARD_POLL_MS * 1000);
}

/* An existing entry must stay, because its guard would exit. */
bool data_absent_register(const char *dir)
{
	_free_ char *entry = entry_path(dir), *next = must_format(DATA_ABSENT_LIST "/.%d", gettid());
	_close_ int list = open(DATA_ABSENT_LIST, O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd = -1;

	if (access(entry, F_OK) == 0)
		return true;
	fd = open(next, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	if (dprintf(fd, "%s", dir) > 0 && fsync(fd) == 0 && link(next, entry) == 0)
		fsync(list);
	unlink(next);
	return access(entry, F_OK) == 0;
}

void data_absent_guard(const char *dir)
{
	_free_ char *entry = entry_path(dir);

	if (data_absent_register(dir))
		data_absent_await_guard(entry);
}

void data_absent_unregister(const char *dir)
{
	_free_ char *entry = entry_path(dir);

	unlink(entry);
}

/* ---- the directory ---- */

/* While a mount point has a stand-in, at least some of its entries are elsewhere. */
bool data_absent_is(int fd)
{
	return fgetxattr(fd, DATA_PLACEHOLDER, nullptr, 0) >= 0 ||
	       faccessat(fd, DATA_ABSENT_MARK, F_OK, AT_SYMLINK_NOFOLLOW) == 0 ||
	       faccessat(fd, DATA_INSIDE "/" DATA_STAND_IN, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

bool data_absent_above(const char *path)
{
	_free_ char *dir = must(strdup(path));
	char node[DATA_LINK_MAX];

	for (char *end; (end = strrchr(dir, '/')) && end > dir;) {
		_close_ int fd = -1;

		*end = '\0';
		fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
		if (data_dirs_link(dir, node) || (fd >= 0 && data_absent_is(fd)))
			return true;
	}
	return false;
}

void data_absent_mark(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);

	if (fd >= 0 && (mknodat(fd, DATA_ABSENT_MARK, S_IFREG | 0644, 0) == 0 || errno == EEXIST))
		data_absent_register(dir);
}

void data_absent_unmark(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);

	if (fd >= 0 && unlinkat(fd, DATA_ABSENT_MARK, 0) == 0)
		data_absent_unregister(dir);
}
