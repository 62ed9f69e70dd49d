// SPDX-License-Identifier: GPL-2.0
#include <errno.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "ipc_object.h"
#include "userland/lib/util/cleanup.h"

const char *const ipc_kind_names[IPC_KINDS] = {"shm", "sem", "msg"};

static void write_header(struct ipc_header *h, struct ipc_writer *w, const struct ipc_perm *p, uint64_t size,
			 uint32_t flags)
{
	*h = (struct ipc_header){.magic = IPC_MAGIC,
				 .kind = h->kind,
				 .flags = flags,
				 .key = p->__key,
				 .id = h->id,
				 .uid = p->uid,
				 .gid = p->gid,
				 .cuid = p->cuid,
				 .cgid = p->cgid,
				 .mode = p->mode & 0777,
				 .size = size};
	ipc_write(w, h, sizeof(*h));
}

static int save_segment(struct ipc_header *h, struct ipc_writer *w)
{
	struct shmid_ds ds;
	void *memory;

	if (shmctl(h->id, IPC_STAT, &ds) < 0 || (memory = shmat(h->id, nullptr, SHM_RDONLY)) == (void *)-1)
		return -errno;
	write_header(h, w, &ds.shm_perm, ds.shm_segsz, ds.shm_perm.mode & SHM_LOCKED ? IPC_FLAG_LOCKED : 0);
	ipc_write(w, memory, ds.shm_segsz);
	shmdt(memory);
	return 0;
}

static int save_semaphores(struct ipc_header *h, struct ipc_writer *w)
{
	_free_ uint16_t *values = nullptr;
	struct semid_ds ds;

	if (semctl(h->id, 0, IPC_STAT, &ds) < 0)
		return -errno;
	values = must(calloc(ds.sem_nsems, sizeof(*values)));
	if (semctl(h->id, 0, GETALL, values) < 0)
		return -errno;
	write_header(h, w, &ds.sem_perm, ds.sem_nsems, ds.sem_otime ? IPC_FLAG_USED : 0);
	ipc_write(w, values, ds.sem_nsems * sizeof(*values));
	return 0;
}

static bool queue_unchanged(const struct msqid_ds *a, const struct msqid_ds *b)
{
	return a->msg_qnum == b->msg_qnum && a->msg_cbytes == b->msg_cbytes && a->msg_stime == b->msg_stime &&
	       a->msg_rtime == b->msg_rtime && a->msg_lspid == b->msg_lspid && a->msg_lrpid == b->msg_lrpid;
}

/* With MSG_COPY, msgrcv() takes a position instead of a type and leaves the message in the queue. */
static int save_queue(struct ipc_header *h, struct ipc_writer *w)
{
	_free_ struct msgbuf *buf = nullptr;
	struct msqid_ds before, after;
	struct msginfo limits;

	if (msgctl(0, IPC_INFO, (struct msqid_ds *)&limits) < 0 || msgctl(h->id, IPC_STAT, &before) < 0)
		return -errno;
	buf = must(malloc(sizeof(*buf) + (size_t)limits.msgmax));
	write_header(h, w, &before.msg_perm, before.msg_qbytes, 0);
	for (msgqnum_t i = 0; i < before.msg_qnum; i++) {
		ssize_t len = msgrcv(h->id, buf, (size_t)limits.msgmax, (long)i, MSG_COPY | IPC_NOWAIT);

		if (len < 0)
			return errno == ENOMSG ? -EAGAIN : -errno;
		ipc_write(w, &(struct ipc_message){buf->mtype, (uint64_t)len}, sizeof(struct ipc_message));
		ipc_write(w, buf->mtext, (size_t)len);
	}
	if (msgctl(h->id, IPC_STAT, &after) < 0)
		return -errno;
	return queue_unchanged(&before, &after) ? 0 : -EAGAIN;
}

int ipc_object_save(struct ipc_header *h, struct ipc_writer *w)
{
	static int (*const save[IPC_KINDS])(struct ipc_header *, struct ipc_writer *) = {
		save_segment, save_semaphores, save_queue};
	int err = save[h->kind](h, w);

	if (!err)
		ipc_write_end(w);
	return err;
}
