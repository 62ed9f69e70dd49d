// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the status of System V objects that programs depend on and that CRIU resets: SHM_LOCK, a pending
 * IPC_RMID, and whether a semaphore set has ever been used. Programs take a zero sem_otime to mean that its
 * creator has not initialised the set yet. No call can set the times themselves.
 */
#include <errno.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "ckpt/events/parts.h"

void sysv_ipc_save_state_missed_by_criu(json_t *saved)
{
	struct shmid_ds segment;
	struct shm_info shm;
	struct semid_ds set;
	struct seminfo sem;
	int id;

	for (int i = shmctl(0, SHM_INFO, (struct shmid_ds *)&shm); i >= 0; i--) {
		id = shmctl(i, SHM_STAT_ANY, &segment);
		if (id >= 0 && segment.shm_perm.mode & SHM_LOCKED)
			saved_state_append_to_json_array(saved, "locked_segments", json_integer(id));
		if (id >= 0 && segment.shm_perm.mode & SHM_DEST)
			saved_state_append_to_json_array(saved, "removed_segments", json_integer(id));
	}
	for (int i = semctl(0, 0, SEM_INFO, &sem); i >= 0; i--)
		if ((id = semctl(i, 0, SEM_STAT_ANY, &set)) >= 0 && set.sem_otime)
			saved_state_append_to_json_array(saved, "used_semaphores", json_integer(id));
}

/* Performs an operation that leaves the values unchanged. */
static int touch(int id)
{
	short first = semctl(id, 0, GETVAL) > 0 ? -1 : 1;
	struct sembuf both[] = {{0, first, IPC_NOWAIT}, {0, (short)-first, IPC_NOWAIT}};

	return semop(id, both, 2);
}

static int lock(int id)
{
	return shmctl(id, SHM_LOCK, NULL);
}

/* The restored processes have attached the segment, so it stays until they detach. */
static int remove_segment(int id)
{
	return shmctl(id, IPC_RMID, NULL);
}

static int each_id(json_t *ids, int (*fn)(int id))
{
	for (size_t i = 0; i < json_array_size(ids); i++)
		if (fn((int)json_integer_value(json_array_get(ids, i))) < 0)
			return -errno;
	return 0;
}

int sysv_ipc_restore_state_missed_by_criu(json_t *saved)
{
	return each_id(json_object_get(saved, "locked_segments"), lock) ?: each_id(json_object_get(saved, "removed_segments"), remove_segment)
		       ?: each_id(json_object_get(saved, "used_semaphores"), touch);
}
