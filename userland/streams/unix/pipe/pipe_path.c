// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/pipe_path.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/pipe/pipe_io.h"

/* The directory's owner can swap the file, so it is verified before it changes hands. */
static bool adopt(int file, const struct stat *st, const struct saved_state *p)
{
	return st->st_mode == S_IFIFO && !st->st_uid &&
	       chown(fd_path(file).text, p->peer_party.user.uid, p->peer_party.user.gid) == 0 &&
	       chmod(fd_path(file).text, p->mode) == 0;
}

/* netd has checked that no program uses an existing pipe, unless that one is relayed too. */
static bool is_vacant(const struct stat *st, const struct saved_state *p)
{
	return S_ISFIFO(st->st_mode) && st->st_uid == p->peer_party.user.uid &&
	       !endpoint_next_with_inode((uint32_t)st->st_ino, nullptr);
}

/* The directory may have another owner than on the source. */
static bool may_create(int above, const struct saved_state *p)
{
	const uid_t owner = p->peer_party.user.uid;
	struct stat st;

	return fstat(above, &st) == 0 && (!owner || st.st_uid == owner || st.st_mode & S_IWOTH ||
					  fnmatch("/run/*", p->address, FNM_PATHNAME) == 0);
}

/* Return the read end, or a negative number. */
static int open_or_create(const struct saved_state *p, pid_t pid, bool *is_new)
{
	_free_ char *root_path = must_format("/proc/%d/root", pid), *dir = must(strdup(p->address));
	const char *last = strrchr(p->address, '/') + 1;
	_close_ int root = open(root_path, O_PATH | O_CLOEXEC),
		    above = image_open_direct(root, dirname(dir), O_PATH | O_DIRECTORY), file = -1;
	struct stat st;

	*is_new = may_create(above, p) && mkfifoat(above, last, 0) == 0;
	file = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fstat(file, &st) < 0 || !(*is_new ? adopt(file, &st, p) : is_vacant(&st, p)))
		return -1;
	return pipe_reopen(file, PIPE_READ, false);
}

int pipe_path_provide(struct endpoint *h, const struct saved_state *p, pid_t pid, int end)
{
	const bool is_wanted = h->pipe == PIPE_READ && *p->address == '/' && !h->is_shut &&
			       !strstr(p->address, " (deleted)");
	_close_ int reader = is_wanted ? open_or_create(p, pid, &h->owns_path) : -1,
		    writer = reader < 0 ? -1 : pipe_reopen(reader, PIPE_WRITTEN, false);

	if (writer < 0 || pipe_write_all(&(struct pipe_call){.fd = writer, .data = p->unread}) < 0)
		return end;
	close(end);
	endpoint_replace_socket(h, take_fd(writer));
	h->name = must(strdup(p->address));
	return take_fd(reader);
}

bool pipe_path_can_be_reopened(const struct endpoint *h)
{
	return h->name && !h->is_original && h->app->here;
}

void pipe_path_remove(const struct endpoint *h)
{
	struct stat st;

	if (h->name && h->owns_path && !h->app->here && fstat(h->watch.fd, &st) == 0)
		made_files_remove(h->name, st.st_ino, false);
}
