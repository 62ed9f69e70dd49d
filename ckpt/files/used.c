// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/used.h"

#include <fnmatch.h>
#include <limits.h>

#include "ckpt/proc/files.h"
#include "userland/lib/image/root.h"

void used_files_write_record(FILE *list, const char *path, const struct stat *st, char *const *data)
{
	char buffer[PATH_MAX];

	if (S_ISREG(st->st_mode) && st->st_size && fnmatch("*" DELETED, path, 0) != 0 &&
	    !files_path_is_in_data_dirs(data, path) && !files_path_is_provided_on_every_node(path))
		fprintf(list, "%lld %lld %lld %s%c", (long long)st->st_ino, (long long)st->st_size,
			st->st_mtim.tv_sec * 1'000'000'000LL + st->st_mtim.tv_nsec,
			image_node_path(path, buffer), 0);
}
