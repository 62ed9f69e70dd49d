// SPDX-License-Identifier: GPL-2.0
#include "storage_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/stat.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"

#define PROBE_PREFIX ".netssi-probe-"
constexpr int LEFTOVER_S = 600;
constexpr int SWEEP_ENTRIES = 4096;

struct location {
	char real[PATH_MAX];
	int depth; /* the number of components of `real` below its mount point */
	struct statx sx;
};

/* Returns the last `levels` components with their leading slash. */
static const char *tail_of(const char *path, int levels)
{
	const char *at = path + strlen(path);

	while (levels-- && at > path)
		at = memrchr(path, '/', (size_t)(at - path));
	return at;
}

static const char *dir_above(const char *path, int levels, char dir[PATH_MAX])
{
	snprintf(dir, PATH_MAX, "%.*s", (int)(tail_of(path, levels) - path) ?: 1, path);
	return dir;
}

static int locate(const char *path, struct location *l)
{
	char dir[PATH_MAX];
	struct statx above;

	if (!realpath(path, l->real) ||
	    statx(AT_FDCWD, l->real, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS | STATX_MNT_ID, &l->sx) < 0)
		return -errno;
	for (l->depth = 0; strcmp(dir_above(l->real, l->depth, dir), "/"); l->depth++)
		if (statx(AT_FDCWD, dir_above(l->real, l->depth + 1, dir), AT_STATX_DONT_SYNC, STATX_MNT_ID,
			  &above) < 0 ||
		    above.stx_mnt_id != l->sx.stx_mnt_id)
			break;
	return 0;
}

/* Nobody can set a ctime, so a regular file with the same stamp has the same content. */
static json_t *stamp_of(const struct statx *sx)
{
	return !S_ISREG(sx->stx_mode) ? nullptr
				      : json_sprintf("%llu %llu %lld.%09u", sx->stx_ino, sx->stx_size,
						     sx->stx_ctime.tv_sec, sx->stx_ctime.tv_nsec);
}

static json_t *verdict_of_error(int err)
{
	return err == -ENOENT || err == -ENOTDIR
		       ? json_false()
		       : json_sprintf("a node cannot examine it: %s", strerror(-err));
}

enum action { CREATE, LOOK, REMOVE };

static int act(int dir, const char *name, enum action what)
{
	struct stat st;
	const int result = what == CREATE ? mknodat(dir, name, S_IFREG | 0600, 0)
			   : what == LOOK ? fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW)
					  : unlinkat(dir, name, 0);

	return result < 0 ? -errno : 0;
}

/* A file server usually denies root what it permits the owner of the directory. */
static int act_in(const char *path, const char *name, enum action what)
{
	_close_ int dir = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	int err = dir < 0 ? -errno : act(dir, name, what);
	struct stat st;

	if ((err == -EACCES || err == -EPERM) && fstat(dir, &st) == 0) {
		setfsgid(st.st_gid);
		setfsuid(st.st_uid);
		err = act(dir, name, what);
		setfsuid(0);
		setfsgid(0);
	}
	return err;
}

/* A crash leaves a probe behind. The new probe shows the time of the file server. */
static void remove_leftovers(const char *path, const char *probe)
{
	struct stat now, st;
	int entries = 0;

	dir_each(e, opendir(path)) {
		if (++entries > SWEEP_ENTRIES)
			break;
		if (!strncmp(e.name, PROBE_PREFIX, strlen(PROBE_PREFIX)) &&
		    fstatat(e.dir, probe, &now, AT_SYMLINK_NOFOLLOW) == 0 &&
		    fstatat(e.dir, e.name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !st.st_size &&
		    st.st_mtime < now.st_mtime - LEFTOVER_S)
			act_in(path, e.name, REMOVE);
	}
}

void storage_probe_locate(json_t *paths)
{
	struct location l;
	const char *path;
	json_t *value;

	json_object_foreach(paths, path, value)
	{
		const int err = locate(path, &l);

		json_object_set_new(paths, path,
				    err ? verdict_of_error(err)
					: json_pack("{si so*}", "depth", l.depth, "stamp", stamp_of(&l.sx)));
	}
}

/* `tried` has the result for each directory, so that many paths share one probe. */
static int create_once(json_t *tried, const char *dir, const char *name)
{
	if (!json_object_get(tried, dir)) {
		const int err = act_in(dir, name, CREATE);

		if (!err)
			remove_leftovers(dir, name);
		json_object_set_new_nocheck(tried, dir, json_integer(err));
	}
	return (int)field_int(tried, dir);
}

static json_t *place(const char *path, json_t *there, const char *name, json_t *tried)
{
	json_auto_t *stamp = nullptr;
	char dir[PATH_MAX];
	struct location l;
	int err = locate(path, &l), levels;

	if (err)
		return verdict_of_error(err);
	err = -EXDEV; /* the file itself is a mount point */
	levels = field_int(there, "depth") < l.depth ? (int)field_int(there, "depth") : l.depth;
	for (; levels >= !S_ISDIR(l.sx.stx_mode); levels--) {
		json_auto_t *probe = json_pack("{so ss}", "probe",
					       json_sprintf("%s/%s", dir_above(l.real, levels, dir), name),
					       "below", tail_of(l.real, levels));

		err = probe ? create_once(tried, dir, name) : -EILSEQ;
		if (!err)
			return json_incref(probe);
	}
	stamp = stamp_of(&l.sx);
	return json_equal(stamp, json_object_get(there, "stamp"))
		       ? json_true()
		       : json_sprintf("no probe file can be created there: %s", strerror(-err));
}

void storage_probe_place(json_t *paths)
{
	json_auto_t *tried = json_object();
	char name[sizeof(PROBE_PREFIX) + 16];
	const char *path;
	json_t *there;

	snprintf(name, sizeof(name), PROBE_PREFIX "%08" PRIx32 "%08" PRIx32, arc4random(), arc4random());
	json_object_foreach(paths, path, there)
	{
		if (json_is_object(there))
			json_object_set_new(paths, path, place(path, there, name, tried));
	}
}

/* The same names must lead from the probe to the path, without crossing a mount. */
static json_t *look(const char *path, const char *probe, const char *below)
{
	char dir[PATH_MAX];
	struct location l;
	int err = locate(path, &l), levels = 0;

	for (const char *c = below; *c; c++)
		levels += *c == '/';
	if (!err && (levels > l.depth || strcmp(tail_of(l.real, levels), below) || !strrchr(probe, '/')))
		return json_false();
	err = err ?: act_in(dir_above(l.real, levels, dir), strrchr(probe, '/') + 1, LOOK);
	return err ? verdict_of_error(err) : json_true();
}

void storage_probe_look(json_t *paths)
{
	const char *path;
	json_t *placed;

	json_object_foreach(paths, path, placed)
	{
		if (json_is_object(placed))
			json_object_set_new(paths, path,
					    look(path, field_text(placed, "probe"),
						 field_text(placed, "below")));
	}
}

void storage_probe_remove(json_t *paths)
{
	json_auto_t *removed = json_object();
	char dir[PATH_MAX];
	const char *path;
	json_t *placed;

	json_object_foreach(paths, path, placed)
	{
		const char *probe = field_string(placed, "probe");

		if (!probe || json_object_get(removed, probe))
			continue;
		act_in(dir_above(probe, 1, dir), strrchr(probe, '/') + 1, REMOVE);
		json_object_set_new(removed, probe, json_true());
	}
}
