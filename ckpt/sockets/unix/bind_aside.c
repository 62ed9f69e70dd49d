// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/unix/bind_aside.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include "userland/lib/util/cleanup.h"

/* Inside CRIU, bind() is the hook that has called this function. */
int unix_bind_name(int sock, const struct streams_name *name)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	socklen_t len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + name->len);

	memcpy(at.sun_path, name->text, name->len);
	return syscall(SYS_bind, sock, &at, len) < 0 ? -errno : 0;
}

static int bind_in_root(int temporary, int sock, const struct streams_name *name)
{
	_close_ int root = open("/", O_PATH | O_CLOEXEC), cwd = open(".", O_PATH | O_CLOEXEC);
	int err;

	if (root < 0 || cwd < 0 || fchdir(temporary) < 0)
		return -errno;
	err = chroot(".") < 0 ? -errno : unix_bind_name(sock, name);
	return fchdir(root) < 0 || chroot(".") < 0 || fchdir(cwd) < 0 ? -errno : err;
}

/* Returns the file that the first `len` bytes of a name denote if the temporary directory is the root and the working directory. */
static char *resolve(const struct streams_name *name, size_t len, char inner[STREAMS_NAME_MAX + 1])
{
	char text[STREAMS_NAME_MAX + 1] = "", *rest = memcpy(text, name->text, len);

	*inner = '\0';
	for (const char *part; (part = strsep(&rest, "/"));)
		if (!strcmp(part, ".."))
			*(strrchr(inner, '/') ?: inner) = '\0';
		else if (*part && strcmp(part, "."))
			strcat(*inner ? strcat(inner, "/") : inner, part);
	return inner;
}

static int bind_and_finish(int temporary, int sock, const struct streams_name *name, unix_bound_fn *finish,
			   void *arg)
{
	char inner[STREAMS_NAME_MAX + 1];
	int err;

	for (size_t i = 0; i < name->len; i++)
		if (name->text[i] == '/')
			mkdirat(temporary, resolve(name, i, inner), 0700);
	resolve(name, name->len, inner);
	err = bind_in_root(temporary, sock, name) ?: finish ? finish(arg, temporary, inner) : 0;
	unlinkat(temporary, inner, 0);
	for (size_t i = name->len; i--;)
		if (name->text[i] == '/')
			unlinkat(temporary, resolve(name, i, inner), AT_REMOVEDIR);
	return err;
}

int unix_bind_mount_tmpfs(void)
{
	_close_ int config = fsopen("tmpfs", FSOPEN_CLOEXEC);

	return fsconfig(config, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) < 0
		       ? -1
		       : fsmount(config, FSMOUNT_CLOEXEC, 0);
}

/* All names share one file system, because mounting and unmounting are slow. */
int unix_bind_name_only(int sock, const struct streams_name *name)
{
	static int root = -1;

	if (!name->len || !*name->text)
		return name->len ? unix_bind_name(sock, name) : -EINVAL;
	if (root < 0 && (root = unix_bind_mount_tmpfs()) < 0)
		return -errno;
	umask(0);
	return bind_and_finish(root, sock, name, nullptr, nullptr);
}

/* The owner of the parent directory could swap the temporary directory for one of its own. */
int unix_bind_aside(int above, int sock, const char *bound, unix_bound_fn *finish, void *arg)
{
	_close_ int temporary = -1;
	struct streams_name name;
	uint64_t number = 0;
	struct stat st;
	char dir[32];
	int err;

	if (!*bound || !streams_name(&name, bound, strlen(bound)))
		return -EINVAL;
	if (getrandom(&number, sizeof(number), GRND_INSECURE) < 0)
		return -errno;
	snprintf(dir, sizeof(dir), ".netssi-%016" PRIx64, number);
	if (mkdirat(above, dir, 0700) < 0)
		return -errno;
	temporary = openat(above, dir, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (temporary < 0 || fstat(temporary, &st) < 0 || st.st_uid || st.st_mode & (S_IRWXG | S_IRWXO))
		err = -EPERM;
	else
		err = bind_and_finish(temporary, sock, &name, finish, arg);
	unlinkat(above, dir, AT_REMOVEDIR);
	return err;
}
