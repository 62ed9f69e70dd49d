// SPDX-License-Identifier: GPL-2.0
/* Directory layout of pre-copy iterations, which are chained by CRIU's "parent" symlinks. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/images/images.h"
#include "userland/lib/util/system/dirs.h"

void precopy_round_build_dir_path(char *out, size_t size, const char *dir, unsigned int round)
{
	if (round)
		snprintf(out, size, "%s/%u", dir, round);
	else
		snprintf(out, size, "%s", dir);
}

void precopy_round_build_parent_path(char *out, size_t size, unsigned int before, bool inner)
{
	snprintf(out, size, "%s%u", inner ? "../" : "", before);
}

bool precopy_round_has_memory_images(const char *dir, unsigned int round)
{
	char path[PATH_MAX], image[PATH_MAX + 16];

	precopy_round_build_dir_path(path, sizeof(path), dir, round);
	snprintf(image, sizeof(image), "%s/inventory.img", path);
	return round && access(image, F_OK) == 0;
}

int precopy_round_create_parent_symlink(const char *dir, unsigned int round, unsigned int before)
{
	char path[PATH_MAX], link[PATH_MAX + sizeof(CKPT_PARENT)], parent[16];

	precopy_round_build_dir_path(path, sizeof(path), dir, round);
	precopy_round_build_parent_path(parent, sizeof(parent), before, round != 0);
	snprintf(link, sizeof(link), "%s/" CKPT_PARENT, path);
	return symlink(parent, link) < 0 ? -errno : 0;
}

void precopy_round_truncate_sent_data(const char *dir, unsigned int round)
{
	char path[PATH_MAX];

	precopy_round_build_dir_path(path, sizeof(path), dir, round);
	dir_each(e, opendir(path)) {
		int fd = strncmp(e.name, "pages-", 6) == 0 || strncmp(e.name, "data-", 5) == 0
				 ? openat(e.dir, e.name, O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOFOLLOW)
				 : -1;

		if (fd >= 0)
			close(fd);
	}
}
