// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/lock_kinds.h"

#include <fcntl.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/criu_locks.h"
#include "ckpt/proc/fds.h"
#include "ckpt/task/locks.h"
#include "userland/lib/appfiles/file_lock.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

struct locks {
	struct task_file_lock *list;
	size_t n;
};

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

int nfs_ofd_locks_fix_type_in_image(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ struct task_file_lock *all = NULL;
	bool any = false;
	size_t n;
	int err = task_file_locks_load_image(dir, CRIU_LOCKS_NAME, &all, &n);

	for (; !err && n && *pids; pids++)
		any |= correct_process(*pids, all, n);
	if (any)
		err = criu_image_replace_file(dir, CRIU_LOCKS_NAME, put_locks, &(struct locks){all, n});
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot record the file locks: %s", strerror(-err));
	return err;
}
