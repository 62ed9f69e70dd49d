// SPDX-License-Identifier: GPL-2.0
/* Checks the --data directories, and finds the node that has them. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/options/opts.h"
#include "userland/lib/util/text/escape.h"

#define LINKS 16 /* maximum length of a symlink chain */

/* netd, which has the mounts of PID 1, must treat the directory in the same way as the supervisor. */
static bool is_plain_on_node(const char *dir)
{
	char path[PATH_MAX + 16];

	snprintf(path, sizeof(path), "/proc/1/root%s", dir);
	return access("/proc/1/root/", F_OK) == 0 && !data_mount_is(path);
}

/* Returns the reason why `dir` cannot be a data directory, or NULL if it can. */
static const char *check_data_dir(const char *dir)
{
	struct stat st;

	if (data_dirs_shared(dir))
		return "this is a system directory; choose a directory that only this program uses";
	if (stat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
		return "not a directory; create it";
	if (data_mount_is(dir) && is_plain_on_node(dir))
		return "it is a mount point only in this mount namespace; run ssi-run outside that namespace";
	if (!data_mount_is_usable(dir))
		return DATA_MOUNT_REASON "; " DATA_MOUNT_REMEDY;
	return nullptr;
}

/* Paths are sent as JSON strings, so they must be printable UTF-8. */
static bool is_text(const char *name)
{
	uint32_t code;

	for (size_t n; *name; name += n)
		if (!(n = utf8_decode(name, strlen(name), &code)) || code < ' ' ||
		    (code >= 0x7f && code < 0xa0))
			return false;
	return true;
}

static int data_refused(const char *dir, const char *why)
{
	log_err("--data %s: %s", dir, why);
	return -1;
}

void opts_append_data(struct run_opts *o, char *dir)
{
	o->data = must(reallocarray(o->data, (size_t)o->n_data + 2, sizeof(*o->data)));
	o->data[o->n_data++] = dir;
	o->data[o->n_data] = nullptr;
}

/*
 * Returns true if `dir` was migrated to another node. `dir` may be a chain of symlinks; `path` receives the
 * final one, which names the node, or else the end of the chain.
 */
static bool data_was_migrated(const char *dir, char path[PATH_MAX], char node[DATA_LINK_MAX])
{
	char to[PATH_MAX], *slash;
	size_t len = strlen(dir);
	struct stat st;
	ssize_t n;

	while (len > 1 && dir[len - 1] == '/')
		len--;
	snprintf(path, PATH_MAX, "%.*s", (int)len, dir);
	for (int i = 0; i < LINKS; i++) {
		if (data_dirs_link(path, node))
			return true;
		n = lstat(path, &st) < 0 || st.st_uid != geteuid() ? -1 : readlink(path, to, sizeof(to) - 1);
		if (n <= 0)
			break;
		to[n] = '\0';
		slash = *to == '/' ? nullptr : strrchr(path, '/');
		len = slash ? (size_t)(slash - path) + 1 : 0;
		snprintf(path + len, PATH_MAX - len, "%s", to);
	}
	return false;
}

/*
 * Resolves `dir` without following users' symlinks, because root migrates the directory with all its
 * contents. Returns NULL and sets errno on failure.
 */
static char *data_real(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);

	if (fd < 0) {
		errno = -fd;
		return nullptr;
	}
	return realpath(fd_path(fd).text, nullptr);
}

/*
 * Returns the absolute path of a directory that is not on this node. The last component is not resolved,
 * because it may be a dangling symlink. The directories above it may be missing too.
 */
static char *absent_data_path(const char *dir)
{
	const char *slash = strrchr(dir, '/'), *name = slash ? slash + 1 : dir;
	_free_ char *above = slash ? must(strndup(dir, (size_t)(slash - dir) ?: 1)) : must(strdup("."));
	_free_ char *real = data_real(above);

	if (!real && errno == ENOENT && slash)
		real = absent_data_path(above);
	if (!real || !*name || !strcmp(name, ".") || !strcmp(name, ".."))
		return nullptr;
	return must_format("%s/%s", real[1] ? real : "", name);
}

static const char *path_error_text(int err)
{
	switch (err) {
	case ELOOP:
		return "the path contains a symlink that is not owned by root; specify the directory itself";
	case ENOTDIR:
		return "not a directory; specify the directory that contains the file";
	case ENOENT:
		return "No such file or directory; create it";
	default:
		return strerror(err);
	}
}

/* A missing directory may be on another node. netd knows that, but a queued job should fail before it waits. */
static int add_data(struct run_opts *o, const char *dir)
{
	_free_ char *real = data_real(dir);
	const bool absent = !real && errno == ENOENT && !o->job && !strstr(dir, ":/");
	const char *why = real ? check_data_dir(real) : path_error_text(errno);
	char node[DATA_LINK_MAX] = "", link[PATH_MAX];
	const bool local = real;
	struct stat st;

	if (!real && (data_was_migrated(dir, link, node) || absent) && (real = absent_data_path(link)))
		why = data_dirs_shared(real) ? check_data_dir(real) : nullptr;
	if (why)
		return data_refused(dir, !real && strstr(dir, ":/") ? "DIR:PLACE requires --image" : why);
	if (!o->n_data)
		strcpy(o->data_node, node);
	for (int i = 0; i < o->n_data; i++)
		if (data_dirs_overlap(o->data[i], real))
			return data_refused(dir,
					    "overlaps another --data directory; specify each directory once");
	if (!is_text(real))
		return data_refused(dir, "the name is not valid UTF-8; rename the directory");
	if (local && lstat(dir, &st) == 0 && S_ISLNK(st.st_mode))
		log_warn("--data %s is a symlink to %s; only the directory is migrated, so the symlink must "
			 "also exist on the other nodes",
			 dir, real);
	opts_append_data(o, take_ptr(real));
	return 0;
}

int opts_resolve_data(struct run_opts *o)
{
	_free_ char **given = take_ptr(o->data);
	int n = o->n_data;

	o->n_data = 0;
	for (int i = 0; i < n; i++)
		if (add_data(o, given[i]) < 0)
			return -1;
	return 0;
}
