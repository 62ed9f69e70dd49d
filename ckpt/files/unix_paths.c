// SPDX-License-Identifier: GPL-2.0
/*
 * Reserves the paths of UNIX sockets for a restore. CRIU unlinks whatever is at such a path before binding,
 * so each path must be unused. A stale socket from an earlier stay is removed; a live socket or any other
 * file aborts the migration. Free paths are reserved until CRIU binds them, so that another program that
 * tries to bind in the meantime gets EADDRINUSE.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/files/paths.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/image/root.h"
#include "userland/lib/proto/relay/streams.h"

#define ASIDE ".netssi-left"

/* Paths already handled. All accepted connections repeat their listener's path. */
struct seen {
	char **paths;
	size_t n, size;
};

struct place {
	char path[PATH_MAX];
	int above; /* parent directory, or -errno */
	const char *last;
	uid_t owner;
};

static bool is_seen(struct seen *s, const char *path)
{
	for (size_t i = 0; i < s->n; i++)
		if (strcmp(s->paths[i], path) == 0)
			return true;
	s->paths = grow(s->paths, &s->size, s->n * sizeof(char *), sizeof(char *));
	s->paths[s->n++] = must(strdup(path));
	return false;
}

static void seen_free(struct seen *s)
{
	while (s->n)
		free(s->paths[--s->n]);
	free(s->paths);
}

/*
 * Returns false if the entry is not one of the application's socket paths or was already handled. The
 * caller closes `above`.
 */
static bool read_socket_path(struct protobuf_reader entry, struct seen *seen, struct place *p)
{
	struct protobuf_reader sock = protobuf_get_field(entry, ENTRY_UNIX).bytes;
	_free_ char *name = sock.at ? criu_files_img_entry_path(entry) : nullptr;

	if (!name || protobuf_get_field(sock, UNIX_USE).value & UNIX_USE_EXTERNAL ||
	    snprintf(p->path, sizeof(p->path), "%s", name) >= (int)sizeof(p->path) || is_seen(seen, name))
		return false;
	p->owner = (uid_t)protobuf_get_field(protobuf_get_field(sock, UNIX_PERMS).bytes, PERMS_UID).value;
	p->above = safe_path_above(p->path, &p->last, false);
	if (p->above == -ELOOP)
		p->above = safe_path_above_of(p->path, &p->last, p->owner);
	return true;
}

/* Calls fn for each socket path until one call fails. Returns 0 or -errno. */
static int each_socket_path(const char *images, int (*fn)(const struct place *p, char *error), char *error)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ unsigned char *data = nullptr;
	_cleanup_(seen_free) struct seen seen = {0};
	struct protobuf_reader all, entry;
	size_t size = 0;
	int err = dir < 0 ? -errno : criu_image_read_whole_file(dir, CRIU_FILES_NAME, &data, &size);
	struct place p;

	all = (struct protobuf_reader){data, data + size};
	err = err ?: criu_image_check_and_skip_magic(&all, CRIU_IMAGE_FILES);
	while (!err && (err = criu_image_next_entry(&all, &entry)) > 0) {
		err = 0;
		if (!read_socket_path(entry, &seen, &p))
			continue;
		err = p.above < 0 ? 0 : fn(&p, error); /* CRIU reports missing directories */
		close_fd(&p.above);
	}
	return err;
}

/*
 * Removes only the file that was examined. The file is renamed first, and renamed back if another process
 * has replaced it in the meantime.
 */
static int remove_stale(const struct place *p, const struct stat *left)
{
	char aside[NAME_MAX + 1];
	struct stat st;

	if (snprintf(aside, sizeof(aside), "%s" ASIDE, p->last) >= (int)sizeof(aside) ||
	    renameat2(p->above, p->last, p->above, aside, RENAME_NOREPLACE) < 0)
		return -errno;
	if (fstatat(p->above, aside, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == left->st_ino)
		return unlinkat(p->above, aside, 0) < 0 ? -errno : 0;
	renameat2(p->above, aside, p->above, p->last, RENAME_NOREPLACE);
	return -EADDRINUSE;
}

/* Reserves the path with bind(), which fails if the path exists. */
static int bind_placeholder(const struct place *p)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (snprintf(sa.sun_path, sizeof(sa.sun_path), "/proc/self/fd/%d/%s", p->above, p->last) >=
	    (int)sizeof(sa.sun_path))
		return 0;
	return fd < 0 || bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 ? -errno : 0;
}

/* The supervisor of a client on this node recreates such a file at any time, and the preloaded bind() replaces it. */
static bool is_mount_point_of_proxy(const struct place *p)
{
	char path[PATH_MAX];
	struct statx st;

	snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", p->above, p->last);
	return streams_is_proxy_file(path) && statx(p->above, p->last, AT_SYMLINK_NOFOLLOW, 0, &st) == 0 &&
	       !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

static int reserve_path(const struct place *p, char *error)
{
	struct stat st;
	int err = 0;

	if (is_mount_point_of_proxy(p))
		return 0;
	if (fstatat(p->above, p->last, &st, AT_SYMLINK_NOFOLLOW) == 0)
		err = !S_ISSOCK(st.st_mode) || st.st_uid != p->owner || unix_name_taken(p->above, p->last)
			      ? -EADDRINUSE
			      : remove_stale(p, &st);
	err = err ?: bind_placeholder(p);
	/* EBUSY means that a mount hides a socket of this node. */
	if ((err != -EADDRINUSE && err != -EBUSY) || is_mount_point_of_proxy(p))
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "%.900s: another program uses this socket path on this node",
		 p->path);
	return -EADDRINUSE;
}

int ckpt_reserve_unix_socket_paths(const char *images, char error[CKPT_ERROR_MAX])
{
	int err = each_socket_path(images, reserve_path, error);

	if (err && err != -EADDRINUSE)
		snprintf(error, CKPT_ERROR_MAX, "cannot read the sockets in the images: %s", strerror(-err));
	return err;
}

static int release_path(const struct place *p, char *error)
{
	struct stat st;

	if (fstatat(p->above, p->last, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(st.st_mode) &&
	    (st.st_uid == p->owner || st.st_uid == 0) && !unix_name_taken(p->above, p->last))
		remove_stale(p, &st);
	return 0;
}

void ckpt_remove_leftover_unix_socket_files(const char *images)
{
	if (!image_root.file) /* its names are not the node's, and disappear with its root */
		each_socket_path(images, release_path, nullptr);
}
