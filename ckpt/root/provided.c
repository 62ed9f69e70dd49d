// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/provided.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "userland/lib/image/root.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

#define CHECKSUM "trusted.netssi.provided" /* of the content that this module wrote */
#define NO_WAIT	 (O_NONBLOCK | O_NOCTTY)   /* the image may have a FIFO in place of any file */

/* Returns NULL unless `fd` is a regular file. The caller frees the text. */
static char *read_text(int fd, size_t max)
{
	struct stat st;
	char *text;

	if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || (size_t)st.st_size > max)
		return nullptr;
	text = must(calloc((size_t)st.st_size + 1, 1));
	if (pread(fd, text, (size_t)st.st_size, 0) != st.st_size)
		free(take_ptr(text));
	return text;
}

static int write_text(int fd, const char *text)
{
	ssize_t n = write(fd, text, strlen(text));

	return n < 0 ? -errno : (size_t)n < strlen(text) ? -ENOSPC : 0;
}

/* ---- the files that describe the node ---- */

#define TEXT_MAX (64 << 20) /* a hosts file can be a long block list */

static uint64_t checksum(const char *text)
{
	uint64_t hash = 0xcbf29ce484222325; /* FNV-1a */

	for (; *text; text++)
		hash = (hash ^ (unsigned char)*text) * 0x100000001b3;
	return hash;
}

static bool is_outdated(int etc, const char *name, const char *text)
{
	_close_ int fd = openat(etc, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | NO_WAIT);
	_free_ char *has = nullptr;
	uint64_t written;

	if (fgetxattr(fd, CHECKSUM, &written, sizeof(written)) != sizeof(written) ||
	    written == checksum(text))
		return false;
	has = read_text(fd, TEXT_MAX);
	return has && checksum(has) == written;
}

static int provide(int etc, const char *name, const char *text, bool is_new)
{
	const uint64_t sum = checksum(text);
	_close_ int fd = -1;

	if (is_new ? unlinkat(etc, name, 0) < 0 && errno != ENOENT : !is_outdated(etc, name, text))
		return 0;
	fd = openat(etc, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);
	if (fd < 0)
		return -errno;
	return write_text(fd, text) ?: fsetxattr(fd, CHECKSUM, &sum, sizeof(sum), 0) < 0 ? -errno : 0;
}

/* The program shares the node's network, so it also uses the node's name resolution. */
static int copy_from_node(int etc, const char *name, const char *first_line, bool is_new)
{
	_free_ char *own = nullptr, *text = nullptr;
	_close_ int fd = -1;
	char path[32];

	snprintf(path, sizeof(path), "/etc/%s", name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	own = read_text(fd, TEXT_MAX);
	if (!own && !*first_line)
		return 0;
	text = must_format("%s%s", first_line, own ?: "");
	return provide(etc, name, text, is_new);
}

static int describe_node(int etc, bool is_new)
{
	char name[HOST_NAME_MAX + 2] = "";

	gethostname(name, HOST_NAME_MAX + 1);
	strcat(name, "\n");
	return provide(etc, "hostname", name, is_new) ?: copy_from_node(etc, "hosts", image_root.hosts_entry, is_new) ?: copy_from_node(etc, "resolv.conf", "", is_new);
}

/* ---- the files that are written once ---- */

static int append_entry(int root, const char *path, const char *entry)
{
	_close_ int fd = *entry ? image_open(root, path, O_RDWR | O_APPEND | NO_WAIT) : -1;
	char last = '\n';
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
		return 0;
	if (st.st_size && pread(fd, &last, 1, st.st_size - 1) < 0)
		return -errno;
	return write_text(fd, last == '\n' ? "" : "\n") ?: write_text(fd, entry);
}

static int open_directory(int root, const char *name, bool create)
{
	if (create)
		mkdirat(root, name, 0755);
	return image_open(root, name, O_PATH | O_DIRECTORY);
}

/* The image's own files of these names take precedence. */
static void mark_as_container(int root, int etc)
{
	_close_ int run = open_directory(root, "run", true);

	mknodat(run, ".containerenv", S_IFREG | 0644, 0);
	symlinkat("/proc/mounts", etc, "mtab");
}

int rootfs_write_runtime_etc_files(int root, bool is_new)
{
	_close_ int etc = open_directory(root, "etc", is_new);
	int err = etc < 0 ? 0 : describe_node(etc, is_new);

	if (err || !is_new)
		return err;
	mark_as_container(root, etc);
	return append_entry(root, "/etc/passwd", image_root.passwd_entry)
		       ?: append_entry(root, "/etc/group", image_root.group_entry);
}

void rootfs_link_node_path(int root)
{
	_close_ int run = open_directory(root, "run", true), dir = -1;

	if (mkdirat(run, "netssi", 0) == 0)
		fchmodat(run, "netssi", 0755, 0);
	dir = image_open(root, "run/netssi", O_PATH | O_DIRECTORY);
	symlinkat("/", dir, strrchr(IMAGE_ROOT, '/') + 1);
}
