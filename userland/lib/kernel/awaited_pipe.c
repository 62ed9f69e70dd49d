// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/awaited_pipe.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

struct open_call {
	uint64_t dir, path, flags;
};

bool awaited_pipe_exists(pid_t thread)
{
	_procfs_ struct procfs file = procfs_open(thread, "wchan");

	return procfs_next_line(&file) &&
	       (strstr(file.line, "wait_for_partner") || strstr(file.line, "fifo_open"));
}

static bool read_call(pid_t thread, int memory, struct open_call *c)
{
	_procfs_ struct procfs file = procfs_open(thread, "syscall");
	int number;

	if (!procfs_next_line(&file) || sscanf(file.line, "%d %" SCNx64 " %" SCNx64 " %" SCNx64, &number,
					       &c->dir, &c->path, &c->flags) != 4)
		return false;
#ifdef SYS_open
	if (number == SYS_open || number == SYS_creat) {
		*c = (struct open_call){(uint64_t)AT_FDCWD, c->dir, number == SYS_open ? c->path : O_WRONLY};
		return true;
	}
#endif
	if (number == SYS_openat2) /* struct open_how begins with the flags */
		return pread(memory, &c->flags, sizeof(c->flags), (off_t)c->flags) == sizeof(c->flags);
	return number == SYS_openat;
}

/* `start` is the link in /proc to the directory at which the lookup of `path` begins. */
static int open_below(const char *start, const char *path, bool (*avoids)(const char *path))
{
	char dir[PATH_MAX] = "";
	struct stat st;

	if (readlink(start, dir, sizeof(dir) - 1) < 0)
		return -1;
	_free_ char *whole = must_format("%s/%s", dir, path), *seen = must_format("%s/%s", start, path);
	_close_ int file = avoids && avoids(whole) ? -1 : open(seen, O_PATH | O_CLOEXEC);

	return fstat(file, &st) == 0 && S_ISFIFO(st.st_mode) ? take_fd(file) : -1;
}

int awaited_pipe_open(pid_t thread, bool (*avoids)(const char *path), int *access)
{
	_free_ char *name = must_format("/proc/%d/mem", thread), *start = nullptr;
	_close_ int memory = open(name, O_RDONLY | O_CLOEXEC);
	char path[PATH_MAX] = "";
	struct open_call c;

	if (!read_call(thread, memory, &c) || pread(memory, path, sizeof(path) - 1, (off_t)c.path) < 1)
		return -1;
	*access = (int)c.flags & O_ACCMODE;
	start = *path == '/'		 ? must_format("/proc/%d/root", thread)
		: (int)c.dir == AT_FDCWD ? must_format("/proc/%d/cwd", thread)
					 : must_format("/proc/%d/fd/%d", thread, (int)c.dir);
	return open_below(start, path, avoids);
}
