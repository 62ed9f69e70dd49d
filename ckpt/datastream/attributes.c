// SPDX-License-Identifier: GPL-2.0
#include "ckpt/datastream/attributes.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/datadir/data_int.h"
#include "ckpt/datastream/file.h"
#include "userland/lib/util/fnv.h"

#define for_each_name(name, list, n) \
	for (const char *name = list; name < (list) + (n); name += strlen(name) + 1)

static char names[XATTR_LIST_MAX];

struct xattr {
	const char *name, *value;
	uint32_t len;
};

static bool is_security(const char *name)
{
	return strncmp(name, "security.", 9) == 0;
}

/* Returns the length of the list in `names`, or -errno. */
static ssize_t list_names(const char *path)
{
	ssize_t n =
		listxattr(path, nullptr, 0); /* the kernel would allocate the whole buffer for each file */

	if (n > 0)
		n = listxattr(path, names, sizeof(names));
	return n >= 0 ? n : errno == EOPNOTSUPP ? 0 : -errno;
}

/* ---- source ---- */

/* Returns the bytes added, or -errno. */
static ssize_t put_xattr(const char *path, const char *name, char *out, size_t room)
{
	const size_t head = strlen(name) + 1 + sizeof(uint32_t);
	ssize_t n;

	if (room < head + XATTR_SIZE_MAX)
		return -E2BIG;
	n = getxattr(path, name, out + head, XATTR_SIZE_MAX);
	if (n < 0)
		return errno == ENODATA ? 0 : -errno;
	memcpy(stpcpy(out, name) + 1, &(uint32_t){(uint32_t)n}, sizeof(uint32_t));
	return (ssize_t)head + n;
}

ssize_t file_attrs_serialize(int fd, const struct stat *st, char *payload)
{
	const struct data_stream_file_attrs attrs = {
		.reserved = S_ISREG(st->st_mode)
				    ? data_file_get_bytes_to_preallocate(fd, (uint64_t)st->st_size,
									 (uint64_t)st->st_blocks * S_BLKSIZE)
				    : 0,
		.mtime_s = st->st_mtim.tv_sec,
		.mtime_ns = (uint32_t)st->st_mtim.tv_nsec,
		.uid = st->st_uid,
		.gid = st->st_gid,
		.mode = st->st_mode & ALLPERMS,
	};
	const struct fd_path path = fd_path(fd);
	const ssize_t listed = list_names(path.text);
	ssize_t len = sizeof(attrs);

	if (listed < 0)
		return listed;
	memcpy(payload, &attrs, sizeof(attrs));
	for_each_name(name, names, listed) {
		const ssize_t n = put_xattr(path.text, name, payload + len, RECORD_PAYLOAD_MAX - (size_t)len);

		if (n < 0)
			return n;
		len += n;
	}
	return len;
}

uint64_t file_attrs_hash_xattrs(int fd)
{
	static char value[XATTR_SIZE_MAX];
	const struct fd_path path = fd_path(fd);
	const ssize_t listed = list_names(path.text);
	uint64_t sum = 0; /* the order of the names differs between file systems */

	for_each_name(name, names, listed > 0 ? listed : 0) {
		const ssize_t n = is_security(name) ? -1 : getxattr(path.text, name, value, sizeof(value));

		if (n >= 0)
			sum += fnv1a_bytes(fnv1a(FNV1A_START, name), value, (size_t)n);
	}
	return sum;
}

/* ---- target ---- */

/* Returns false at the end of the list, or at a malformed entry. */
static bool next_xattr(const char **at, const char *end, struct xattr *x)
{
	const char *nul = memchr(*at, 0, (size_t)(end - *at));

	if (!nul || (size_t)(end - nul - 1) < sizeof(x->len))
		return false;
	memcpy(&x->len, nul + 1, sizeof(x->len));
	x->name = *at;
	x->value = nul + 1 + sizeof(x->len);
	if (x->len > (size_t)(end - x->value))
		return false;
	*at = x->value + x->len;
	return true;
}

static bool is_listed(const char *name, const char *at, const char *end)
{
	struct xattr x;

	while (next_xattr(&at, end, &x))
		if (strcmp(x.name, name) == 0)
			return true;
	return false;
}

/* Also removes the ACLs that a new file has inherited from its directory. A security label stays. */
static int apply_xattrs(const char *path, const char *at, const char *end, bool *unsupported)
{
	const ssize_t listed = list_names(path);
	struct xattr x;

	if (listed < 0)
		return (int)listed;
	for_each_name(name, names, listed) {
		if (!is_security(name) && !is_listed(name, at, end) && removexattr(path, name) < 0)
			return -errno;
	}
	while (next_xattr(&at, end, &x)) {
		if (setxattr(path, x.name, x.value, x.len, 0) == 0 ||
		    (is_security(x.name) && strcmp(x.name, "security.capability")))
			continue;
		if (errno != EOPNOTSUPP)
			return -errno;
		*unsupported = true;
	}
	return at == end ? 0 : -EBADMSG;
}

/* Some file systems cannot reserve space at all. */
static int reserve(int fd, const struct stat *st, uint64_t bytes)
{
	if (!S_ISREG(st->st_mode) || (uint64_t)st->st_blocks * S_BLKSIZE >= bytes)
		return 0;
	return fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)bytes) < 0 && errno != EOPNOTSUPP ? -errno : 0;
}

/* A change of owner clears the set-user-ID bit and the capabilities, so it comes first. */
int file_attrs_apply_serialized(int fd, const char *payload, size_t len, bool *unsupported)
{
	const struct fd_path path = fd_path(fd);
	struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
	struct data_stream_file_attrs attrs;
	struct stat st;
	int err;

	if (len < sizeof(attrs))
		return -EBADMSG;
	memcpy(&attrs, payload, sizeof(attrs));
	times[1] = (struct timespec){attrs.mtime_s, attrs.mtime_ns};
	if (fstat(fd, &st) < 0 || fchownat(fd, "", attrs.uid, attrs.gid, AT_EMPTY_PATH) < 0)
		return -errno;
	err = reserve(fd, &st, attrs.reserved)
		      ?: apply_xattrs(path.text, payload + sizeof(attrs), payload + len, unsupported);
	if (!err && !S_ISLNK(st.st_mode) && chmod(path.text, attrs.mode & ALLPERMS) < 0)
		return -errno;
	return err ?: utimensat(fd, "", times, AT_EMPTY_PATH) < 0 ? -errno : 0;
}
