// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/data_dirs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/system/dirs.h"

bool data_dirs_overlap(const char *a, const char *b)
{
	size_t n = strlen(a), m = strlen(b), less = n < m ? n : m;

	return strncmp(a, b, less) == 0 && (n == m || (n < m ? b : a)[less] == '/');
}

bool data_dirs_shared(const char *dir)
{
	static const char *const all[] = {"/",		"/bin",	      "/boot",	    "/dev",	 "/etc",
					  "/home",	"/lib",	      "/lib64",	    "/proc",	 "/root",
					  "/run",	"/sbin",      "/sys",	    "/tmp",	 "/usr",
					  "/usr/bin",	"/usr/lib",   "/usr/local", "/usr/sbin", "/usr/share",
					  "/var",	"/var/cache", "/var/lib",   "/var/log",	 "/var/mail",
					  "/var/spool", "/var/tmp"};
	static const char *const own[] = {"/etc/netssi", "/run/netssi", "/var/lib/netssi"};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (strcmp(dir, all[i]) == 0)
			return true;
	for (size_t i = 0; i < ARRAY_SIZE(own); i++)
		if (data_dirs_overlap(dir, own[i]))
			return true;
	return false;
}

size_t written_directory_length(const char *entry)
{
	const size_t length = strlen(entry);

	return length - (length > 1 && entry[length - 1] == '/');
}

bool data_dirs_can_adopt(const char *entry)
{
	_free_ char *path = must(strndup(entry, written_directory_length(entry)));
	struct statx st;

	if (data_dirs_shared(path))
		return false;
	/* Only a file in the root directory is recorded under its own name. */
	return strchr(path + 1, '/') || statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &st) < 0 ||
	       S_ISDIR(st.stx_mode);
}

int data_dirs_note(int lock, char *const *dirs)
{
	if (ftruncate(lock, 0) < 0 || lseek(lock, 0, SEEK_SET) < 0)
		return -errno;
	for (; dirs && *dirs; dirs++) {
		size_t len = strlen(*dirs) + 1;

		if (write(lock, *dirs, len) != (ssize_t)len)
			return errno ? -errno : -ENOSPC;
	}
	return 0;
}

/* A killed supervisor leaves its lock file behind, so check that its socket still accepts connections. */
static bool supervisor_alive(const char *name)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(sa.sun_path, sizeof(sa.sun_path), SUPERVISOR_DIR "/%.80s", name);
	return fd >= 0 && connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0;
}

/* Ignores directories that were migrated to another node; they are missing, or have been replaced by symlinks. */
static bool lists_overlapping_dir(int locks, const char *name, const char *dir)
{
	int fd = openat(locks, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	FILE *f = fd < 0 ? nullptr : fdopen(fd, "r");
	_free_ char *its = nullptr;
	bool found = false;
	size_t room = 0;
	char node[DATA_LINK_MAX];
	struct stat st;

	while (f && !found && getdelim(&its, &room, 0, f) > 0)
		found = data_dirs_overlap(its, dir) && lstat(its, &st) == 0 && !S_ISLNK(st.st_mode) &&
			!data_dirs_link(its, node);
	if (f)
		fclose(f);
	return found;
}

bool data_dirs_taken(const char *dir, const char *app, char name[NAME_MAX + 1])
{
	dir_each(e, opendir(SUPERVISOR_LOCKS)) {
		snprintf(name, NAME_MAX + 1, "%s", e.name);
		if (*name != '.' && strcmp(name, app) != 0 && lists_overlapping_dir(e.dir, name, dir) &&
		    supervisor_alive(name))
			return true;
	}
	return false;
}

bool data_dirs_are_here(const char *path)
{
	dir_each(e, opendir(SUPERVISOR_LOCKS))
		if (*e.name != '.' && lists_overlapping_dir(e.dir, e.name, path))
			return true;
	return false;
}

bool data_dirs_link(const char *dir, char node[DATA_LINK_MAX])
{
	char text[PATH_MAX] = "";
	int at = 0;

	if (readlink(dir, text, sizeof(text) - 1) > 0 ||
	    lgetxattr(dir, DATA_PLACEHOLDER, text, sizeof(text) - 1) > 0)
		sscanf(text, "%63[A-Za-z0-9._-]:/%n", node, &at);
	if (!at)
		*node = '\0';
	return at;
}
