// SPDX-License-Identifier: GPL-2.0
/*
 * Searches the private directories that stand in for the home's below /run (external/home_names.h). They appear while
 * the application runs, so no mark covers them, but no other program can create a file there.
 */
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/files/created_int.h"
#include "ckpt/job.h"
#include "userland/lib/util/system/dirs.h"

#define PRIVATE_RUN HOME_NAMES_TMPFS "/run"

bool created_private_directories_exist(void)
{
	struct stat st;

	return stat(PRIVATE_RUN, &st) == 0 && st.st_nlink > 2;
}

/* Sockets and named pipes may be proxies. The directories at depth 0 are the home's. */
static bool search(DIR *dir, const char *path, int depth, created_private_fn *fn)
{
	_free_ char *entry = must(malloc(PATH_MAX));
	char key[CREATED_KEY_SIZE];
	bool is_complete = true;

	dir_each(e, dir) {
		_close_ int fd = openat(e.dir, e.name, O_PATH | O_NOFOLLOW | O_CLOEXEC);

		if (e.type == DT_SOCK || e.type == DT_FIFO || !created_file_key_from_fd(key, fd))
			continue;
		if (depth == CREATED_DEPTH_MAX ||
		    snprintf(entry, PATH_MAX, "%s/%s", path, e.name) >= PATH_MAX)
			return false;
		if (depth)
			fn(entry, key, e.type == DT_DIR);
		if (e.type == DT_DIR)
			is_complete &= search(dir_open_at(e.dir, e.name), entry, depth + 1, fn);
	}
	return is_complete;
}

bool created_private_search(created_private_fn *fn)
{
	return search(opendir(PRIVATE_RUN), "/run", 0, fn);
}
