// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/image/root.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define OPEN_TRIES 64 /* the kernel gives up on ".." whenever anything is renamed or mounted meanwhile */
#define LINKS_MAX  16

struct image_root image_root;
const char *const image_devices[] = {"null", "zero", "full",   "random", "urandom", "tty",
				     "pts",  "shm",  "notify", "netssi", nullptr};

/* Returns the rest of `path` after the directory `dir`, or NULL. */
static const char *below(const char *path, const char *dir)
{
	size_t len = strlen(dir);

	return strncmp(path, dir, len) == 0 && (!path[len] || path[len] == '/') ? path + len : nullptr;
}

const char *image_inner(const char *path)
{
	const char *rest = image_root.file ? below(path, IMAGE_ROOT) : nullptr;

	return rest && !*rest ? "/" : rest;
}

const struct image_mount *image_mount_of(const char *inner)
{
	for (size_t i = image_root.n_mounts; i--;)
		if (below(inner, image_root.mounts[i].place))
			return &image_root.mounts[i];
	return nullptr;
}

static bool is_device(const char *inner)
{
	const char *rest = below(inner, "/dev");

	for (const char *const *name = image_devices; rest && *rest && *name; name++)
		if (below(rest + 1, *name))
			return true;
	return rest && image_root.layout == IMAGE_LAYOUT_BASIC;
}

static bool is_virtual(const char *inner)
{
	return is_device(inner) || below(inner, "/proc") || below(inner, "/sys");
}

bool image_in_overlay(const char *path)
{
	const char *inner = image_inner(path);

	return inner && !image_mount_of(inner) && !is_virtual(inner);
}

bool image_migrates(const char *path)
{
	const char *inner = image_inner(path);
	const struct image_mount *m = inner ? image_mount_of(inner) : nullptr;

	return m ? m->kind == IMAGE_VOLUME : inner && !is_virtual(inner);
}

const char *image_node_path(const char *path, char out[PATH_MAX])
{
	const char *inner = image_inner(path);
	const struct image_mount *m = inner ? image_mount_of(inner) : nullptr;

	if (!inner)
		return path;
	if (m)
		snprintf(out, PATH_MAX, "%s%s", m->source, below(inner, m->place));
	else
		snprintf(out, PATH_MAX, "%s%s", is_virtual(inner) ? "" : image_root.layer, inner);
	return out;
}

static int open_in(int root, const char *path, int flags, unsigned int resolve)
{
	const struct open_how how = {.flags = (unsigned int)flags | O_CLOEXEC,
				     .resolve = RESOLVE_IN_ROOT | resolve};
	long fd;
	int tries = OPEN_TRIES;

	do
		fd = syscall(SYS_openat2, root, path, &how, sizeof(how));
	while (fd < 0 && errno == EAGAIN && --tries);
	return fd < 0 ? -errno : (int)fd;
}

int image_open(int root, const char *path, int flags)
{
	return open_in(root, path, flags, RESOLVE_NO_MAGICLINKS);
}

int image_open_direct(int root, const char *path, int flags)
{
	return open_in(root, path, flags, RESOLVE_NO_SYMLINKS);
}

/* A program that could write to one of these directories would control the node anyway. */
static bool is_system_link(const char *link, const char *dir)
{
	static const char *const dirs[] = {"/", "/etc", "/etc/alternatives", "/etc/ssl/certs", "/var"};
	char real[PATH_MAX];
	struct stat st;

	if (lstat(link, &st) < 0 || st.st_uid || !realpath(dir, real))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++)
		if (!strcmp(real, dirs[i]))
			return true;
	return below(real, "/usr/share") || below(real, "/usr/lib") || below(real, "/usr/bin");
}

/* Replaces the first symlink in `path` with its target. Returns false if it must not be followed. */
static bool follow_first_link(int top, char path[PATH_MAX])
{
	char link[PATH_MAX], dir[PATH_MAX], target[PATH_MAX] = "", result[PATH_MAX];
	size_t start, end = 0;

	for (int err = 0; err != -ELOOP;) {
		_close_ int fd = -1;

		if (!path[end])
			return false;
		start = end + strspn(path + end, "/");
		end = start + strcspn(path + start, "/");
		snprintf(link, sizeof(link), "%.*s", (int)end, path);
		err = fd = image_open_direct(top, link, O_PATH);
	}
	snprintf(dir, sizeof(dir), "%.*s", (int)start, path);
	if (!is_system_link(link, dir) || readlink(link, target, sizeof(target) - 1) < 0 ||
	    snprintf(result, sizeof(result), "%s%s%s", *target == '/' ? "" : dir, target, path + end) >=
		    PATH_MAX)
		return false;
	strcpy(path, result);
	return true;
}

int image_open_source(const char *path)
{
	_close_ int top = open("/", O_PATH | O_CLOEXEC);
	char followed[PATH_MAX];
	int fd, links = 0;

	if (snprintf(followed, sizeof(followed), "%s", path) >= PATH_MAX)
		return -ENAMETOOLONG;
	do
		fd = image_open_direct(top, followed, O_PATH);
	while (fd == -ELOOP && links++ < LINKS_MAX && follow_first_link(top, followed));
	return fd;
}
