// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/awaited_pipe.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

constexpr size_t SMALLEST_PAGE = 4096;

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

/* The next page is read only if the path extends into it, because it may have to come from a file server. */
static bool read_path(int memory, uint64_t address, char path[PATH_MAX])
{
	const size_t first = MIN(SMALLEST_PAGE - address % SMALLEST_PAGE, PATH_MAX - 1);

	return pread(memory, path, first, (off_t)address) > 0 &&
	       (strlen(path) < first ||
		pread(memory, path + first, PATH_MAX - 1 - first, (off_t)(address + first)) > 0);
}

/* ---- the thread's permissions ---- */

struct fs_user {
	uid_t uid;
	gid_t gid, *groups;
	int n_groups;
};

static void fs_user_free(struct fs_user *u)
{
	free(u->groups);
}

/* Returns false if the thread has exited. */
static bool read_user(pid_t thread, struct fs_user *u)
{
	_procfs_ struct procfs file = procfs_open(thread, "status");

	while (procfs_next_line(&file)) {
		sscanf(file.line, "Uid: %*u %*u %*u %u", &u->uid);
		sscanf(file.line, "Gid: %*u %*u %*u %u", &u->gid);
		if (strncmp(file.line, "Groups:", strlen("Groups:")))
			continue;
		u->groups = must(calloc(strlen(file.line), sizeof(*u->groups)));
		for (char *rest, *word = strtok_r(file.line + strlen("Groups:"), " \t", &rest); word;
		     word = strtok_r(nullptr, " \t", &rest))
			u->groups[u->n_groups++] = (gid_t)strtoul(word, nullptr, 10);
		return true;
	}
	return false;
}

/* Unlike setgroups(), the system call affects only the calling thread. A change of the IDs resets two attributes. */
static bool become(const struct fs_user *u)
{
	const int is_dumpable = prctl(PR_GET_DUMPABLE);
	const bool has_groups = syscall(SYS_setgroups, u->n_groups, u->groups) == 0;
	int death_signal = 0;

	prctl(PR_GET_PDEATHSIG, &death_signal);
	setfsgid(u->gid);
	setfsuid(u->uid);
	prctl(PR_SET_PDEATHSIG, death_signal);
	prctl(PR_SET_DUMPABLE, is_dumpable);
	return has_groups && (uid_t)setfsuid(u->uid) == u->uid;
}

/* ---- the lookup ---- */

/* A link such as /dev/stdin would lead to a descriptor of the caller. */
static int open_accessible(int dir, const char *path, int access)
{
	const struct open_how how = {.flags = O_PATH | O_CLOEXEC,
				     .resolve = RESOLVE_NO_MAGICLINKS | (*path == '/' ? RESOLVE_IN_ROOT : 0)};
	_close_ int file = (int)syscall(SYS_openat2, dir, path, &how, sizeof(how));
	struct stat st;

	return fstat(file, &st) == 0 && S_ISFIFO(st.st_mode) &&
			       faccessat(file, "", access == O_RDONLY ? R_OK : W_OK,
					 AT_EMPTY_PATH | AT_EACCESS) == 0
		       ? take_fd(file)
		       : -1;
}

/* The program can have changed the path since its own lookup, so it must not get more than its permissions allow. */
static int open_as(pid_t thread, int dir, const char *path, int access)
{
	_cleanup_(fs_user_free) struct fs_user own = {}, its = {};
	int file;

	if (!read_user(thread, &its))
		return -1;
	if (its.uid == geteuid())
		return open_accessible(dir, path, access);
	own = (struct fs_user){.uid = geteuid(), .gid = getegid(), .n_groups = getgroups(0, nullptr)};
	own.groups = must(calloc((size_t)own.n_groups + 1, sizeof(*own.groups)));
	getgroups(own.n_groups, own.groups);
	file = become(&its) ? open_accessible(dir, path, access) : -1;
	become(&own);
	return file;
}

/* `start` is the link in /proc to the directory at which the lookup of `path` begins. */
static int open_start(const char *start, const char *path, bool (*avoids)(const char *path))
{
	char dir[PATH_MAX] = "";

	if (readlink(start, dir, sizeof(dir) - 1) < 0)
		return -1;
	_free_ char *whole = must_format("%s/%s", dir, path);

	return avoids && avoids(whole) ? -1 : open(start, O_PATH | O_CLOEXEC);
}

int awaited_pipe_open(pid_t thread, bool (*avoids)(const char *path), int *access)
{
	_free_ char *name = must_format("/proc/%d/mem", thread), *start = nullptr;
	_close_ int memory = open(name, O_RDONLY | O_CLOEXEC);
	char path[PATH_MAX] = "";
	struct open_call c;

	if (!read_call(thread, memory, &c) || !read_path(memory, c.path, path))
		return -1;
	*access = (int)c.flags & O_ACCMODE;
	start = *path == '/'		 ? must_format("/proc/%d/root", thread)
		: (int)c.dir == AT_FDCWD ? must_format("/proc/%d/cwd", thread)
					 : must_format("/proc/%d/fd/%d", thread, (int)c.dir);
	_close_ int dir = open_start(start, path, avoids);

	return dir < 0 ? -1 : open_as(thread, dir, path, *access);
}
