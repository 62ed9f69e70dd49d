// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/data_absent.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/quote.h"

/* ---- the mark ---- */

constexpr int MARK_DEPTH = PATH_MAX / NAME_MAX + 1;

/* The parent's owner may have replaced the entry, but cannot link a directory. */
static void give_directory(int at, const char *name, const struct stat *owner)
{
	_close_ int fd = openat(at, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	fchownat(fd, "", owner->st_uid, owner->st_gid, AT_EMPTY_PATH);
}

static void change_mark(int at, const char *dir, int depth, bool adds)
{
	_close_ int fd = openat(at, dir, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char name[NAME_MAX + 1] = DATA_ABSENT_MARK;
	struct stat st;

	if (depth)
		memset(name + strlen(DATA_ABSENT_MARK), '-', NAME_MAX - strlen(DATA_ABSENT_MARK));
	if (fd < 0 || depth > MARK_DEPTH)
		return;
	/* A package's script may search for files of another owner, and would fail on these paths. */
	if (adds && fstat(fd, &st) == 0 && mkdirat(fd, name, 0700) == 0)
		give_directory(fd, name, &st);
	change_mark(fd, name, depth + 1, adds);
	if (!adds && depth == 1)
		unlinkat(fd, DATA_ABSENT_FILE, 0);
	if (!adds)
		unlinkat(fd, name, AT_REMOVEDIR);
}

void data_absent_mark(int at, const char *dir)
{
	change_mark(at, dir, 0, true);
}

void data_absent_unmark(int at, const char *dir)
{
	change_mark(at, dir, 0, false);
}

/* ---- dpkg ---- */

#define HOOK(when, action)                                                              \
	when "-invoke=PATH=$PATH:/usr/local/bin ssi-run " PLACEHOLDER_OPTION " " action \
	     " %1$s 2>/dev/null || :\n"

constexpr size_t HOOK_WORD_MAX = 900; /* dpkg rejects a configuration with a line of 1024 bytes */

static char *hook_path(const char *dir, const char *suffix)
{
	return must_format("/etc/dpkg/dpkg.cfg.d/netssi-%016" PRIx64 "%s", fnv1a(FNV1A_START, dir), suffix);
}

bool data_absent_add_hook(const char *dir)
{
	_free_ char *path = hook_path(dir, ""), *next = hook_path(dir, "~");
	_free_ char *word = words_quote(dir);
	_close_ int fd = -1;

	if (strlen(word) > HOOK_WORD_MAX || strchr(word, '\n'))
		return false;
	fd = open(next, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	return fd >= 0 && dprintf(fd, HOOK("pre", "show") HOOK("post", "hide"), word) > 0 && fsync(fd) == 0 &&
	       rename(next, path) == 0;
}

void data_absent_remove_hook(const char *dir)
{
	_free_ char *path = hook_path(dir, "");

	unlink(path);
}

bool data_absent_dpkg_runs(void)
{
	_close_ int fd = open("/var/lib/dpkg/lock", O_RDONLY | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}
