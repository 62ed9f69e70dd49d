// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a dump, to hide the connections that the fast path has exported; see
 * ckpt/fastpath/fastpath.h. CRIU learns of a process's fds only from /proc/PID/fd, and of epoll entries only
 * from fdinfo, so both are answered from the image.
 */
#include "ckpt/preload/sockets/hide.h"

#include <dirent.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ckpt/fastpath/image.h"
#include "ckpt/preload/record.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

int criu_get_image_dir(void) __attribute__((weak));

static struct fastpath_image image;

static struct {
	DIR *dir; /* the listing that is being replaced, or NULL */
	pid_t pid;
	size_t next; /* index in the image's fds */
} listing;

pid_t proc_dir_fd_to_pid(int dir, const char *rest)
{
	char link[64] = "";
	int pid, end = 0;

	if (readlink(fd_path(dir).text, link, sizeof(link) - 1) < 0 ||
	    sscanf(link, "/proc/%d%n", &pid, &end) != 1)
		return 0;
	return strcmp(link + end, rest) == 0 ? pid : 0;
}

/* ---- the list of fds ---- */

static bool has_next(void)
{
	return listing.next < fastpath_image_count_section_items(&image, FASTPATH_FD) &&
	       image.fd[listing.next].pid == listing.pid;
}

/* CRIU lists the fds of another process only after the export, so a missing image is final. */
static void begin_listing(DIR *d, pid_t pid)
{
	static bool searched;

	if (!searched)
		fastpath_image_open_at_dirfd(&image, criu_get_image_dir());
	searched = true;
	listing.pid = pid;
	listing.next = fastpath_image_fd_index_lower_bound(&image, pid, 0);
	listing.dir = has_next() ? d : nullptr;
}

EXPORTED DIR *fdopendir(int fd)
{
	static DIR *(*real)(int);
	pid_t pid;
	DIR *d;

	real = real ?: (DIR * (*)(int)) dlsym(RTLD_NEXT, "fdopendir");
	d = real(fd);
	pid = d && criu_get_image_dir ? proc_dir_fd_to_pid(fd, "/fd") : 0;
	if (pid && pid != getpid())
		begin_listing(d, nested_pid_inner(pid));
	return d;
}

EXPORTED struct dirent64 *readdir64(DIR *d)
{
	static struct dirent64 *(*real)(DIR *);
	static struct dirent64 entry = {.d_type = DT_LNK};

	real = real ?: (struct dirent64 * (*)(DIR *)) dlsym(RTLD_NEXT, "readdir64");
	if (d != listing.dir)
		return real(d);
	while (has_next() && image.fd[listing.next].connection != FASTPATH_VISIBLE)
		listing.next++;
	if (!has_next()) {
		listing.dir = nullptr;
		return nullptr;
	}
	snprintf(entry.d_name, sizeof(entry.d_name), "%d", image.fd[listing.next++].fd);
	return &entry;
}

/* ---- epoll entries ---- */

static int by_file(const void *a, const void *b)
{
	const struct fastpath_image_epoll_set *x = a, *y = b;

	return fastpath_kcmp_open_files(x->pid, x->fd, y->pid, y->fd);
}

/* CRIU reads an fdinfo through the process's fd and through its own duplicate, so the files are compared. */
int open_filtered_epoll_fdinfo(int dir, const char *path)
{
	const struct fastpath_image_epoll_set *set;
	struct fastpath_image_epoll_set key;
	_close_ int fd = -1;

	if (!fastpath_image_count_section_items(&image, FASTPATH_ENTRY) ||
	    sscanf(path, "fdinfo/%d", &key.fd) != 1)
		return -1;
	key.pid = proc_dir_fd_to_pid(dir, "");
	set = key.pid ? bsearch(&key, image.epoll, fastpath_image_count_section_items(&image, FASTPATH_EPOLL),
				sizeof(key), by_file)
		      : nullptr;
	if (!set)
		return -1;
	/* After an error, CRIU reads the real file, does not find the hidden sockets, and fails. */
	fd = memfd_create("fdinfo", MFD_CLOEXEC);
	if (fd < 0 || pwrite(fd, image.byte + set->text, set->len, 0) != (ssize_t)set->len)
		return -1;
	return take_fd(fd);
}
