// SPDX-License-Identifier: GPL-2.0
#include "database_search.h"

#include <fnmatch.h>
#include <sys/stat.h>

#include "userland/lib/appfiles/sqlite_file.h"
#include "userland/lib/util/system/dirs.h"

constexpr int ENTRIES_MAX = 1024; /* for each directory, with its subdirectories */
constexpr int DEPTH_MAX = 8;

/* A new database has no header before its first commit, but it has a journal. */
static bool is_database(const struct dir_entry *e, const struct stat *st)
{
	_close_ int fd = -1;

	if (!fnmatch("*.@(db|db3|sqlite|sqlite3)-@(journal|wal)", e->name, FNM_EXTMATCH))
		return true;
	if (!st->st_size || st->st_size % SQLITE_MIN_PAGE)
		return false;
	fd = openat(e->dir, e->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_NOCTTY | O_CLOEXEC);
	return sqlite_file_has_header(fd);
}

static bool has_database(int at, const char *dir, int depth, int *budget)
{
	struct stat st;

	dir_each(e, dir_open_at(at, dir)) {
		if (--*budget < 0)
			return false;
		if (fstatat(e.dir, e.name, &st, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT) < 0)
			continue;
		if (S_ISREG(st.st_mode) && is_database(&e, &st))
			return true;
		if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX &&
		    has_database(e.dir, e.name, depth + 1, budget))
			return true;
	}
	return false;
}

json_t *database_search_dirs(json_t *dirs)
{
	json_t *dir;
	size_t i;

	json_array_foreach(dirs, i, dir)
	{
		if (has_database(AT_FDCWD, json_string_value(dir), 0, &(int){ENTRIES_MAX}))
			return dir;
	}
	return nullptr;
}
