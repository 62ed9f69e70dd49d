// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/round_files.h"

#include <errno.h>
#include <limits.h>
#include <sys/stat.h>

#define ROUND_FILES "round-files" /* in the image directory */

int round_files_save(const char *images, json_t *paths, json_t *spares)
{
	json_auto_t *all = json_pack("{sO sO*}", "paths", paths, "spares", spares);
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" ROUND_FILES, images);
	return json_dump_file(all, path, JSON_COMPACT) < 0 ? -EIO : 0;
}

static bool is_unchanged(const char *path, json_int_t inode, json_int_t changed_ns)
{
	struct stat st;

	return stat(path, &st) == 0 && (json_int_t)st.st_ino == inode &&
	       st.st_ctim.tv_sec * 1000000000LL + st.st_ctim.tv_nsec == changed_ns;
}

json_t *round_files_load(const char *images)
{
	json_auto_t *all = nullptr;
	const char *name, *original, *copy;
	json_int_t inode, changed_ns;
	json_t *paths, *spare;
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" ROUND_FILES, images);
	all = json_load_file(path, 0, nullptr);
	paths = json_object_get(all, "paths");
	json_object_foreach(json_object_get(all, "spares"), name, spare)
	{
		if (json_unpack(spare, "[ssII]", &original, &copy, &inode, &changed_ns) == 0 &&
		    !is_unchanged(original, inode, changed_ns))
			json_object_set_new(paths, name, json_string(copy));
	}
	return json_incref(paths);
}
