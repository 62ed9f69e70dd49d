// SPDX-License-Identifier: GPL-2.0
/* An object is created with mode 0, so that other users cannot use it before it is complete. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "ipc_object.h"
#include "userland/lib/util/cleanup.h"

static constexpr int PAGE = 4096;

static int create_object(const struct ipc_header *h)
{
	int flags = IPC_CREAT | IPC_EXCL;
	int id = h->kind == IPC_KIND_SHM   ? shmget(h->key, h->size, flags)
		 : h->kind == IPC_KIND_SEM ? semget(h->key, (int)h->size, flags)
					   : msgget(h->key, flags);

	return id < 0 ? -errno : id;
}

static void remove_object(enum ipc_kind kind, int id)
{
	if (kind == IPC_KIND_SHM)
		shmctl(id, IPC_RMID, nullptr);
	else if (kind == IPC_KIND_SEM)
		semctl(id, 0, IPC_RMID);
	else
		msgctl(id, IPC_RMID, nullptr);
}

/* The kernel records the effective user and group as the creator, and offers no other way to set it. */
static int create_as_creator(const struct ipc_header *h)
{
	uid_t uid = geteuid();
	gid_t gid = getegid();
	int id = setegid(h->cgid) < 0 || seteuid(h->cuid) < 0 ? -errno : create_object(h);

	if (seteuid(uid) < 0 || setegid(gid) < 0)
		abort();
	return id;
}

/* Requests the identifier of the next object. */
static int set_next_id(enum ipc_kind kind, int id)
{
	char path[64];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "/proc/sys/kernel/%s_next_id", ipc_kind_names[kind]);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	return fd < 0 || dprintf(fd, "%d", id) < 0 ? -errno : 0;
}

/* If the requested identifier is taken, the kernel silently assigns another one. */
static int create_with_id(const struct ipc_header *h)
{
	int id = set_next_id(h->kind, h->id) ?: create_as_creator(h);

	if (id >= 0 && id != h->id) {
		remove_object(h->kind, id);
		return -EBUSY;
	}
	return id;
}

static struct ipc_perm permissions(const struct ipc_header *h)
{
	return (struct ipc_perm){.uid = h->uid, .gid = h->gid, .mode = (mode_t)h->mode};
}

/* Skips pages of zeros, so that a sparse segment stays sparse. */
static int fill_segment(const struct ipc_file *f, int id)
{
	static const uint8_t zeros[PAGE];
	uint8_t *memory = shmat(id, nullptr, 0);

	if (memory == (void *)-1)
		return -errno;
	for (size_t at = 0, n; at < f->len; at += n) {
		n = f->len - at < PAGE ? f->len - at : PAGE;
		if (memcmp(f->contents + at, zeros, n))
			memcpy(memory + at, f->contents + at, n);
	}
	shmdt(memory);
	if (f->header.flags & IPC_FLAG_LOCKED && shmctl(id, SHM_LOCK, nullptr) < 0)
		return -errno;
	return shmctl(id, IPC_SET, &(struct shmid_ds){.shm_perm = permissions(&f->header)}) < 0 ? -errno : 0;
}

static int fill_semaphores(const struct ipc_file *f, int id)
{
	struct sembuf wait_for_zero = {.sem_flg = IPC_NOWAIT};
	_free_ uint16_t *values = must(malloc(f->len)); /* semget() has accepted this size */

	memcpy(values, f->contents, f->len);
	/* The new semaphores are zero, so this operation only sets sem_otime. */
	if (f->header.flags & IPC_FLAG_USED && semop(id, &wait_for_zero, 1) < 0)
		return -errno;
	if (semctl(id, 0, SETALL, values) < 0 ||
	    semctl(id, 0, IPC_SET, &(struct semid_ds){.sem_perm = permissions(&f->header)}) < 0)
		return -errno;
	return 0;
}

static int send_messages(const struct ipc_file *f, int id)
{
	_free_ struct msgbuf *buf = malloc(sizeof(*buf) + f->len);
	struct ipc_message m;
	const uint8_t *text;
	size_t offset = 0;

	if (!buf)
		return -ENOMEM;
	while ((text = ipc_file_message(f, &offset, &m))) {
		buf->mtype = m.type;
		memcpy((uint8_t *)buf + offsetof(struct msgbuf, mtext), text, m.len);
		if (msgsnd(id, buf, m.len, IPC_NOWAIT) < 0)
			return -errno;
	}
	return 0;
}

/* A queue can hold more than its capacity if the capacity was reduced, so set the larger one first. */
static int fill_queue(const struct ipc_file *f, int id)
{
	struct msqid_ds ds;

	if (msgctl(id, IPC_STAT, &ds) < 0)
		return -errno;
	if (f->header.size > ds.msg_qbytes) {
		ds.msg_qbytes = f->header.size;
		if (msgctl(id, IPC_SET, &ds) < 0)
			return -errno;
	}
	ds.msg_qbytes = f->header.size;
	ds.msg_perm = permissions(&f->header);
	return send_messages(f, id) ?: msgctl(id, IPC_SET, &ds) < 0 ? -errno : 0;
}

int ipc_object_load(const struct ipc_file *f, bool new_id)
{
	static int (*const fill[IPC_KINDS])(const struct ipc_file *, int) = {fill_segment, fill_semaphores,
									     fill_queue};
	const struct ipc_header *h = &f->header;
	int id, err;

	/*
	 * Try the key and the size first. The kernel keeps a requested identifier until it creates an
	 * object, so after a failure another program would get it.
	 */
	id = create_as_creator(h);
	if (id >= 0 && !new_id && id != h->id) {
		remove_object(h->kind, id);
		id = create_with_id(h);
	}
	if (id < 0)
		return id;
	err = fill[h->kind](f, id);
	if (err)
		remove_object(h->kind, id);
	return err ?: id;
}
