// SPDX-License-Identifier: GPL-2.0
/* Implements file_store_refuse(), which checks that the store has space and allows execution. */
#include <errno.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "file_store.h"
#include "userland/lib/util/system/safe_path.h"

#define MIB		((uint64_t)1024 * 1024)
#define RESERVE_MIN	(64 * MIB)
#define RESERVE_DIVISOR 20 /* or 1/20 of the file system, if that is larger */
#define PATH_SHOWN	"%.120s"

/* Finds the closest existing ancestor of the store. Missing directories are created with the first file. */
static void find_ancestor(const char *dir, char above[PATH_MAX])
{
	struct stat st;
	char *slash;

	snprintf(above, PATH_MAX, "%s", dir);
	while (stat(above, &st) < 0 && errno == ENOENT && (slash = strrchr(above, '/')) && slash[1])
		slash[slash == above] = '\0'; /* keep the root's slash */
}

/* Returns the number of bytes that are lacking. A file system that reports no blocks has no limit. */
static uint64_t missing(const struct statvfs *fs, uint64_t bytes)
{
	uint64_t all = fs->f_blocks * fs->f_frsize, free = fs->f_bavail * fs->f_frsize;
	uint64_t stays = all / RESERVE_DIVISOR > RESERVE_MIN ? all / RESERVE_DIVISOR : RESERVE_MIN;

	if (!all || (free >= stays && free - stays >= bytes))
		return 0;
	return ckd_add(&bytes, bytes, stays) ? UINT64_MAX : bytes - free;
}

static int refuse_place(int err, const char *at, char why[FILE_STORE_ERROR], char remedy[FILE_STORE_ERROR])
{
	if (err == -EPERM) {
		snprintf(why, FILE_STORE_ERROR, "users other than root can modify " PATH_SHOWN, at);
		snprintf(remedy, FILE_STORE_ERROR, "run `chown root " PATH_SHOWN "` and `chmod go-w` on it",
			 at);
	} else {
		snprintf(why, FILE_STORE_ERROR, PATH_SHOWN ": %s", at, strerror(-err));
		snprintf(remedy, FILE_STORE_ERROR, "make it a directory that root can write to");
	}
	return err;
}

int file_store_refuse(const char *dir, uint64_t bytes, char why[FILE_STORE_ERROR],
		      char remedy[FILE_STORE_ERROR])
{
	char above[PATH_MAX], at[PATH_MAX];
	struct statvfs fs;
	struct stat st;
	uint64_t less;
	int err;

	find_ancestor(dir, above);
	err = safe_path(above, at);
	/* A sticky directory may contain the store, but must not be the store itself. */
	if (!err && strcmp(above, dir) == 0 && stat(above, &st) == 0 && st.st_mode & 022)
		err = -EPERM;
	if (!err && statvfs(above, &fs) < 0)
		err = -errno;
	if (err)
		return refuse_place(err, at, why, remedy);
	if (fs.f_flag & ST_RDONLY) {
		snprintf(why, FILE_STORE_ERROR, PATH_SHOWN " is mounted read-only", above);
		snprintf(remedy, FILE_STORE_ERROR, "mount it writable");
		return -EROFS;
	}
	if (fs.f_flag & ST_NOEXEC) {
		snprintf(why, FILE_STORE_ERROR,
			 "cannot execute programs in " PATH_SHOWN ": it is mounted noexec", above);
		snprintf(remedy, FILE_STORE_ERROR, "mount it without noexec");
		return -EACCES;
	}
	if (!bytes)
		return 0;
	less = missing(&fs, bytes);
	if (less) {
		snprintf(why, FILE_STORE_ERROR,
			 "the file system of " PATH_SHOWN " is too full for %" PRIu64 " MiB", above,
			 bytes / MIB + !!(bytes % MIB));
		snprintf(remedy, FILE_STORE_ERROR, "free at least %" PRIu64 " MiB on it",
			 less / MIB + !!(less % MIB));
		return -ENOSPC;
	}
	if (fs.f_files && !fs.f_favail) {
		snprintf(why, FILE_STORE_ERROR, "the file system of " PATH_SHOWN " has no free inodes",
			 above);
		snprintf(remedy, FILE_STORE_ERROR, "remove some files from it");
		return -ENOSPC;
	}
	return 0;
}
