// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/setuid_requests.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "userland/lib/image/root.h"
#include "userland/lib/image/setuid_calls.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/app/run.h"

struct request {
	int dir; /* the caller's fd, or AT_FDCWD */
	char path[PATH_MAX];
	int flags;
	mode_t mode;
};

static int read_path(int process, uint64_t address, char path[PATH_MAX])
{
	_close_ int memory = openat(process, "mem", O_RDONLY | O_CLOEXEC);
	const ssize_t n = pread(memory, path, PATH_MAX, (off_t)address);

	return n <= 0 ? -EFAULT : memchr(path, '\0', (size_t)n) ? 0 : -ENAMETOOLONG;
}

static int decode(int process, const struct seccomp_data *data, struct request *r)
{
	const struct setuid_call *call = setuid_calls;
	int fd, end = 0, err;

	while (call->arch != data->arch || call->number != ((unsigned int)data->nr & ~SETUID_X32_BIT))
		call++;
	*r = (struct request){.dir = call->kind == CALL_CHMOD ? AT_FDCWD : (int)data->args[0],
			      .flags = call->kind == CALL_FCHMODAT2 ? (int)data->args[3]
				       : call->kind == CALL_FCHMOD  ? AT_EMPTY_PATH
								    : 0,
			      .mode = (mode_t)data->args[call->mode] & ALLPERMS};
	err = call->kind == CALL_FCHMOD ? 0 : read_path(process, data->args[call->mode - 1], r->path);
	/* The C library implements AT_SYMLINK_NOFOLLOW with this path, which would be the child's own fd. */
	if (!err && sscanf(r->path, "/proc/self/fd/%d%n", &fd, &end) == 1 && !r->path[end])
		*r = (struct request){.dir = fd, .flags = AT_EMPTY_PATH, .mode = r->mode};
	return err;
}

/* Capabilities in another user namespace do not apply to the node's directories. */
static uint32_t capabilities_of(pid_t pid, int process)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	unsigned long long effective = 0;
	struct stat own, other;

	if (stat("/proc/self/ns/user", &own) == 0 &&
	    (fstatat(process, "ns/user", &other, 0) < 0 || own.st_ino != other.st_ino))
		return 0;
	while (procfs_next_line(&status))
		sscanf(status.line, "CapEff: %llx", &effective);
	return (uint32_t)effective;
}

/* Takes on the caller's root directory and its credentials for files. */
static int impersonate(pid_t pid, int process, int root)
{
	constexpr int FILE_SYSTEM_ID = 3;
	const uint32_t capabilities = capabilities_of(pid, process);
	const int64_t uid = procfs_status(pid, "Uid", FILE_SYSTEM_ID, -1),
		      gid = procfs_status(pid, "Gid", FILE_SYSTEM_ID, -1);
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{capabilities, capabilities}};
	gid_t groups[256];
	size_t n = 0;

	for (int64_t group;
	     n < ARRAY_SIZE(groups) && (group = procfs_status(pid, "Groups", (int)n, -1)) >= 0;)
		groups[n++] = (gid_t)group;
	if (uid < 0 || gid < 0 || fchdir(root) < 0 || chroot(".") < 0 || setgroups(n, groups) < 0)
		return -EPERM;
	setfsgid((gid_t)gid);
	setfsuid((uid_t)uid);
	return syscall(SYS_capset, &header, sets) < 0 ? -errno : 0;
}

/* Returns 0 if the fd is invalid. */
static uint64_t mount_of(int fd)
{
	struct statx st;

	return statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) == 0 ? st.stx_mnt_id : 0;
}

/* The bits of a file in the image's own layer have no effect. */
static bool is_harmless(int file, int layer)
{
	struct stat st;

	return fstat(file, &st) == 0 && (S_ISDIR(st.st_mode) || mount_of(file) == mount_of(layer));
}

static int open_start(int process, const struct request *r)
{
	char name[32];

	snprintf(name, sizeof(name), "fd/%d", r->dir);
	return openat(process, r->dir == AT_FDCWD || *r->path == '/' ? "cwd" : name, O_PATH | O_CLOEXEC);
}

int setuid_request_perform(int listener, const struct seccomp_notif *call)
{
	const int own_fds = open("/proc/self/fd", O_PATH | O_CLOEXEC);
	int process, root, layer, file, err;
	struct request r;
	char name[64];

	snprintf(name, sizeof(name), "/proc/%u", call->pid);
	process = open(name, O_PATH | O_CLOEXEC);
	root = openat(process, "root", O_PATH | O_CLOEXEC);
	snprintf(name, sizeof(name), "/proc/%d/root" IMAGE_ROOT, run.ns.init);
	layer = open(name, O_PATH | O_CLOEXEC); /* in a user namespace, the caller may have another root */
	err = decode(process, &call->data, &r);
	file = err ? -1 : open_start(process, &r);
	err = err ?: file < 0 ? -EBADF : impersonate((pid_t)call->pid, process, root);
	if (err ||
	    ioctl(listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &call->id) < 0) /* the PID may have been reused */
		return err ?: -errno;
	if (*r.path || !(r.flags & AT_EMPTY_PATH))
		file = openat(file, r.path,
			      O_PATH | O_CLOEXEC | (r.flags & AT_SYMLINK_NOFOLLOW ? O_NOFOLLOW : 0));
	if (file < 0)
		return -errno;
	snprintf(name, sizeof(name), "%d", file);
	return !is_harmless(file, layer) ? -EPERM : fchmodat(own_fds, name, r.mode, 0) < 0 ? -errno : 0;
}

bool setuid_requests_are_needed(void)
{
	for (size_t i = 0; field_true(run.opts.image, "setuid_filter") && i < image_root.n_mounts; i++)
		if (image_root.mounts[i].kind == IMAGE_VOLUME || image_root.mounts[i].kind == IMAGE_BIND)
			return true;
	return false;
}
