/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Extended attribute that marks a file created or overwritten by a restore on this node. It lets a later
 * restore recognize the application's file when the original inode is gone or was on another node. The file
 * counts as the application's from the time of marking, regardless of its age. Only root can set the
 * attribute.
 */
#ifndef SSI_MADE_MARK_H
#define SSI_MADE_MARK_H

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/xattr.h>
#include <time.h>

#include "userland/lib/util/system/fd_path.h"

#define MADE_MARK     "trusted.netssi.made"
#define MADE_MARK_MAX 80

struct made_mark {
	uint64_t inode; /* inode of the original file at dump time */
	int64_t born;	/* birth time of the original file, in ns */
	int64_t since;	/* time of marking: CLOCK_REALTIME, in ns */
};

/* Returns false if the file has no mark. */
static inline bool made_mark_read(const char *path, struct made_mark *m)
{
	char text[MADE_MARK_MAX] = "";

	return getxattr(path, MADE_MARK, text, sizeof(text) - 1) > 0 &&
	       sscanf(text, "%" SCNu64 " %" SCNd64 " %" SCNd64, &m->inode, &m->born, &m->since) == 3;
}

/* Like made_mark_read(), for an fd, which may be an O_PATH fd. */
static inline bool made_mark_read_fd(int fd, struct made_mark *m)
{
	return made_mark_read(fd_path(fd).text, m);
}

/*
 * Marks the file with the current time. An existing mark keeps its original inode and birth time. On file
 * systems without xattrs, the file is identified by its inode alone.
 */
static inline void made_mark_set(int fd, uint64_t inode, int64_t born)
{
	struct made_mark m = {.inode = inode, .born = born};
	char text[MADE_MARK_MAX];
	struct timespec now;
	int len;

	made_mark_read_fd(fd, &m);
	clock_gettime(CLOCK_REALTIME, &now);
	len = snprintf(text, sizeof(text), "%" PRIu64 " %" PRId64 " %" PRId64, m.inode, m.born,
		       (int64_t)now.tv_sec * 1000000000 + now.tv_nsec);
	fsetxattr(fd, MADE_MARK, text, (size_t)len, 0);
}

/*
 * A second attribute names the application that a runtime file belongs to. It identifies a file that stayed
 * on a node, for example after a checkpoint, when the application comes back with a newer version.
 * A file that may be another program's has the value "APP/MTIME", which lapses when the file is written.
 */
#define MADE_APP     "trusted.netssi.app"
#define MADE_APP_MAX (NAME_MAX + 48)

static inline bool made_app_read(const char *path, char value[MADE_APP_MAX])
{
	memset(value, 0, MADE_APP_MAX);
	return getxattr(path, MADE_APP, value, MADE_APP_MAX - 1) > 0;
}

static inline const char *made_app_with_time(const char *path, const char *app, char value[MADE_APP_MAX])
{
	struct stat st = {0};

	stat(path, &st);
	snprintf(value, MADE_APP_MAX, "%s/%lld.%ld", app, (long long)st.st_mtim.tv_sec, st.st_mtim.tv_nsec);
	return value;
}

static inline bool made_app_is(const char *path, const char *app)
{
	char value[MADE_APP_MAX], timed[MADE_APP_MAX];

	return made_app_read(path, value) &&
	       (!strcmp(value, app) || !strcmp(value, made_app_with_time(path, app, timed)));
}

/* The remaining functions accept an O_PATH fd. */
static inline bool made_app_is_fd(int fd, const char *app)
{
	return made_app_is(fd_path(fd).text, app);
}

static inline bool made_app_was_kept(int fd)
{
	char value[MADE_APP_MAX];

	return made_app_read(fd_path(fd).text, value) && strchr(value, '/');
}

/* Returns true if another application has certainly created the file. */
static inline bool made_app_is_other(int fd, const char *app)
{
	char value[MADE_APP_MAX];

	return made_app_read(fd_path(fd).text, value) && !strchr(value, '/') && strcmp(value, app);
}

static inline void made_app_set(int fd, const char *app)
{
	char value[MADE_APP_MAX];

	if (*app && (!made_app_read(fd_path(fd).text, value) || strcmp(value, app)))
		setxattr(fd_path(fd).text, MADE_APP, app, strlen(app), 0);
}

static inline void made_app_set_until_written(int fd, const char *app)
{
	char value[MADE_APP_MAX];

	if (*app && !made_app_is_other(fd, app))
		made_app_set(fd, made_app_with_time(fd_path(fd).text, app, value));
}

#endif
