// SPDX-License-Identifier: GPL-2.0
#include "ckpt/task/locks.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/syscall.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/criu_locks.h"
#include "ckpt/task/restore.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

static struct task_file_lock parse_lock(struct protobuf_reader entry)
{
	int64_t value[LOCK_LENGTH + 1] = {0};
	struct protobuf_field f;

	while (protobuf_decode_next_field(&entry, &f) > 0)
		if (f.number <= LOCK_LENGTH)
			value[f.number] = (int64_t)f.value;
	return (struct task_file_lock){.pid = (int32_t)value[LOCK_PID],
				       .fd = (int32_t)value[LOCK_FD],
				       .kind = (int32_t)value[LOCK_KIND],
				       .type = (int32_t)value[LOCK_TYPE],
				       .start = value[LOCK_START],
				       .length = value[LOCK_LENGTH]};
}

int task_file_locks_load_image(int images, const char *name, struct task_file_lock **all, size_t *n)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader file, entry;
	size_t size = 0, allocated = 0;
	int err = criu_image_read_whole_file(images, name, &data, &size);

	*all = nullptr;
	*n = 0;
	if (err || !size)
		return err == -ENOENT ? 0 : err;
	file = (struct protobuf_reader){data, data + size};
	err = criu_image_check_and_skip_magic(&file, CRIU_IMAGE_LOCKS);
	while (err >= 0 && (err = criu_image_next_entry(&file, &entry)) > 0) {
		*all = grow(*all, &allocated, *n * sizeof(**all), sizeof(**all));
		(*all)[(*n)++] = parse_lock(entry);
	}
	return err;
}

size_t task_file_locks_count_same_fd(const struct task_file_lock *first, size_t n)
{
	size_t count = 1;

	while (count < n && first[count].pid == first->pid && first[count].fd == first->fd)
		count++;
	return count;
}

int task_file_lock_set_in_tracee(struct tracee_syscall_context *r, const struct task_file_lock *lock,
				 int type)
{
	const struct flock range = {.l_type = (short)type, .l_start = lock->start, .l_len = lock->length};
	const int operation = type == F_UNLCK ? LOCK_UN : type == F_WRLCK ? LOCK_EX : LOCK_SH;

	if (lock->kind == LOCK_KIND_FLOCK)
		return (int)remote_call(r, SYS_flock, lock->fd, operation | LOCK_NB);
	if (lock->kind != LOCK_KIND_POSIX && lock->kind != LOCK_KIND_OFD)
		return -EOPNOTSUPP;
	return (int)remote_call(r, SYS_fcntl, lock->fd, lock->kind == LOCK_KIND_OFD ? F_OFD_SETLK : F_SETLK,
				tracee_copy_syscall_argument(r, &range, sizeof(range)));
}

const char *task_file_lock_get_locked_file_path(pid_t pid, const struct task_file_lock *lock,
						char path[PATH_MAX])
{
	char link[64];
	ssize_t len;

	snprintf(link, sizeof(link), "/proc/%d/fd/%d", pid, lock->fd);
	len = readlink(link, path, PATH_MAX - 1);
	path[len < 0 ? 0 : len] = '\0';
	return path;
}

const char *task_file_lock_strerror(int err)
{
	return err == -EAGAIN ? "another program has taken it" : strerror(-err);
}

/*
 * A process loses its POSIX locks on a file when it closes any fd of that file. CRIU restores the locks first, and
 * then opens and closes each mapped file, such as SQLite's -shm file, so those locks are always taken again.
 */
int tasks_restore_file_locks(struct tracee_syscall_context *r, int images, char error[CKPT_ERROR_MAX])
{
	const bool late = faccessat(images, LOCKS_LATE_FILE, F_OK, 0) == 0;
	_free_ struct task_file_lock *all = nullptr;
	char path[PATH_MAX];
	size_t n;
	int err = task_file_locks_load_image(images, late ? LOCKS_LATE_FILE : CRIU_LOCKS_NAME, &all, &n);

	for (size_t i = 0; !err && i < n; i++) {
		if (late || all[i].kind == LOCK_KIND_POSIX)
			err = tracee_switch_to_thread_by_saved_tid(r, all[i].pid)
				      ?: task_file_lock_set_in_tracee(r, &all[i], all[i].type);
		if (err)
			snprintf(error, CKPT_ERROR_MAX, "cannot restore the lock on %.800s: %s",
				 task_file_lock_get_locked_file_path(r->tid, &all[i], path),
				 task_file_lock_strerror(err));
	}
	return err;
}
