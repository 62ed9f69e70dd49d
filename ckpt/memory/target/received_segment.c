// SPDX-License-Identifier: GPL-2.0
/* Creates the shared memory segments on the target, before CRIU restores anything. See receiver.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/memfd.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/stat.h>

#include "ckpt/memory/target/receiver.h"
#include "userland/lib/util/cleanup.h"

#define NEXT_ID "/proc/sys/kernel/shm_next_id"

int sysv_shm_exchange_next_id(int replacement)
{
	_close_ int fd = open(NEXT_ID, O_RDWR | O_CLOEXEC);
	char text[16] = "";
	int id;

	if (fd < 0 || read(fd, text, sizeof(text) - 1) <= 0)
		return -1;
	id = atoi(text);
	snprintf(text, sizeof(text), "%d", replacement);
	pwrite(fd, text, strlen(text), 0);
	return id;
}

/* The segment is written through its file, because a mapping would need page tables. */
static int open_sysv(int id, uint64_t size)
{
	const uintptr_t at = (uintptr_t)shmat(id, nullptr, 0);
	char path[80];
	int fd;

	if (at == UINTPTR_MAX)
		return -1;
	snprintf(path, sizeof(path), "/proc/self/map_files/%" PRIxPTR "-%" PRIxPTR, at,
		 at + (uintptr_t)((size + MEMORY_PAGE - 1) / MEMORY_PAGE * MEMORY_PAGE));
	fd = open(path, O_RDWR | O_CLOEXEC);
	shmdt((void *)at);
	return fd;
}

static int create_sysv(const struct memory_stream_shm_description *s)
{
	int id, fd;

	sysv_shm_exchange_next_id((int)s->inode);
	id = shmget(s->key, s->size, IPC_CREAT | IPC_EXCL | 0600);
	if (id < 0)
		return -1;
	errno = EEXIST;
	fd = (uint64_t)id == s->inode ? open_sysv(id, s->size) : -1;
	if (fd < 0)
		shmctl(id, IPC_RMID, nullptr);
	return fd;
}

static int create_file(const struct memory_stream_shm_description *s, int posix_dir)
{
	const unsigned int huge = s->huge_shift ? MFD_HUGETLB | s->huge_shift << MFD_HUGE_SHIFT : 0;
	_close_ int fd = s->kind == SEGMENT_POSIX
				 ? openat(posix_dir, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600)
				 : memfd_create(s->name, MFD_CLOEXEC | MFD_ALLOW_SEALING | huge);

	return fd < 0 || ftruncate(fd, (off_t)s->size) < 0 ? -1 : take_fd(fd);
}

/* hugetlbfs has no write(). The mapping reserves all pages, so a lack of them is an error and not a signal. */
static int map_huge(struct received_memory_area *area)
{
	void *base = mmap(nullptr, area->segment->size, PROT_READ | PROT_WRITE, MAP_SHARED, area->file, 0);

	if (base == MAP_FAILED)
		return -errno;
	area->base = base;
	return 0;
}

static bool is_valid(const struct memory_stream_shm_description *s)
{
	if (!s->size || s->size > MEMORY_AREA_PAGES * MEMORY_PAGE || !memchr(s->name, 0, sizeof(s->name)))
		return false;
	if (s->kind == SEGMENT_MEMFD)
		return s->huge_shift <= MFD_HUGE_MASK && s->size % (1ULL << s->huge_shift) == 0;
	if (s->kind == SEGMENT_POSIX)
		return !s->huge_shift && !strchr(s->name, '/');
	return s->kind == SEGMENT_SYSV && !s->huge_shift && s->inode <= INT32_MAX;
}

int received_shm_create(struct received_memory_area *area, const struct memory_stream_shm_description *s,
			int posix_dir)
{
	int file;

	if (!is_valid(s))
		return -EPROTO;
	file = s->kind == SEGMENT_SYSV ? create_sysv(s) : create_file(s, posix_dir);
	if (file < 0)
		return -errno;
	*area = (struct received_memory_area){.pages = (uint32_t)((s->size + MEMORY_PAGE - 1) / MEMORY_PAGE),
					      .file = file,
					      .segment = memcpy(must(malloc(sizeof(*s))), s, sizeof(*s))};
	return s->huge_shift ? map_huge(area) : 0;
}

int received_shm_link_into_dev_shm(const struct received_memory_area *area,
				   const struct memory_stream_shm_file_attrs *link, int posix_dir)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {link->mtime_s, link->mtime_ns}};

	if (!area->segment || area->segment->kind != SEGMENT_POSIX)
		return -EPROTO;
	if (fchown(area->file, link->uid, link->gid) < 0 || fchmod(area->file, link->mode) < 0 ||
	    futimens(area->file, times) < 0)
		return -errno;
	return linkat(area->file, "", posix_dir, area->segment->name, AT_EMPTY_PATH) < 0 ? -errno : 0;
}

void received_shm_close(struct received_memory_area *area)
{
	if (area->base)
		munmap(take_ptr(area->base), area->segment->size);
	close_fd(&area->file);
	area->file = -1;
}

void received_shm_remove(struct received_memory_area *area)
{
	received_shm_close(area);
	if (area->segment->kind == SEGMENT_SYSV)
		shmctl((int)area->segment->inode, IPC_RMID, nullptr);
	free(area->segment);
}
