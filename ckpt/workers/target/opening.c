// SPDX-License-Identifier: GPL-2.0
/* Creates the open files of the workers inside the target's CRIU. See script.h. */
#include <errno.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/pidfd.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/fastpath/image.h"
#include "ckpt/workers/target/script.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/owner.h"

static const struct workers_image *image;
static unsigned char *path_text;
static VECTOR(const char *) paths;

/* The restore worker holds the connections of the fast path. */
static struct fastpath_image connections;
static struct fastpath_worker_socket_fd_table *handover;
static int holder = -1;

/* The second end of each pipe waits here for its descriptor. */
struct waiting_end {
	const struct worker_fd_record *descriptor;
	int fd;
};
static VECTOR(struct waiting_end) waiting;

static int load_paths(int images)
{
	size_t size = 0;
	const int err = criu_image_read_whole_file(images, WORKERS_PATHS, &path_text, &size);

	for (size_t at = 0; !err && at < size && !path_text[size - 1];
	     at += strlen((char *)path_text + at) + 1)
		vector_push(paths, (char *)path_text + at);
	return err ?: paths.n == image->files.n ? 0 : -EPROTO;
}

static int load_connections(int images)
{
	unsigned char *data = nullptr;
	size_t size = 0;
	int err = fastpath_image_open_at_dirfd(&connections, images);

	if (err)
		return err == -ENOENT ? 0 : err;
	err = criu_image_read_whole_file(images, FASTPATH_HANDOVER, &data, &size);
	handover = (struct fastpath_worker_socket_fd_table *)data;
	if (err || size < fastpath_worker_socket_fd_table_size(&connections))
		return err ?: -EPROTO;
	holder = pidfd_open(handover->pid, 0);
	return holder < 0 ? -errno : 0;
}

int worker_file_opener_init(int images, const struct workers_image *described)
{
	image = described;
	return load_paths(images) ?: load_connections(images);
}

void worker_file_opener_cleanup(void)
{
	close_fd(&holder);
	fastpath_image_close(&connections);
	free(handover);
	free(path_text);
	vector_free(paths);
}

/* ---- named files ---- */

/* These are the rules of CRIU and of ckpt/files/owners.c. Returns NULL if the file is acceptable. */
static const char *find_difference(const struct worker_file_record *was, const struct stat *is, uid_t user,
				   uint32_t flags)
{
	const bool writes = flags & O_ACCMODE, appends = writes && flags & O_APPEND;

	if ((was->mode ^ is->st_mode) & S_IFMT || (S_ISCHR(is->st_mode) && is->st_rdev != was->size))
		return "this file has a different type here than on the node where it was opened";
	if (S_ISREG(is->st_mode) && !appends && (uint64_t)is->st_size != was->size)
		return "this file has a different size here than on the node where it was opened";
	if (was->rule == FILE_IS_VIRTUAL || (was->rule == FILE_IS_LOG && !user) ||
	    owner_fits(is, was->uid, was->gid, writes) ||
	    (user == was->uid && owner_fits(is, was->uid, OWNER_ITSELF, writes)))
		return nullptr;
	return "this file has a different owner here than on the node where it was opened";
}

/* O_NONBLOCK keeps a FIFO or a lease at that path from blocking CRIU. */
int worker_file_opener_open(const struct worker_description *w, uint32_t file, uint32_t flags,
			    char error[CKPT_ERROR_MAX])
{
	const struct open_how how = {.flags = flags | O_NONBLOCK | O_NOCTTY | O_CLOEXEC,
				     .resolve = RESOLVE_NO_SYMLINKS};
	_close_ int fd = (int)syscall(SYS_openat2, AT_FDCWD, paths.at[file], &how, sizeof(how));
	const char *problem;
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || fcntl(fd, F_SETFL, flags) < 0)
		problem = strerror(errno);
	else if (!flags && image->files.at[file]->build &&
		 worker_checksum_elf_first_page(fd) != image->files.at[file]->build)
		problem = "this program file is another build here than on the node where it was mapped";
	else
		problem = find_difference(image->files.at[file], &st, w->record->task.is.uid[1], flags);
	if (!problem)
		return take_fd(fd);
	snprintf(error, CKPT_ERROR_MAX, "%.900s: %s", paths.at[file], problem);
	return -EPERM;
}

/* ---- other files; these functions return an fd, or -1 with errno set ---- */

static int take_connection(const struct worker_description *w, const struct worker_fd_record *d)
{
	const uint32_t index =
		fastpath_image_connection_of_fd(&connections, w->record->task.is.pid, (int)d->fd);

	errno = EPROTO;
	return index == FASTPATH_VISIBLE ? -1 : pidfd_getfd(holder, handover->fd[index], 0);
}

static int create_eventfd(const struct worker_fd_record *d)
{
	_close_ int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK |
					    (d->origin == DESCRIPTOR_SEMAPHORE ? EFD_SEMAPHORE : 0));

	return fd < 0 || (d->value && eventfd_write(fd, d->value) < 0) ? -1 : take_fd(fd);
}

static int create_pipe_end(const struct worker_description *w, const struct worker_fd_record *d)
{
	const struct worker_identity *is = &w->record->task.is;
	const int own = (d->flags & O_ACCMODE) == O_WRONLY;
	int ends[2];

	vector_each(end, waiting) {
		if (end->descriptor != d)
			continue;
		ends[0] = end->fd;
		*end = waiting.at[--waiting.n];
		return ends[0];
	}
	if (pipe2(ends, O_CLOEXEC) < 0 || fchown(ends[0], is->uid[3], is->gid[3]) < 0)
		return -1;
	vector_push(waiting, (struct waiting_end){worker_find_fd_record(w, d->value), ends[!own]});
	return ends[own];
}

/* The library replaces some of these calls for CRIU's own use, so the plain ones are made. */
static int create_unnamed(const struct worker_description *w, const struct worker_fd_record *d)
{
	switch (d->origin) {
	case DESCRIPTOR_CONNECTION:
		return take_connection(w, d);
	case DESCRIPTOR_EPOLL:
		return epoll_create1(EPOLL_CLOEXEC);
	case DESCRIPTOR_SIGNALFD:
		return (int)syscall(SYS_signalfd4, -1, &d->value, sizeof(d->value), SFD_CLOEXEC);
	case DESCRIPTOR_PIPE:
		return create_pipe_end(w, d);
	default:
		return create_eventfd(d);
	}
}

int worker_create_fd_from_record(const struct worker_description *w, const struct worker_fd_record *d,
				 char error[CKPT_ERROR_MAX])
{
	const bool is_named = d->origin == DESCRIPTOR_FILE;
	_close_ int fd = is_named ? worker_file_opener_open(w, d->file, d->flags, error)
				  : create_unnamed(w, d);

	if (is_named && (fd < 0 || !d->value || lseek(fd, (off_t)d->value, SEEK_SET) >= 0))
		return take_fd(fd);
	if (!is_named && fd >= 0 && fcntl(fd, F_SETFL, d->flags) == 0)
		return take_fd(fd);
	snprintf(error, CKPT_ERROR_MAX, "cannot create descriptor %u of process %d: %s", d->fd,
		 w->record->task.is.pid, strerror(errno));
	return -EIO;
}
