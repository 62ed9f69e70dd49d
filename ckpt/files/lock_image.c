// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/lock_image.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/criu/criu_fds.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/criu_locks.h"
#include "ckpt/proc/fds.h"
#include "ckpt/task/locks.h"
#include "userland/lib/appfiles/file_lock.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define FD_TYPE	      3 /* a field of the fdinfo image */
#define FD_TYPE_EPOLL 7

struct locks {
	struct task_file_lock *list;
	size_t n, size; /* elements used, bytes allocated */
};

/* ---- omitted locks ---- */

struct holder {
	uint64_t file; /* the ID of the open file in the images */
	pid_t pid, inner;
	int fd;
};

struct holders {
	struct holder *list;
	size_t n, size;
	pid_t pid; /* the process whose fds are being added */
};

static int add_holder(void *arg, pid_t inner, struct protobuf_reader descriptor)
{
	struct holders *all = arg;

	/* The fdinfo of an epoll set lists all its entries, which would prolong the freeze. */
	if (protobuf_get_field(descriptor, FD_TYPE).value == FD_TYPE_EPOLL)
		return 0;
	all->list = grow(all->list, &all->size, all->n * sizeof(*all->list), sizeof(*all->list));
	all->list[all->n++] = (struct holder){.file = protobuf_get_field(descriptor, FD_ID).value,
					      .pid = all->pid,
					      .inner = inner,
					      .fd = (int)protobuf_get_field(descriptor, FD_NUMBER).value};
	return 0;
}

static int by_file_and_process(const void *a, const void *b)
{
	const struct holder *x = a, *y = b;

	return (x->file > y->file) - (x->file < y->file) ?: x->pid - y->pid ?: x->fd - y->fd;
}

static bool is_recorded(const struct locks *all, const struct holder *h)
{
	for (size_t i = 0; i < all->n; i++)
		if (all->list[i].pid == h->inner && all->list[i].fd == h->fd)
			return true;
	return false;
}

static int add_locks_of_fd(struct locks *all, const struct holder *h, bool posix_only)
{
	_procfs_ struct procfs info = {0};
	struct file_lock listed;
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", h->fd);
	info = procfs_open(h->pid, name);
	if (!info.file)
		return errno == ENOENT ? 0 : -errno;
	while (procfs_next_line(&info)) {
		const bool posix = strstr(info.line, " POSIX ");

		if (!file_lock_parse(info.line, &listed) || (posix_only && !posix))
			continue;
		all->list = grow(all->list, &all->size, all->n * sizeof(*all->list), sizeof(*all->list));
		all->list[all->n++] = (struct task_file_lock){.pid = h->inner,
							      .fd = h->fd,
							      .kind = posix	     ? LOCK_KIND_POSIX
								      : listed.whole ? LOCK_KIND_FLOCK
										     : LOCK_KIND_OFD,
							      .type = listed.write ? F_WRLCK : F_RDLCK,
							      .start = listed.start,
							      .length = listed.len};
	}
	return 0;
}

/* `h` are the fds of one open file. The image needs its POSIX locks once for each process, and the others once. */
static int add_locks_of_file(struct locks *all, const struct holder *h, size_t n)
{
	bool has_any = false;
	int err = 0;

	for (size_t i = 0; !has_any && i < n; i++)
		has_any = is_recorded(all, &h[i]);
	for (size_t i = 0; !err && i < n; i++)
		if ((!i || h[i].pid != h[i - 1].pid) && !is_recorded(all, &h[i]))
			err = add_locks_of_fd(all, &h[i], has_any || i > 0);
	return err;
}

static int add_omitted(struct locks *all, int dir, const pid_t *pids)
{
	struct holders h = {0};
	int err = 0;

	for (; !err && *pids; pids++) {
		h.pid = *pids;
		err = criu_images_for_each_fd(dir, process_pid_in_own_namespace(*pids), add_holder, &h);
	}
	if (h.n)
		qsort(h.list, h.n, sizeof(*h.list), by_file_and_process);
	for (size_t first = 0, end = 0; !err && first < h.n; first = end) {
		while (end < h.n && h.list[end].file == h.list[first].file)
			end++;
		err = add_locks_of_file(all, h.list + first, end - first);
	}
	free(h.list);
	return err;
}

/* ---- OFD locks on NFS ---- */

/*
 * `locks` are those of one fd. Only a lock that belongs to the open file is also listed for a duplicate in another
 * process. Returns true if a lock was corrected.
 */
static bool correct_fd(pid_t pid, struct task_file_lock *locks, size_t n)
{
	_close_ int fd = fds_dup_from_process(&(struct ckpt_process_fd){.pid = pid, .fd = locks->fd});
	_procfs_ struct procfs info = {0};
	struct file_lock listed;
	bool any = false;
	char name[32];

	if (fd < 0)
		return false;
	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	info = procfs_open(0, name);
	while (procfs_next_line(&info)) {
		if (!strstr(info.line, "POSIX") || !file_lock_parse(info.line, &listed))
			continue;
		for (struct task_file_lock *l = locks; l < locks + n; l++) {
			if (l->kind == LOCK_KIND_POSIX && l->start == listed.start &&
			    l->length == listed.len) {
				l->kind = LOCK_KIND_OFD;
				any = true;
				break;
			}
		}
	}
	return any;
}

static bool correct_process(pid_t pid, struct task_file_lock *all, size_t n)
{
	const pid_t inner = process_pid_in_own_namespace(pid);
	bool any = false;

	for (size_t i = 0, count; i < n; i += count) {
		count = task_file_locks_count_same_fd(all + i, n - i);
		any |= all[i].pid == inner && correct_fd(pid, all + i, count);
	}
	return any;
}

/* ---- the image ---- */

static int put_locks(FILE *to, const void *arg)
{
	const struct locks *all = arg;
	int err = criu_image_write_magic(to, CRIU_IMAGE_LOCKS);
	struct protobuf_writer m = {0};

	for (const struct task_file_lock *l = all->list; !err && l < all->list + all->n; l++) {
		m.len = 0;
		protobuf_put_varint_field(&m, LOCK_KIND, (uint64_t)l->kind);
		protobuf_put_varint_field(&m, LOCK_TYPE, (uint64_t)l->type);
		protobuf_put_varint_field(&m, LOCK_PID, (uint64_t)l->pid);
		protobuf_put_varint_field(&m, LOCK_FD, (uint64_t)l->fd);
		protobuf_put_varint_field(&m, LOCK_START, (uint64_t)l->start);
		protobuf_put_varint_field(&m, LOCK_LENGTH, (uint64_t)l->length);
		err = criu_image_write_entry(to, m.data, m.len);
	}
	return err;
}

int lock_image_correct(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct locks all = {0};
	int err = task_file_locks_load_image(dir, CRIU_LOCKS_NAME, &all.list, &all.n);
	const size_t recorded = all.n;
	bool any = false;

	all.size = all.n * sizeof(*all.list);
	err = err ?: add_omitted(&all, dir, pids);
	for (; !err && all.n && *pids; pids++)
		any |= correct_process(*pids, all.list, all.n);
	if (!err && (any || all.n > recorded))
		err = criu_image_replace_file(dir, CRIU_LOCKS_NAME, put_locks, &all);
	free(all.list);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot record the file locks: %s", strerror(-err));
	return err;
}
