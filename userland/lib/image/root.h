/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The root directory of an application that runs from a container image (ssi-run --image).
 *
 * The root is mounted at IMAGE_ROOT in the application's mount namespace, and only the program is chrooted
 * there. ssi-init and CRIU keep the node's root. CRIU therefore dumps no mounts, and every file of the
 * program has a path that begins with IMAGE_ROOT on all nodes.
 *
 * The image and its program control everything below IMAGE_ROOT, including symlinks that belong to root.
 * Such paths must be resolved with image_open().
 */
#ifndef SSI_IMAGE_ROOT_H
#define SSI_IMAGE_ROOT_H

#include <limits.h>
#include <stddef.h>
#include <sys/types.h>

#define IMAGE_ROOT "/run/netssi/root" /* short, because it precedes the names of UNIX sockets */

struct image_mount {
	const char *source; /* on the node */
	const char *place;  /* in the root, without symlinks */
	enum { IMAGE_VOLUME, IMAGE_BIND, IMAGE_BIND_READ_ONLY, IMAGE_NODE_FILE } kind;
};

/* An application keeps the layout of the release that started it. */
enum image_layout {
	IMAGE_LAYOUT_BASIC, /* release 0.2: /dev and the node's files in /etc are read-only mounts */
	/* /dev and /etc are in the layer, mounts are recursive, and /sys/fs/cgroup is the application's cgroup. */
	IMAGE_LAYOUT_RUNTIME,
};

struct image_root {
	const char *file;	    /* the EROFS file; NULL if the application has no image */
	const char *layer;	    /* the overlay's upper directory; see layers.h */
	struct image_mount *mounts; /* parents before their children */
	size_t n_mounts;
	enum image_layout layout;
	bool nested;		 /* the program is PID 1 of a nested PID namespace */
	const char *hosts_entry; /* precedes the node's /etc/hosts, and resolves the application's host name */
	uid_t uid;		 /* of the program */
	gid_t gid;
	const char *passwd_entry, *group_entry; /* lines that the image lacks for these IDs, or "" */
	const char **volumes; /* the places of declared volumes that may be missing, with a NULL at the end */
};

/* The names in /dev that are mount points, with a NULL at the end. */
extern const char *const image_devices[];

/* The root of the application that this process supervises. */
extern struct image_root image_root;

/* Returns `path` as the program sees it, or NULL if it is outside the root or there is no image. */
const char *image_inner(const char *path);
/* Returns the mount that contains the program's path `inner`, or NULL. */
const struct image_mount *image_mount_of(const char *inner);
/* Returns true if `path` is in the overlay, and not a device or in /proc, /sys or a mount. */
bool image_in_overlay(const char *path);
/* Returns true if `path` is in the overlay or in a volume, both of which migrate. */
bool image_migrates(const char *path);
/*
 * Translates a path below IMAGE_ROOT to the place where the node stores the file, which for the overlay is
 * the writable layer. Returns `out`, or `path` if it needs no translation.
 */
const char *image_node_path(const char *path, char out[PATH_MAX]);

/* Opens `path` as a process would whose root directory is `root`. Returns the fd or -errno. */
int image_open(int root, const char *path, int flags);
/* Like image_open(), but fails with -ELOOP at any symlink. */
int image_open_direct(int root, const char *path, int flags);
/*
 * Opens the node's path of a --mount with O_PATH. Only the symlinks of the system, such as /etc/localtime,
 * are followed, because the program of this or another image may have created others as root in a volume.
 */
int image_open_source(const char *path);

#endif
