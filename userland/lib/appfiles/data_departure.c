// SPDX-License-Identifier: GPL-2.0
/*
 * A record is a symlink whose name is a hash of the directory's path and whose content is the target node. A
 * short symlink is created atomically and needs no free disk block.
 */
#include "userland/lib/appfiles/data_departure.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "userland/lib/util/cleanup.h"

#define OPEN_DIRS 16

struct record {
	char path[sizeof(DATA_DEPARTURE_DIR) + 32];
};

/* The last component is not resolved, because it is a dangling link after the migration. */
static void resolve(const char *dir, char real[PATH_MAX])
{
	const char *last = strrchr(dir, '/');
	_free_ char *above = last ? strndup(dir, (size_t)(last - dir)) : NULL;
	_free_ char *resolved = above ? realpath(above, NULL) : NULL;

	if (resolved)
		snprintf(real, PATH_MAX, "%s%s", resolved[1] ? resolved : "", last);
	else
		snprintf(real, PATH_MAX, "%s", dir);
}

static struct record record_of_resolved(const char *real)
{
	uint64_t hash = 0xcbf29ce484222325; /* FNV-1a */
	struct record r;

	for (; *real; real++)
		hash = (hash ^ (unsigned char)*real) * 0x100000001b3;
	snprintf(r.path, sizeof(r.path), DATA_DEPARTURE_DIR "/departed-%016" PRIx64, hash);
	return r;
}

static struct record record_of(const char *dir)
{
	char real[PATH_MAX];

	resolve(dir, real);
	return record_of_resolved(real);
}

int data_departure_possible(void)
{
	struct statvfs fs;

	if (statvfs(DATA_DEPARTURE_DIR, &fs) < 0)
		return -errno;
	return fs.f_flag & ST_RDONLY ? -EROFS : fs.f_files && !fs.f_ffree ? -ENOSPC : 0;
}

int data_departure_record(const char *dir, const char *node)
{
	_close_ int records = open(DATA_DEPARTURE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const struct record r = record_of(dir);

	if (symlink(*node ? node : "another node", r.path) < 0 && errno != EEXIST)
		return -errno;
	return fsync(records) < 0 ? -errno : 0;
}

void data_departure_forget(const char *dir)
{
	const struct record r = record_of(dir);
	_close_ int records =
		unlink(r.path) == 0 ? open(DATA_DEPARTURE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

	if (records >= 0) /* a record that a power cut brings back would refuse the current copy */
		fsync(records);
}

static bool describe(const char *real, struct data_departure *d)
{
	const struct record r = record_of_resolved(real);
	char node[64] = "";

	if (readlink(r.path, node, sizeof(node) - 1) <= 0)
		return false;
	snprintf(d->reason, sizeof(d->reason),
		 "this copy may be out of date, because this node could not finish a migration of "
		 "the directory to %s",
		 node);
	snprintf(d->remedy, sizeof(d->remedy),
		 "start the application on %s; if the directory did not arrive there, accept this "
		 "copy with `rm %s`",
		 node, r.path);
	return true;
}

static _Thread_local struct data_departure *found; /* nftw() passes no argument */

static int visit(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return type == FTW_D && describe(path, found);
}

/* A record does not name its directory, so the tree is searched. There is rarely any record. */
static bool pending_below(const char *real, struct data_departure *d)
{
	glob_t records;

	if (glob(DATA_DEPARTURE_DIR "/departed-*", GLOB_NOSORT, NULL, &records) != 0)
		return false;
	globfree(&records);
	found = d;
	return nftw(real, visit, OPEN_DIRS, FTW_PHYS) == 1;
}

bool data_departure_pending(const char *dir, struct data_departure *d)
{
	char real[PATH_MAX];

	resolve(dir, real);
	if (pending_below(real, d))
		return true;
	for (char *slash; (slash = strrchr(real, '/')); *slash = '\0')
		if (describe(real, d))
			return true;
	return false;
}
