// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/image/root.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

#define OPEN_TRIES 64 /* the kernel gives up on ".." whenever anything is renamed or mounted meanwhile */

struct image_root image_root;

/* Returns the rest of `path` after the directory `dir`, or NULL. */
static const char *below(const char *path, const char *dir)
{
	size_t len = strlen(dir);

	return strncmp(path, dir, len) == 0 && (!path[len] || path[len] == '/') ? path + len : NULL;
}

const char *image_inner(const char *path)
{
	const char *rest = image_root.file ? below(path, IMAGE_ROOT) : NULL;

	return rest && !*rest ? "/" : rest;
}

const struct image_mount *image_mount_of(const char *inner)
{
	for (size_t i = image_root.n_mounts; i--;)
		if (below(inner, image_root.mounts[i].place))
			return &image_root.mounts[i];
	return NULL;
}

static bool is_virtual(const char *inner)
{
	return below(inner, "/dev") || below(inner, "/proc") || below(inner, "/sys");
}

bool image_in_overlay(const char *path)
{
	const char *inner = image_inner(path);

	return inner && !image_mount_of(inner) && !is_virtual(inner);
}

bool image_migrates(const char *path)
{
	const char *inner = image_inner(path);
	const struct image_mount *m = inner ? image_mount_of(inner) : NULL;

	return m ? m->kind == IMAGE_VOLUME : inner && !is_virtual(inner);
}

const char *image_node_path(const char *path, char out[PATH_MAX])
{
	const char *inner = image_inner(path);
	const struct image_mount *m = inner ? image_mount_of(inner) : NULL;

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

int image_open_source(const char *path)
{
	_close_ int top = open("/", O_PATH | O_CLOEXEC);

	return image_open_direct(top, path, O_PATH);
}
