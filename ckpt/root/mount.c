// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/mount.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "userland/lib/image/root.h"
#include "userland/lib/proto/notice.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/safe_path.h"

#define COUNT(a)   (sizeof(a) / sizeof(*(a)))
#define LOOP_TRIES 16 /* another process may take the free device first */
#define INERT	   (MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV)
#define DEV	   ROOT_PARTS "/dev"
#define PROC	   ROOT_PARTS "/proc"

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
	    fsconfig(fs, FSCONFIG_SET_FLAG, "ro", NULL, 0) < 0 ||
	    fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
		return -errno;
	fd = fsmount(fs, FSMOUNT_CLOEXEC, MOUNT_ATTR_RDONLY | INERT);
	return fd < 0 ? -errno : fd;
}

static int mount_through_loop(const char *file)
{
	_close_ int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
	_close_ int image = control < 0 ? -1 : open(file, O_RDONLY | O_CLOEXEC);
	const struct loop_config config = {.fd = (__u32)image,
					   .info.lo_flags = LO_FLAGS_READ_ONLY | LO_FLAGS_AUTOCLEAR};
	int err = -errno;

	for (int i = 0; image >= 0 && i < LOOP_TRIES; i++) {
		_close_ int loop = -1;
		char device[32];

		snprintf(device, sizeof(device), "/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE));
		loop = open(device, O_RDONLY | O_CLOEXEC);
		if (loop >= 0 && ioctl(loop, LOOP_CONFIGURE, &config) == 0)
			return mount_erofs(device);
		err = -errno;
	}
	return err;
}

/* Since Linux 6.12, EROFS needs no loop device for a file on a disk file system. */
int root_open_image(const char *file)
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

/* `attributes` apply to the top mount only. `flags` is 0 or AT_RECURSIVE. */
static int bind_fd(int source, int place, unsigned int flags, unsigned int attributes)
{
	struct mount_attr attr = {.attr_set = attributes};
	_close_ int tree = open_tree(source, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | flags);

	if (tree < 0 || mount_setattr(tree, "", AT_EMPTY_PATH, &attr, sizeof(attr)) < 0)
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

static int make_dev(void)
{
	static const struct {
		const char *name;
		unsigned int major, minor;
	} devices[] = {{"null", 1, 3},	 {"zero", 1, 5},    {"full", 1, 7},
		       {"random", 1, 8}, {"urandom", 1, 9}, {"tty", 5, 0}};
	static const char *const links[][2] = {{"ptmx", "pts/ptmx"},
					       {"fd", "/proc/self/fd"},
					       {"stdin", "/proc/self/fd/0"},
					       {"stdout", "/proc/self/fd/1"},
					       {"stderr", "/proc/self/fd/2"}};
	_close_ int dev = open(DEV, O_PATH | O_CLOEXEC);

	for (size_t i = 0; i < COUNT(devices); i++)
		if (mknodat(dev, devices[i].name, S_IFCHR | 0666,
			    makedev(devices[i].major, devices[i].minor)))
			return -errno;
	for (size_t i = 0; i < COUNT(links); i++)
		if (symlinkat(links[i][1], dev, links[i][0]) < 0)
			return -errno;
	if (mkdirat(dev, "pts", 0755) < 0 || mkdirat(dev, "shm", 0755) < 0)
		return -errno;
	return bind_path("/dev/pts", DEV "/pts", 0) ?: bind_path("/dev/shm", DEV "/shm", INERT);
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
static int make_proc(void)
{
	static const char *const read_only[] = {
		PROC "/sys",  PROC "/sysrq-trigger", PROC "/irq",    PROC "/bus",	   PROC "/fs",
		PROC "/acpi", PROC "/scsi",	     PROC "/asound", PROC "/dynamic_debug"};
	static const char *const hidden[] = {PROC "/kcore", PROC "/keys", PROC "/timer_list"};
	int err = bind_path("/proc", PROC, 0);

	for (size_t i = 0; !err && i < COUNT(read_only); i++)
		if (access(read_only[i], F_OK) == 0)
			err = bind_path(read_only[i], read_only[i], MOUNT_ATTR_RDONLY);
	for (size_t i = 0; !err && i < COUNT(hidden); i++)
		if (access(hidden[i], F_OK) == 0)
			err = bind_path(DEV "/null", hidden[i], MOUNT_ATTR_RDONLY);
	return err;
}

static int make_parts(char error[CKPT_ERROR_MAX])
{
	_close_ int image = root_open_image(image_root.file);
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
	return failed(error, "/dev", err) ?: failed(error, "/proc", make_proc());
}

int root_prepare(char error[CKPT_ERROR_MAX])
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
	_free_ char *parent = NULL;
	_close_ int dir = -1;

	if (fd != -ENOENT || !last)
		return fd;
	parent = strndup(place, (size_t)(last - place) ?: 1);
	dir = parent ? open_place(root, parent, true) : -ENOMEM;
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
	int source = open_source(m), err;

	if (source == -ENOENT && m->kind == IMAGE_NODE_FILE)
		return 0;
	err = bind_inside(root, source, m->place, 0, INERT | (writable ? 0 : MOUNT_ATTR_RDONLY));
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

static int assemble(char error[CKPT_ERROR_MAX])
{
	int err = failed(error, "the writable layer", mount_overlay());
	_close_ int root = open(IMAGE_ROOT, O_PATH | O_CLOEXEC);

	/* /dev is read-only because files that the program created there would not migrate. */
	err = err
		      ?: failed(error, "/dev",
				bind_inside(root, open_trusted(DEV), "/dev", AT_RECURSIVE,
					    MOUNT_ATTR_RDONLY));
	err = err ?: failed(error, "/proc", bind_inside(root, open_trusted(PROC), "/proc", AT_RECURSIVE, 0));
	err = err
		      ?: failed(error, "/sys",
				bind_inside(root, open_trusted("/sys"), "/sys", 0, MOUNT_ATTR_RDONLY));
	for (size_t i = 0; !err && i < image_root.n_mounts; i++)
		err = bind_listed(root, &image_root.mounts[i], error);
	return err ?: failed(error, ROOT_READY, mkdir(ROOT_READY, 0755) < 0 ? -errno : 0);
}

int root_mount(char error[CKPT_ERROR_MAX])
{
	mode_t mask = umask(0);
	int err = image_root.file ? assemble(error) : 0;

	umask(mask);
	return err;
}
