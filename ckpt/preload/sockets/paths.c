// SPDX-License-Identifier: GPL-2.0
#include "ckpt/preload/sockets/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "ckpt/sockets/unix/bind_aside.h"
#include "ckpt/preload/plugin.h"
#include "ckpt/preload/record.h"
#include "ckpt/sockets/unix/bound_names.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

constexpr size_t PATH_OFFSET = offsetof(struct sockaddr_un, sun_path);

/* ---- the dump ---- */

static int hiding_file = -1; /* CRIU reads the link of this descriptor next */
static struct sockaddr_un hidden;

int socket_path_open_file(int sock)
{
	const bool is_hidden = unix_path_hides_relative_name(sock);
	const int file = unix_path_open(sock);
	socklen_t len = sizeof(hidden) - 1;

	memset(&hidden, 0, sizeof(hidden));
	hiding_file = is_hidden ? file : -1;
	if (is_hidden)
		getsockname(sock, (struct sockaddr *)&hidden, &len);
	return file;
}

ssize_t socket_path_read_link(const char *link, char *buf, size_t size)
{
	const char *name = hidden.sun_path + (strncmp(hidden.sun_path, "./", 2) ? 0 : 2);

	if (hiding_file < 0 || strcmp(link, fd_path(hiding_file).text) || size < 2 * sizeof(hidden))
		return -1;
	hiding_file = -1;
	return snprintf(buf, size, "/unknown/%s", name);
}

/* ---- the restore ---- */

/* CRIU unlinks a socket's path long before it binds it. Clients on this node need their proxy sockets until then. */
EXPORTED int unlinkat(int dir, const char *path, int flags)
{
	return dir == AT_FDCWD && !flags && streams_is_proxy_file(path)
		       ? 0
		       : (int)syscall(SYS_unlinkat, dir, path, flags);
}

static int move_into_place(void *path, int temporary, const char *inner)
{
	if (renameat2(temporary, inner, AT_FDCWD, path, RENAME_NOREPLACE) == 0)
		return 0;
	/* Some file systems lack the flag. */
	if (errno == EEXIST ? !streams_is_proxy_file(path) : access(path, F_OK) == 0)
		return -EADDRINUSE;
	return renameat(temporary, inner, AT_FDCWD, path) < 0 ? -errno : 0;
}

static int bind_with_name(int sock, char *path, const char *name)
{
	_free_ char *dir = must(strndup(path, (size_t)(basename(path) - path)));
	_close_ int above = open(*dir ? dir : ".", O_PATH | O_DIRECTORY | O_CLOEXEC);

	return above < 0 ? -errno : unix_bind_aside(above, sock, name, move_into_place, path);
}

static bool read_marked_name(const char *given, size_t len, char name[STREAMS_NAME_MAX])
{
	const size_t end = strlen(given) + 1;
	uint32_t inode;

	if (len != end + sizeof(inode) || !criu_get_image_dir)
		return false;
	memcpy(&inode, given + end, sizeof(inode));
	return unix_bound_name_read(criu_get_image_dir(), inode, name);
}

int socket_path_bind(int sock, const struct sockaddr_un *at, socklen_t len)
{
	char path[STREAMS_NAME_MAX + 1] = "", name[STREAMS_NAME_MAX];
	int err;

	memcpy(path, at->sun_path, len - PATH_OFFSET);
	if (read_marked_name(path, len - PATH_OFFSET, name))
		return bind_with_name(sock, path, name);
	err = syscall(SYS_bind, sock, at, len) < 0 ? -errno : 0;
	return err == -EADDRINUSE && streams_is_proxy_file(path) ? bind_with_name(sock, path, path) : err;
}
