/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A data directory that is a mount point cannot be renamed. The steps of data_place.h therefore work on a stand-in,
 * DIR/.netssi/data, and keep their other files next to that. A step first gathers the entries and attributes of DIR
 * into the stand-in, and afterwards spreads those of the resulting stand-in into DIR again.
 *
 *   stand-in      meaning
 *   absent        DIR has the content
 *   a directory   a step is in progress: the stand-in has the attributes, and both together have the entries
 *   a symlink     the content has migrated
 *
 * Gathering and spreading preserve that meaning at each point, so either may follow a crash. Functions that return
 * int return 0, an fd, or -errno. `top` is DIR and `inside` is DIR/.netssi.
 */
#ifndef SSI_DATA_MOUNT_H
#define SSI_DATA_MOUNT_H

#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DATA_INSIDE   ".netssi"
#define DATA_STAND_IN "data"

#define DATA_MOUNT_REASON "it is a mount point, and its file system lacks extended attributes"
#define DATA_MOUNT_REMEDY "use a directory below the mount point"

#define DATA_TAMPERED_REASON \
	"netssi keeps the copies of a mount point in .netssi, but that is not root's private directory"
#define DATA_TAMPERED_REMEDY "run `chown root` and `chmod 700` on it, or rename it if it is not netssi's"

static inline bool data_mount_is_at(int at, const char *dir)
{
	struct statx sx;

	return statx(at, dir, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH, STATX_TYPE, &sx) == 0 &&
	       sx.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

static inline bool data_mount_is(const char *dir)
{
	return data_mount_is_at(AT_FDCWD, dir);
}

/* Returns true if `path`, relative to the data directory `top`, is netssi's own and must not be copied. */
static inline bool data_mount_hides(int top, const char *path)
{
	const size_t len = strlen(DATA_INSIDE);
	struct stat st;

	return strncmp(path, DATA_INSIDE, len) == 0 && (!path[len] || path[len] == '/') &&
	       data_mount_is_at(top, "") &&
	       (fstatat(top, DATA_INSIDE, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
		(S_ISDIR(st.st_mode) && st.st_uid == geteuid()));
}

/* Returns false for a mount point on which the steps cannot work. */
bool data_mount_is_usable(const char *dir);
/* Returns true if DIR/.netssi of a mount point exists, but is not root's private directory. */
bool data_mount_is_tampered(const char *dir);
/* Returns the path that DATA_MOVED and the other suffixes are appended to: `dir`, or its stand-in in `out`. */
const char *data_mount_base(const char *dir, char out[PATH_MAX]);

int data_mount_open_inside(int top, bool make);
int data_mount_gather(int top, int inside);
int data_mount_spread(int top, int inside);

/*
 * The inode of DIR stays the same when its content is replaced, so an extended attribute with a random number tells
 * the copies apart. data_mount_copy_id() returns 0 if the directory `name` has none.
 */
int data_mount_new_copy_id(int fd);
uint64_t data_mount_copy_id(int at, const char *name);

#endif
