// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/handover.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/criu_locks.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/proc/fds.h"
#include "ckpt/root/app_volume.h"
#include "ckpt/task/locks.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define CONFLICT_MS 3000 /* the target's killed processes release their locks asynchronously */
#define STOP_MS	    20000
#define STEP_US	    5000

static struct {
	struct task_file_lock *lock;
	pid_t *owner; /* the host PID for each lock */
	size_t n;
} selected;

/* ---- selecting ---- */

static bool is_exclusive(json_t *dirs, const char *path)
{
	char on_node[PATH_MAX], real[PATH_MAX];
	json_t *dir;
	size_t i;

	path = image_node_path(path, on_node);
	json_array_foreach(dirs, i, dir)
	{
		size_t len = realpath(json_string_value(dir) ?: "", real) ? strlen(real) : 0;

		if (len && strncmp(path, real, len) == 0 && (path[len] == '/' || !path[len]))
			return true;
	}
	return false;
}

void lock_handover_omit_locks_from_target_check(json_t *dirs, json_t *files)
{
	const char *path;
	json_t *file;

	json_object_foreach(files, path, file)
	{
		if (json_object_get(file, "locks") && is_exclusive(dirs, path))
			json_object_del(file, "locks");
	}
}

static void keep_exclusive(json_t *dirs, pid_t pid, const struct task_file_lock *all, size_t n)
{
	const pid_t inner = process_pid_in_own_namespace(pid);
	char path[PATH_MAX];

	for (size_t i = 0, count; i < n; i += count) {
		count = task_file_locks_count_same_fd(all + i, n - i);
		if (all[i].pid != inner ||
		    !is_exclusive(dirs, task_file_lock_get_locked_file_path(pid, &all[i], path)))
			continue;
		for (size_t k = 0; k < count && selected.n < n; k++) {
			selected.owner[selected.n] = pid;
			selected.lock[selected.n++] = all[i + k];
		}
	}
}

static int put_selected(FILE *to, const void *unused)
{
	return fwrite(selected.lock, sizeof(*selected.lock), selected.n, to) == selected.n ? 0 : -EIO;
}

int lock_handover_select_and_save_locks(json_t *dirs, const pid_t *pids, const char *images,
					char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ struct task_file_lock *all = nullptr;
	size_t n;
	int err = task_file_locks_load_image(dir, CRIU_LOCKS_NAME, &all, &n);

	selected.n = 0;
	selected.lock = must(reallocarray(selected.lock, n + 1, sizeof(*selected.lock)));
	selected.owner = must(reallocarray(selected.owner, n + 1, sizeof(*selected.owner)));
	for (; !err && *pids; pids++)
		keep_exclusive(dirs, *pids, all, n);
	err = err ?: criu_image_replace_file(dir, LOCKS_HANDED_FILE, put_selected, nullptr);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot list the locks in the --exclusive directories: %s",
			 strerror(-err));
	return err;
}

/* ---- releasing ---- */

/*
 * An unlock writes back only the locked file, but a lock often protects other files, which may be mapped. The dump has
 * already flushed a volume, and DRBD may be holding its writes by now.
 */
static int write_back(const char *dir, char error[CKPT_ERROR_MAX])
{
	_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct stat st;
	const int err = fd < 0 || fstat(fd, &st) < 0 ||
					(!app_volume_has_device_number(st.st_dev) && syncfs(fd) < 0)
				? -errno
				: 0;

	if (err)
		snprintf(error, CKPT_ERROR_MAX, "--exclusive %.800s: cannot write back the cached data: %s",
			 dir, strerror(-err));
	return err;
}

int lock_handover_flush_data_to_file_server(json_t *dirs, char error[CKPT_ERROR_MAX])
{
	int err = 0;

	for (size_t i = 0; !err && i < json_array_size(dirs); i++)
		err = write_back(json_string_value(json_array_get(dirs, i)) ?: "", error);
	return err;
}

int lock_handover_release_locks(json_t *dirs, int criu_socket, char error[CKPT_ERROR_MAX])
{
	int err = lock_handover_flush_data_to_file_server(dirs, error);

	if (err)
		return err;
	if (send(criu_socket, LOCKS_RELEASE_REQUEST, sizeof(LOCKS_RELEASE_REQUEST), MSG_NOSIGNAL) < 0 ||
	    TEMP_FAILURE_RETRY(recv(criu_socket, &err, sizeof(err), MSG_TRUNC)) != sizeof(err))
		err = -ECHILD;
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot release the locks in the --exclusive directories: %s",
			 err == -ECHILD ? "CRIU exited unexpectedly" : strerror(-err));
	return err;
}

/* ---- taking back ---- */

/* Attaching before the stop has taken effect could consume the signal, and let the other threads run. */
static int attach(pid_t pid)
{
	const int64_t deadline = monotonic_ms() + STOP_MS;
	char state;
	int err;

	while ((state = procfs_stat(pid).state) != 'T') {
		if (state == 'X' || state == 'Z')
			return -ESRCH;
		if (monotonic_ms() > deadline)
			return -ETIME;
		usleep(STEP_US);
	}
	err = parking_seize(pid, REMOTE_OPTIONS | PTRACE_O_EXITKILL) < 0 ? -errno : 0;
	parking_end_hold();
	if (err)
		return err;
	return TEMP_FAILURE_RETRY(waitpid(pid, nullptr, __WALL)) < 0 ? -errno : 0;
}

static int take_back(pid_t pid, const struct task_file_lock *lock, int64_t deadline)
{
	struct tracee_syscall_context r = {.tid = pid};
	int err = attach(pid), late;

	if (err)
		return err;
	while ((err = task_file_lock_set_in_tracee(&r, lock, lock->type)) == -EAGAIN &&
	       monotonic_ms() < deadline)
		usleep(STEP_US);
	late = tracee_restore_saved_state(&r);
	/* A killed process cannot be detached, and its parent learns of the exit only after its tracer. */
	if (ptrace(PTRACE_DETACH, pid, 0L, 0L) < 0)
		waitpid(pid, nullptr, __WALL);
	parking_pass_to_continuer(pid); /* which has not recognised a parked thread during the calls */
	return err ?: late;
}

int lock_handover_reacquire_locks(char error[CKPT_ERROR_MAX])
{
	const int64_t deadline = monotonic_ms() + CONFLICT_MS;
	char path[PATH_MAX];
	int err = 0;

	for (size_t i = 0; !err && i < selected.n; i++) {
		err = take_back(selected.owner[i], &selected.lock[i], deadline);
		if (err)
			snprintf(error, CKPT_ERROR_MAX, "the lock on %.800s could not be taken back: %s",
				 task_file_lock_get_locked_file_path(selected.owner[i], &selected.lock[i],
								     path),
				 task_file_lock_strerror(err));
	}
	return err;
}
