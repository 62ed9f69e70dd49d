// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the status of System V objects that programs depend on and that CRIU resets: SHM_LOCK, a pending
 * IPC_RMID, and whether a semaphore set has ever been used. Programs take a zero sem_otime to mean that its
 * creator has not initialised the set yet. No call can set the times themselves.
 *
 * The identifiers of new objects continue as well, so that an outdated identifier does not name a new object.
 */
#include <errno.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "ckpt/events/parts.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"

/* An identifier has an index in its low bits. The bits above count the cycles of at least CYCLE indexes. */
#define INDEX_BITS 15
#define CYCLE	   64
#define STEPS_MAX  4096 /* each adds two system calls to the freeze */

/* These create an object and remove it. They return its identifier, or -1. */
static int use_segment_id(void)
{
	const int id = shmget(IPC_PRIVATE, 1, 0);

	return id < 0 || shmctl(id, IPC_RMID, nullptr) < 0 ? -1 : id;
}

static int use_set_id(void)
{
	const int id = semget(IPC_PRIVATE, 1, 0);

	return id < 0 || semctl(id, 0, IPC_RMID) < 0 ? -1 : id;
}

static int use_queue_id(void)
{
	const int id = msgget(IPC_PRIVATE, 0);

	return id < 0 || msgctl(id, IPC_RMID, nullptr) < 0 ? -1 : id;
}

static const struct {
	const char *key;
	int (*use_id)(void);
} counters[] = {{"last_segment", use_segment_id}, {"last_set", use_set_id}, {"last_queue", use_queue_id}};

static void save_counters(json_t *saved)
{
	for (size_t i = 0; i < ARRAY_SIZE(counters); i++) {
		const int id = counters[i].use_id();

		if (id > 0)
			json_object_set_new(saved, counters[i].key, json_integer(id));
	}
}

/* Only using the identifiers advances a counter. One that is too far ahead starts again with the oldest ones. */
static void advance_counters(json_t *saved)
{
	for (size_t i = 0; i < ARRAY_SIZE(counters); i++) {
		const int64_t last = field_int(saved, counters[i].key);
		int id = 0;

		if ((last >> INDEX_BITS) * CYCLE + last % (1 << INDEX_BITS) > STEPS_MAX)
			continue;
		for (int steps = 0; steps <= STEPS_MAX && id >= 0 && id < last; steps++)
			id = counters[i].use_id();
	}
}

void sysv_save(json_t *saved)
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
	save_counters(saved);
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
	return shmctl(id, SHM_LOCK, nullptr);
}

/* The restored processes have attached the segment, so it stays until they detach. */
static int remove_segment(int id)
{
	return shmctl(id, IPC_RMID, nullptr);
}

static int each_id(json_t *ids, int (*fn)(int id))
{
	for (size_t i = 0; i < json_array_size(ids); i++)
		if (fn((int)json_integer_value(json_array_get(ids, i))) < 0)
			return -errno;
	return 0;
}

int sysv_restore(json_t *saved)
{
	advance_counters(saved);
	return each_id(json_object_get(saved, "locked_segments"), lock) ?: each_id(json_object_get(saved, "removed_segments"), remove_segment)
		       ?: each_id(json_object_get(saved, "used_semaphores"), touch);
}
