// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/writable.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <glob.h>
#include <pwd.h>
#include <sys/stat.h>
#include <zlib.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/appfiles/not_data.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/written/written.h"
#include "userland/run/unit/facts.h"
#include "userland/run/unit/observe.h"
#include "userland/run/unit/translate.h"

#define USUAL_PLACES "{/var/lib,/var/spool,/var/cache,/var,/srv}/*"
/* BIND stores zones in /var/cache, so this pattern is narrower than NOT_DATA_DIRS. */
#define NEVER_DATA \
	"/@(run|tmp|proc|sys|dev|etc|boot|var/tmp|var/log|usr/@(?(s)bin|lib*|share|local/?(s)bin))?(/*)"
#define ENTRIES_MAX 20000
#define READ_MAX    (32 << 20) /* further files are compared by their sizes */

/* ---- finding ---- */

/* root can write everywhere, so a server's other users say more. Returns `otherwise` if the server has none. */
static bool is_writable_by(json_t *users, const char *path, bool otherwise)
{
	const char *uid;
	json_t *unused;
	struct stat st;

	json_object_foreach(users, uid, unused)
	{
		const struct passwd *user = getpwuid((uid_t)atoll(uid));

		if (!user || !user->pw_uid || stat(path, &st) < 0)
			continue;
		if (st.st_uid == user->pw_uid || (st.st_gid == user->pw_gid && st.st_mode & S_IWGRP))
			return true;
		otherwise = false;
	}
	return otherwise;
}

static void add_dir(json_t *dirs, const char *path)
{
	char real[PATH_MAX];
	struct stat st;

	if (*path == '/' && realpath(path, real) && stat(real, &st) == 0 && S_ISDIR(st.st_mode) &&
	    fnmatch(NEVER_DATA, real, FNM_EXTMATCH) &&
	    (!data_dirs_shared(real) || !strcmp(real, "/var/mail")) && !unit_containing_dir(dirs, real))
		json_object_set(dirs, real, json_true());
}

static void add_listed(json_t *dirs, const char *base, json_t *names)
{
	char path[PATH_MAX];
	const char *name;

	for (size_t i = 0; (name = json_string_value(json_array_get(names, i))); i++) {
		snprintf(path, sizeof(path), "%s%s", base, name + strspn(name, "-+"));
		add_dir(dirs, path);
	}
}

static void add_usual_places(json_t *dirs, json_t *settings, json_t *users)
{
	json_auto_t *command = unit_command_words(settings);
	const char *unit = field_text(settings, "Id"),
		   *program = json_string_value(json_array_get(command, 0)) ?: "";
	_cleanup_(globfree) glob_t found = {0};

	glob(USUAL_PLACES, GLOB_BRACE, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i], *name = basename(path);

		if (sandbox_path_is_within(path, "/var/cache") &&
		    field_contains(settings, "CacheDirectory", name))
			continue;
		if ((!strncmp(unit, name, strlen(name)) && strchr(".@-", unit[strlen(name)])) ||
		    !strcmp(name, basename(program)) || is_writable_by(users, path, false))
			add_dir(dirs, path);
	}
}

json_t *unit_writable_dirs(const struct unit_source *u, json_t *seen, json_t *facts)
{
	json_auto_t *users = json_object(), *named = json_object();
	const struct passwd *user = getpwnam(field_text(u->settings, "User"));
	json_t *dirs = json_object(), *unused;
	const char *path;
	char uid[16];

	snprintf(uid, sizeof(uid), "%u", user ? user->pw_uid : 0);
	json_object_set(users, uid, json_true());
	json_object_update(users, json_object_get(seen, "users"));
	add_usual_places(dirs, u->settings, users);
	add_listed(dirs, "/var/lib/", json_object_get(u->settings, "StateDirectory"));
	add_listed(dirs, "", json_object_get(u->settings, "ReadWritePaths"));
	json_object_foreach(json_object_get(seen, "written"), path, unused) add_dir(dirs, path);
	json_object_set(named, unit_working_directory(u->settings), json_true());
	json_object_update(named, json_object_get(seen, "cwd"));
	json_object_update(named, json_object_get(seen, "named"));
	unit_collect_configured(named, facts);
	json_object_foreach(named, path, unused)
	{
		if (is_writable_by(users, path, true))
			add_dir(dirs, path);
	}
	return dirs;
}

/* ---- comparing ---- */

static int by_name(const FTSENT **a, const FTSENT **b)
{
	return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* Mail programs recognize unread mail by the access time. */
static uLong add_file(uLong sum, const FTSENT *e, ssize_t *budget)
{
	_close_ int fd = open(e->fts_accpath, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
	Bytef block[1 << 16];

	sum = crc32(sum, (const Bytef *)e->fts_path, e->fts_pathlen);
	sum = crc32(sum, (const Bytef *)&e->fts_statp->st_size, sizeof(e->fts_statp->st_size));
	for (ssize_t n; *budget > 0 && (n = read(fd, block, sizeof(block))) > 0; *budget -= n)
		sum = crc32(sum, block, (uInt)n);
	return sum;
}

static uLong checksum_of(const char *dir, json_t *skipped)
{
	FTS *walk =
		fts_open((char *[]){(char *)dir, nullptr}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_XDEV, by_name);
	ssize_t budget = READ_MAX;
	uLong sum = 0;
	FTSENT *e;

	if (!walk)
		return 0;
	for (int i = 0; i < ENTRIES_MAX && (e = fts_read(walk)); i++)
		if (unit_containing_dir(skipped, e->fts_path))
			fts_set(walk, e, FTS_SKIP);
		else if (e->fts_info == FTS_F && fnmatch(NOT_DATA_NAMES, e->fts_name, FNM_EXTMATCH) &&
			 !written_is_dispensable(e->fts_path))
			sum = add_file(sum, e, &budget);
	fts_close(walk);
	return sum;
}

json_t *unit_dir_contents(json_t *dirs, json_t *covered)
{
	static const char *const copies[] = {"", DATA_BEFORE, DATA_MOVED,
					     DATA_HIDDEN}; /* migrations leave them */
	json_auto_t *skipped = json_object();
	json_t *contents = json_object(), *unused;
	char path[PATH_MAX];
	const char *dir;

	for (size_t i = 0; (dir = json_string_value(json_array_get(covered, i))); i++)
		for (size_t k = 0; k < ARRAY_SIZE(copies); k++) {
			snprintf(path, sizeof(path), "%s%s", dir, copies[k]);
			json_object_set(skipped, path, json_true());
		}
	json_object_foreach(dirs, dir, unused)
		json_object_set_new(contents, dir, json_integer((json_int_t)checksum_of(dir, skipped)));
	return contents;
}
