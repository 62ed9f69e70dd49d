// SPDX-License-Identifier: GPL-2.0
/*
 * Takes POSIX record locks again. A process loses all its locks on a file when it closes any fd of that file.
 * CRIU restores the locks first, and then opens and closes each mapped file, such as SQLite's -shm file or
 * LMDB's lock file. The locks come from CRIU's own image, so checkpoints of earlier releases benefit too.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/syscall.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/criu_locks.h"
#include "ckpt/task/restore.h"
#include "userland/lib/util/cleanup.h"

static int take_lock(struct remote *r, struct rpc_reader entry, char error[CKPT_ERROR_MAX])
{
	uint64_t value[LOCK_LENGTH + 1] = {0};
	struct flock lock = {.l_whence = SEEK_SET};
	struct rpc_field f;
	long err;

	while (rpc_next(&entry, &f) > 0)
		if (f.number <= LOCK_LENGTH)
			value[f.number] = f.value;
	if (value[LOCK_KIND] != LOCK_KIND_POSIX)
		return 0;
	lock.l_type = (short)value[LOCK_TYPE];
	lock.l_start = (off_t)value[LOCK_START];
	lock.l_len = (off_t)value[LOCK_LENGTH];
	err = remote_select(r, (pid_t)value[LOCK_PID])
		      ?: remote_call(r, SYS_fcntl, value[LOCK_FD], F_SETLK,
				     remote_data(r, &lock, sizeof(lock)));
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot restore the lock of process %d on fd %d: %s", r->tid,
			 (int)value[LOCK_FD],
			 err == -EAGAIN ? "another program has taken it" : strerror((int)-err));
	return (int)err;
}

int tasks_restore_locks(struct remote *r, int images, char error[CKPT_ERROR_MAX])
{
	_free_ unsigned char *data = NULL;
	struct rpc_reader file, entry;
	size_t size = 0;
	int err = criu_image_load(images, CRIU_LOCKS_NAME, &data, &size);

	if (err == -ENOENT || (!err && !size)) /* there are no locks */
		return 0;
	if (!err) {
		file = (struct rpc_reader){data, data + size};
		err = criu_image_begin(&file, CRIU_IMAGE_LOCKS);
	}
	while (!err && (err = criu_image_next(&file, &entry)) > 0)
		err = take_lock(r, entry, error);
	return err;
}
