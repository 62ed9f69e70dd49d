// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/pipe_files.h"

#include <sys/stat.h>

#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/unix/pipe/named_pipe.h"

constexpr int DEPTH = 3;
constexpr int ENTRIES = 2048; /* for each of the three directories */
constexpr int PIPES = 256;

struct budget {
	int entries, pipes;
};

/* A migration leaves copies of a data directory under these names. systemd gives the last kind to a single service. */
static bool is_private(const char *name)
{
	return strstr(name, ".netssi") || strstr(name, ".moved") || strstr(name, ".before") ||
	       strstr(name, "systemd-private-");
}

static bool is_mount(const struct dir_entry *e)
{
	struct statx st;

	return statx(e->dir, e->name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &st) <
		       0 ||
	       st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

static void note(const struct dir_entry *e)
{
	_close_ int file = openat(e->dir, e->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	named_pipe_note_unread(file, "");
}

/* `path` ends with a slash. A large subdirectory must not use up the budget of the levels above it. */
static void search(DIR *dir, const char *path, int level, struct budget *left)
{
	dir_each(e, dir) {
		if (--left->entries < 0)
			return;
		if (!level && e.type == DT_FIFO && left->pipes-- > 0)
			note(&e);
		if (!level || e.type != DT_DIR || is_private(e.name))
			continue;
		_free_ char *below = must_format("%s%s/", path, e.name);

		if (!node_names_has(below) && !path_is_remote(below) && !is_mount(&e))
			search(dir_open_at(e.dir, e.name), below, level - 1, left);
	}
}

void pipe_files_search(void)
{
	static const char *const tops[] = {"/run/", "/tmp/", "/var/tmp/"};

	for (size_t i = 0; i < sizeof(tops) / sizeof(*tops); i++) {
		struct budget left = {ENTRIES, PIPES};

		for (int level = 0; level < DEPTH && left.entries > 0 && !path_is_remote(tops[i]); level++)
			search(opendir(tops[i]), tops[i], level, &left);
	}
}
