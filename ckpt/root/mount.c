// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/mount.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "ckpt/proc/namespaces.h"
#include "ckpt/root/provided.h"
#include "ckpt/root/volume.h"
#include "userland/lib/image/root.h"
#include "userland/lib/image/setuid_calls.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/safe_path.h"
#include "ckpt/root/app_volume.h"
#include "userland/lib/kernel/storage/loop_device.h"

#define INERT  (MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV)
#define DEV    ROOT_PARTS "/dev"
#define CGROUP ROOT_PARTS "/cgroup"
#define PROC   ROOT_PARTS "/proc"

/*
 * Every feature is named, because the layer must mean the same on all nodes. The layer does not outlive its
 * application, so it is volatile. As with podman, a directory of the image cannot be renamed; pre-copy would
 * not remove an outdated redirect or opaque attribute.
 */
#define OVERLAY_FEATURES "index=off,metacopy=off,redirect_dir=nofollow,xino=on,volatile"

static int failed(char error[CKPT_ERROR_MAX], const char *what, int err)
{
	if (err < 0)
		snprintf(error, CKPT_ERROR_MAX, "cannot mount %.800s in the image's root: %s", what,
			 err == -ELOOP ? "the path contains a symlink; specify its target instead"
				       : strerror(-err));
	return err;
}

/* ---- the image ---- */

static int mount_erofs(const char *source)
{
	_close_ int fs = fsopen("erofs", FSOPEN_CLOEXEC);
	int fd;

	if (fs < 0 || fsconfig(fs, FSCONFIG_SET_STRING, "source", source, 0) < 0 ||
	    fsconfig(fs, FSCONFIG_SET_FLAG, "ro", nullptr, 0) < 0 ||
	    fsconfig(fs, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) < 0)
		return -errno;
	fd = fsmount(fs, FSMOUNT_CLOEXEC, MOUNT_ATTR_RDONLY | INERT);
	return fd < 0 ? -errno : fd;
}

static int mount_through_loop(const char *file)
{
	char device[LOOP_DEVICE_SIZE];
	_close_ int image = open(file, O_RDONLY | O_CLOEXEC);
	_close_ int loop = image < 0 ? -errno : loop_device_open(image, O_RDONLY, device);

	return loop < 0 ? loop : mount_erofs(device);
}

/* Since Linux 6.12, EROFS needs no loop device for a file on a disk file system. */
int rootfs_mount_image_detached(const char *file)
{
	int fd = mount_erofs(file);

	return fd == -ENOTBLK ? mount_through_loop(file) : fd;
}

/* ---- bind mounts ---- */

static int attach(int tree, int place)
{
	return move_mount(tree, "", place, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) < 0 ? -errno
												      : 0;
}

/* `flags` is 0 or AT_RECURSIVE. A file system that the node mounts later would lack the attributes. */
static int bind_fd(int source, int place, unsigned int flags, unsigned int attributes)
{
	struct mount_attr attr = {.attr_set = attributes, .propagation = MS_PRIVATE};
	_close_ int tree = open_tree(source, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | flags);

	if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH | flags, &attr, sizeof(attr)) < 0)
		return -errno;
	return attach(tree, place);
}

/* Both paths are outside the image. */
static int bind_path(const char *source, const char *place, unsigned int attributes)
{
	_close_ int from = open(source, O_PATH | O_CLOEXEC), to = open(place, O_PATH | O_CLOEXEC);

	return from < 0 || to < 0 ? -errno : bind_fd(from, to, 0, attributes);
}

/* ---- /dev and /proc ---- */

static int make_dev_links(int dev)
{
	static const char *const links[][2] = {{"ptmx", "pts/ptmx"},
					       {"fd", "/proc/self/fd"},
					       {"stdin", "/proc/self/fd/0"},
					       {"stdout", "/proc/self/fd/1"},
					       {"stderr", "/proc/self/fd/2"}};

	for (size_t i = 0; i < ARRAY_SIZE(links); i++)
		if (symlinkat(links[i][1], dev, links[i][0]) < 0)
			return -errno;
	return 0;
}

static int make_dev(void)
{
	static const struct {
		const char *name;
		unsigned int major, minor;
	} devices[] = {{"null", 1, 3},	 {"zero", 1, 5},    {"full", 1, 7},
		       {"random", 1, 8}, {"urandom", 1, 9}, {"tty", 5, 0}};
	_close_ int dev = open(DEV, O_PATH | O_CLOEXEC);

	for (size_t i = 0; i < ARRAY_SIZE(devices); i++)
		if (mknodat(dev, devices[i].name, S_IFCHR | 0666,
			    makedev(devices[i].major, devices[i].minor)))
			return -errno;
	if (mkdirat(dev, "pts", 0755) < 0 || mkdirat(dev, "shm", 0755) < 0)
		return -errno;
	return make_dev_links(dev) ?: bind_path("/dev/pts", DEV "/pts", 0) ?: bind_path("/dev/shm", DEV "/shm", INERT);
}

/* Makes one of the supervisor's sockets reachable, if it has that socket. */
static int add_socket(const char *variable, const char *place)
{
	const char *path = getenv(variable);

	if (!path || *path != '/' || access(path, F_OK) < 0)
		return 0;
	return mknod(place, S_IFREG | 0644, 0) < 0 ? -errno
						   : bind_path(path, place, INERT | MOUNT_ATTR_RDONLY);
}

/* UID 0 can change or read these parts of /proc without any capability. */
static int protect_proc(void)
{
	static const char *const read_only[] = {
		PROC "/sys",  PROC "/sysrq-trigger", PROC "/irq",    PROC "/bus",	   PROC "/fs",
		PROC "/acpi", PROC "/scsi",	     PROC "/asound", PROC "/dynamic_debug"};
	static const char *const hidden[] = {PROC "/kcore", PROC "/keys", PROC "/timer_list"};
	int err = 0;

	for (size_t i = 0; !err && i < ARRAY_SIZE(read_only); i++)
		if (access(read_only[i], F_OK) == 0)
			err = bind_path(read_only[i], read_only[i], MOUNT_ATTR_RDONLY);
	for (size_t i = 0; !err && i < ARRAY_SIZE(hidden); i++)
		if (access(hidden[i], F_OK) == 0)
			err = bind_path(DEV "/null", hidden[i], MOUNT_ATTR_RDONLY);
	return err;
}

static int make_proc(void)
{
	return image_root.nested ? 0 : bind_path("/proc", PROC, 0) ?: protect_proc();
}

/* The caller is in the application's cgroup namespace, so the mount shows only that cgroup. */
static int make_cgroup(void)
{
	if (image_root.layout == IMAGE_LAYOUT_BASIC)
		return 0;
	if (mkdir(CGROUP, 0755) < 0 ||
	    mount("cgroup2", CGROUP, "cgroup2", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) < 0)
		return -errno;
	return 0;
}

static int make_parts(char error[CKPT_ERROR_MAX])
{
	_close_ int image = rootfs_mount_image_detached(image_root.file);
	int err;

	if (image < 0)
		return failed(error, image_root.file, image);
	mkdir(ROOT_PARTS, 0755);
	mkdir(IMAGE_ROOT, 0755);
	/* A failed restore may have left these. */
	umount2(IMAGE_ROOT, MNT_DETACH);
	umount2(ROOT_PARTS, MNT_DETACH);
	if (mount("image", ROOT_PARTS, "tmpfs", MS_NOSUID, "mode=700") < 0 || mkdir(ROOT_LOWER, 0755) < 0 ||
	    mkdir(DEV, 0755) < 0 || mkdir(PROC, 0755) < 0 ||
	    move_mount(image, "", AT_FDCWD, ROOT_LOWER, MOVE_MOUNT_F_EMPTY_PATH) < 0)
		return failed(error, image_root.file, -errno);
	err = make_dev() ?: add_socket("NOTIFY_SOCKET", ROOT_PARTS ROOT_NOTIFY) ?: add_socket(NOTICE_ENV, ROOT_PARTS ROOT_NOTICE);
	err = err ?: add_socket(SETUID_SOCKET_ENV, SETUID_SOCKET);
	return failed(error, "/dev", err) ?: failed(error, "/proc", make_proc()) ?: failed(error, "/sys/fs/cgroup", make_cgroup());
}

int rootfs_mount_data_independent_parts(char error[CKPT_ERROR_MAX])
{
	mode_t mask = umask(0);
	int err = image_root.file ? make_parts(error) : 0;

	umask(mask);
	return err;
}

/* ---- the root ---- */

static int mount_overlay(void)
{
	char work[PATH_MAX], options[3 * PATH_MAX];

	/* The work directory of a volatile overlay cannot be used twice. */
	snprintf(work, sizeof(work), "%s.work-XXXXXX", image_root.layer);
	if (!mkdtemp(work))
		return -errno;
	snprintf(options, sizeof(options),
		 "lowerdir=" ROOT_LOWER "/" ROOT_FILES ",upperdir=%s,workdir=%s," OVERLAY_FEATURES,
		 image_root.layer, work);
	return mount("image", IMAGE_ROOT, "overlay", MS_NODEV | MS_NOSUID, options) < 0 ? -errno : 0;
}

/* Opens a mount point, and creates it if necessary. A file is mounted over a symlink of the same name. */
static int open_place(int root, const char *place, bool is_dir)
{
	const int flags = O_PATH | (is_dir ? O_DIRECTORY : O_NOFOLLOW);
	const char *last = strrchr(place, '/');
	int fd = image_open_direct(root, place, flags);
	_free_ char *parent = nullptr;
	_close_ int dir = -1;

	if (fd != -ENOENT || !last)
		return fd;
	parent = must(strndup(place, (size_t)(last - place) ?: 1));
	dir = open_place(root, parent, true);
	if (dir < 0)
		return dir;
	if (is_dir ? mkdirat(dir, last + 1, 0755) : mknodat(dir, last + 1, S_IFREG | 0644, 0))
		return -errno;
	return image_open_direct(root, place, flags);
}

/* Closes `source`, which is an fd or -errno. */
static int bind_inside(int root, int source, const char *place, unsigned int flags, unsigned int attributes)
{
	_close_ int from = source, to = -1;
	struct stat st;

	if (from < 0 || fstat(from, &st) < 0)
		return from < 0 ? from : -errno;
	to = open_place(root, place, S_ISDIR(st.st_mode));
	return to < 0 ? to : bind_fd(from, to, flags, attributes);
}

static int open_trusted(const char *path)
{
	int fd = open(path, O_PATH | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

static int open_source(const struct image_mount *m)
{
	if (m->kind == IMAGE_NODE_FILE)
		return open_trusted(m->source);
	return m->kind == IMAGE_VOLUME ? safe_path_open(m->source, false) : image_open_source(m->source);
}

static int bind_listed(int root, const struct image_mount *m, char error[CKPT_ERROR_MAX])
{
	const bool writable = m->kind == IMAGE_VOLUME || m->kind == IMAGE_BIND;
	const unsigned int flags = image_root.layout == IMAGE_LAYOUT_BASIC ? 0 : AT_RECURSIVE;
	int source = open_source(m), err;

	if (source == -ENOENT && m->kind == IMAGE_NODE_FILE)
		return 0;
	err = bind_inside(root, source, m->place, flags, INERT | (writable ? 0 : MOUNT_ATTR_RDONLY));
	if (source == -ENOENT)
		snprintf(error, CKPT_ERROR_MAX, "cannot mount %.800s: it does not exist on this node",
			 m->source);
	else if (source >= 0 && (err == -EINVAL || err == -ENOTDIR))
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot mount %.400s at %.400s: one is a file and the other a directory", m->source,
			 m->place);
	else
		failed(error, source < 0 ? m->source : m->place, err);
	return err;
}

/* A device is read-only so that the program cannot change its owner or mode, which would not migrate. */
static int bind_device(int root, const char *name)
{
	char source[64];
	struct stat st;

	snprintf(source, sizeof(source), DEV "/%s", name);
	if (stat(source, &st) < 0) /* the supervisor lacks this socket */
		return 0;
	return bind_inside(root, open_trusted(source), source + strlen(ROOT_PARTS), 0,
			   S_ISDIR(st.st_mode) ? 0 : MOUNT_ATTR_RDONLY);
}

static int bind_basic_dev(int root)
{
	struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};

	return bind_inside(root, open_trusted(DEV), "/dev", AT_RECURSIVE, 0)
		       ?: mount_setattr(root, "dev", AT_SYMLINK_NOFOLLOW, &read_only, sizeof(read_only)) < 0
			  ? -errno
			  : 0;
}

static int bind_dev(int root)
{
	int err = 0;

	if (image_root.layout == IMAGE_LAYOUT_BASIC)
		return bind_basic_dev(root);
	for (const char *const *name = image_devices; !err && *name; name++)
		err = bind_device(root, *name);
	return err;
}

static int bind_sys(int root)
{
	int err = bind_inside(root, open_trusted("/sys"), "/sys", 0, MOUNT_ATTR_RDONLY);

	if (err || image_root.layout == IMAGE_LAYOUT_BASIC)
		return err;
	return bind_inside(root, open_trusted(CGROUP), "/sys/fs/cgroup", 0, MOUNT_ATTR_RDONLY);
}

/* This is the last step, for which a waiting ssi-init polls. */
static int bind_proc(int root, char error[CKPT_ERROR_MAX])
{
	return failed(error, "/proc", bind_inside(root, open_trusted(PROC), "/proc", AT_RECURSIVE, 0))
		       ?: failed(error, ROOT_READY, mkdir(ROOT_READY, 0755) < 0 ? -errno : 0);
}

/*
 * Gives a new layer a /dev that hides the image's. A layer that has been mounted before is not empty. Returns
 * 1 if the layer is new, 0 if it is not, or -errno.
 */
static int begin_layer(void)
{
	_close_ int dev = -1;
	char path[PATH_MAX];

	if (image_root.layout == IMAGE_LAYOUT_BASIC || !is_empty_directory_at(AT_FDCWD, image_root.layer))
		return 0;
	snprintf(path, sizeof(path), "%s/dev", image_root.layer);
	dev = mkdir(path, 0755) < 0 ? -1 : open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dev < 0 || fsetxattr(dev, "trusted.overlay.opaque", "y", 1, 0) < 0)
		return -errno;
	return make_dev_links(dev) ?: 1;
}

/*
 * Creates the missing volumes that are inside a mount, or else the others. As with podman, they belong to the
 * program's user. A volume whose place is read-only or is a file stays as it is.
 */
static void make_declared_volumes(int root, bool in_mounts)
{
	for (const char **place = image_root.volumes; place && *place; place++) {
		_close_ int old = image_open_direct(root, *place, O_PATH), made = -1;

		if (old == -ENOENT && (image_mount_of(*place) != nullptr) == in_mounts)
			made = open_place(root, *place, true);
		if (made >= 0)
			fchownat(made, "", image_root.uid, image_root.gid, AT_EMPTY_PATH);
	}
}

static int fill_root(int root, bool is_new, char error[CKPT_ERROR_MAX])
{
	int err = 0;

	for (const struct image_mount *m = image_root.mounts;
	     is_new && !err && m < image_root.mounts + image_root.n_mounts; m++)
		if (m->kind == IMAGE_VOLUME && (err = rootfs_populate_empty_data_dir_from_image(root, m)) < 0)
			snprintf(error, CKPT_ERROR_MAX,
				 "cannot copy the image's %.400s to the empty directory %.400s: %s", m->place,
				 m->source, strerror(-err));
	if (!err && image_root.layout != IMAGE_LAYOUT_BASIC &&
	    (err = rootfs_write_runtime_etc_files(root, is_new)) < 0)
		snprintf(error, CKPT_ERROR_MAX, "cannot write the node's files to /etc in the image: %s",
			 strerror(-err));
	return err;
}

static int assemble(char error[CKPT_ERROR_MAX])
{
	const int is_new = begin_layer();
	int err = failed(error, "the writable layer", is_new < 0 ? is_new : mount_overlay());
	_close_ int root = open(IMAGE_ROOT, O_PATH | O_CLOEXEC);

	if (!err && is_new)
		make_declared_volumes(root, false);
	err = err ?: fill_root(root, is_new, error);
	err = err ?: failed(error, "/dev", bind_dev(root)) ?: failed(error, "/sys", bind_sys(root));
	for (size_t i = 0; !err && i < image_root.n_mounts; i++)
		err = bind_listed(root, &image_root.mounts[i], error);
	if (!err && is_new)
		make_declared_volumes(root, true);
	return err || image_root.nested ? err : bind_proc(root, error);
}

int rootfs_mount_volume_and_assemble_root(char error[CKPT_ERROR_MAX])
{
	mode_t mask = umask(0);
	int err = app_volume_mount(error) ?: image_root.file ? assemble(error) : 0;

	umask(mask);
	return err;
}

/* ---- /proc of a nested PID namespace ---- */

/* Returns 0 or an errno. */
static int mount_own_proc(void *flags)
{
	return mount("proc", PROC, "proc", *(unsigned long *)flags, nullptr) < 0 ? errno : 0;
}

/* A proc file system shows the PID namespace of the process that mounts it. */
static int mount_proc_of(pid_t program, unsigned long flags)
{
	static char stack[16384] __attribute__((aligned(16)));
	int err = spaces_enter(program, "pid", CLONE_NEWPID), status = 0;
	pid_t child;

	if (err)
		return err;
	/* Copying the address space would add to the freeze. */
	child = clone(mount_own_proc, stack + sizeof(stack), CLONE_VM | CLONE_FILES | CLONE_VFORK | SIGCHLD,
		      &flags);
	if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
		err = -errno;
	spaces_enter(1, "pid", CLONE_NEWPID);
	return err ?: WIFEXITED(status) ? -WEXITSTATUS(status) : -ECHILD;
}

int rootfs_mount_proc(pid_t program, bool nofollow, char error[CKPT_ERROR_MAX])
{
	unsigned long flags = MS_NOSUID | MS_NODEV | MS_NOEXEC | (nofollow ? MS_NOSYMFOLLOW : 0);
	_close_ int root = open(IMAGE_ROOT, O_PATH | O_CLOEXEC);
	int err = program ? mount_proc_of(program, flags) : -mount_own_proc(&flags);

	return failed(error, "/proc", err ?: protect_proc()) ?: bind_proc(root, error);
}
