// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/cache.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/root/mount.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define LIST_BYTES (8 << 10) /* the list travels in requests of limited size */
#define BUDGET_MS  500	     /* the source waits for the target for two seconds */
#define READ_SIZE  (128 << 10)

json_t *rootfs_list_executed_files(const pid_t *pids)
{
	json_t *files = image_root.file ? json_object() : nullptr;
	size_t bytes = 0;

	for (; files && pids && *pids; pids++) {
		_procfs_ struct procfs maps = procfs_open(*pids, "maps");
		struct procfs_map map;

		while (procfs_next_map(&maps, &map)) {
			const char *path = image_inner(map.path);

			if (map.perms[2] != 'x' || !path || json_object_get(files, path))
				continue;
			bytes += strlen(path);
			if (bytes <= LIST_BYTES)
				json_object_set_new(files, path, json_true());
		}
	}
	return files;
}

static void read_file(int root, const char *path, int64_t until_ns)
{
	static char buffer[READ_SIZE];
	_close_ int fd = image_open_direct(root, path, O_RDONLY | O_NONBLOCK);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
		return;
	while (monotonic_ns() < until_ns && read(fd, buffer, sizeof(buffer)) > 0)
		;
}

void rootfs_load_files_into_page_cache(json_t *files)
{
	const int64_t until_ns = monotonic_ns() + BUDGET_MS * 1000000LL;
	_close_ int root = files ? open(ROOT_LOWER "/" ROOT_FILES, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;

	for (void *at = json_object_iter(files); root >= 0 && at; at = json_object_iter_next(files, at))
		read_file(root, json_object_iter_key(at), until_ns);
}
