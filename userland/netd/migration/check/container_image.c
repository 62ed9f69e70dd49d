// SPDX-License-Identifier: GPL-2.0
#include "container_image.h"

#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/vfs.h>

#include "requirements.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/paths.h"
#include "userland/lib/image/root.h"

/* The call also loads the module, which then does not delay the restore. */
static void check_file_system(json_t *refusals, const char *type)
{
	_close_ int fs = fsopen(type, FSOPEN_CLOEXEC);
	char reason[96];

	snprintf(reason, sizeof(reason), "the kernel lacks the %s file system, which images need", type);
	if (fs < 0 && errno == ENODEV)
		move_check_add(refusals, KIND_TARGET_KERNEL, "",
			       "install or allow that kernel module on the target node", reason);
}

static void check_layers(json_t *refusals)
{
	struct statfs fs;

	if ((statfs(IMAGE_LAYERS, &fs) == 0 || statfs(NETD_STATE_DIR, &fs) == 0) &&
	    (fs.f_type == OVERLAYFS_SUPER_MAGIC || fs.f_type == NFS_SUPER_MAGIC))
		move_check_add(refusals, KIND_TARGET_KERNEL, IMAGE_LAYERS,
			       "mount a local file system such as ext4 or XFS there",
			       "this file system cannot hold the writable layer of an image");
}

static void check_mount(json_t *refusals, json_t *mount)
{
	const char *kind = "", *source = "";
	_close_ int fd = -1;

	json_unpack(mount, "{ss ss}", "kind", &kind, "source", &source);
	if (strcmp(kind, "bind") && strcmp(kind, "read-only"))
		return;
	fd = image_open_source(source);
	if (fd == -ELOOP)
		move_check_add(refusals, KIND_TARGET_FILE, source,
			       "replace the symlink with a bind mount on the target node",
			       "the application has this path as a --mount, but it contains a symlink here");
	else if (fd < 0)
		move_check_add(refusals, KIND_TARGET_FILE, source,
			       "create it there, or use --data for a directory that must migrate",
			       "the application has this path as a --mount, but the target node lacks it");
}

void move_check_container_image(json_t *refusals, json_t *image)
{
	json_t *mount;
	size_t i;

	if (!image)
		return;
	check_file_system(refusals, "erofs");
	check_file_system(refusals, "overlay");
	check_layers(refusals);
	json_array_foreach(json_object_get(image, "mounts"), i, mount) check_mount(refusals, mount);
}
