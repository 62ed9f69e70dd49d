// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, to give it the shared segments that the memory stream has filled. A memfd
 * replaces the one that CRIU creates, and shmget() returns the System V segment that already exists. A file in
 * /dev/shm needs nothing, because CRIU expects it to exist.
 *
 * CRIU reveals which segment a new memfd is for only when it fills the memfd. Up to 4.2, the creating process opens the
 * image of the pages. From 4.3 on, it sends the memfd to a daemon, whose threads open the image.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "ckpt/memory/target/plan.h"
#include "ckpt/memory/target/receiver.h"
#include "ckpt/preload/memory/memory.h"
#include "ckpt/preload/record.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

#define SHMEM_IMAGE "pagemap-shmem-%" PRIu64 ".img"

/* The array is shared with CRIU's children. */
static struct kept {
	const struct memory_stream_shm_description *segment;
	char *anchor; /* a mapping through which a memfd is opened */
	bool handed_over, is_mapped;
	uint64_t device, inode,
		discarded_inode; /* of the filled memfd, and of the one that CRIU has created */
} *kept;
static size_t n_kept;

/* A child inherits this record, but its fd numbers may have other files. */
static struct {
	pid_t creator; /* the thread, or 0 */
	int fd;
	unsigned int flags;
} newest_memfd;

/* The daemon of CRIU 4.3 runs this function. */
int async_restore_shmem_content(void *arguments, int fd, pid_t pid) __attribute__((weak));

static size_t anchor_size(const struct memory_stream_shm_description *s)
{
	return s->huge_shift ? 1ULL << s->huge_shift : MEMORY_PAGE;
}

/* CRIU's children close all fds but inherit mappings. A writable mapping would prevent F_SEAL_WRITE. */
static char *anchor(const struct received_memory_area *area)
{
	_close_ int fd = -1;

	fd = open(fd_path(area->file).text, O_RDONLY | O_CLOEXEC);
	return mmap(nullptr, anchor_size(area->segment), PROT_NONE, MAP_SHARED | MAP_NORESERVE, fd, 0);
}

void shm_segments_adopt_received(const struct memory_placement_plan *plan, struct received_memory_area *areas)
{
	kept = mmap(nullptr, (plan->n + 1) * sizeof(*kept), PROT_READ | PROT_WRITE,
		    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (kept == MAP_FAILED)
		abort();
	plan_each(e, plan) {
		const struct received_memory_area *area = e->kind == PLAN_SEGMENT ? &areas[e->area] : nullptr;

		if (area && area->segment->kind != SEGMENT_POSIX)
			kept[n_kept++] = (struct kept){
				area->segment, area->segment->kind == SEGMENT_MEMFD ? anchor(area) : nullptr};
	}
	for (size_t i = 0; i < MEMORY_AREAS; i++)
		if (areas[i].segment)
			received_shm_close(&areas[i]);
}

static struct kept *find(enum segment_kind kind, uint64_t inode)
{
	for (struct kept *k = kept; k < kept + n_kept; k++)
		if (k->segment->kind == kind && k->segment->inode == inode)
			return k;
	return nullptr;
}

/* ---- memfds ---- */

EXPORTED int memfd_create(const char *name, unsigned int flags)
{
	const int fd = (int)syscall(SYS_memfd_create, name, flags);

	if (n_kept)
		newest_memfd = (typeof(newest_memfd)){gettid(), fd, flags};
	return fd;
}

static bool replace_memfd(struct kept *k)
{
	const uintptr_t at = (uintptr_t)k->anchor;
	struct stat filled, created;
	_close_ int fd = -1;
	char path[80];

	if (!(newest_memfd.flags & MFD_HUGETLB) != !k->segment->huge_shift)
		return false;
	snprintf(path, sizeof(path), "/proc/self/map_files/%" PRIxPTR "-%" PRIxPTR, at,
		 at + anchor_size(k->segment));
	fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &filled) < 0 || fstat(newest_memfd.fd, &created) < 0 ||
	    created.st_dev != filled.st_dev ||
	    (!(newest_memfd.flags & MFD_ALLOW_SEALING) && fcntl(fd, F_ADD_SEALS, F_SEAL_SEAL) < 0))
		return false;
	k->device = filled.st_dev;
	k->inode = filled.st_ino;
	k->discarded_inode = created.st_ino;
	return dup2(fd, newest_memfd.fd) >= 0;
}

static void hand_over_memfd(uint64_t inode)
{
	struct kept *k = find(SEGMENT_MEMFD, inode);

	if (newest_memfd.creator != gettid())
		return;
	newest_memfd.creator = 0;
	if (k && !k->handed_over)
		k->handed_over = replace_memfd(k);
}

void shm_segments_replace_memfd_on_image_open(const char *path)
{
	uint64_t inode;

	if (sscanf(path, SHMEM_IMAGE, &inode) == 1)
		hand_over_memfd(inode);
}

/* The parts of a request to the daemon are a function, flags and the arguments, which begin with the inode. */
void shm_segments_replace_memfd_on_fill_request(const struct msghdr *m)
{
	const typeof(&async_restore_shmem_content) fill = async_restore_shmem_content;
	const struct iovec *part = m->msg_iov;

	if (n_kept && fill && m->msg_iovlen == 3 && part[0].iov_len == sizeof(fill) &&
	    memcmp(part[0].iov_base, &fill, sizeof(fill)) == 0 && part[2].iov_len >= sizeof(uint64_t))
		hand_over_memfd(*(const uint64_t *)part[2].iov_base);
}

/* ---- System V ---- */

bool shm_segments_need_criu_ipc_ns(void)
{
	for (const struct kept *k = kept; k < kept + n_kept; k++)
		if (k->segment->kind == SEGMENT_SYSV)
			return true;
	return false;
}

static bool set_mode(int id, int mode)
{
	struct shmid_ds status;

	if (shmctl(id, IPC_STAT, &status) < 0)
		return false;
	status.shm_perm.mode = mode & 0777;
	return shmctl(id, IPC_SET, &status) == 0;
}

/* CRIU has just told the kernel which ID it wants. */
EXPORTED int shmget(key_t key, size_t size, int flags)
{
	const int id = shm_segments_need_criu_ipc_ns() ? sysv_shm_exchange_next_id(-1) : -1;
	struct kept *k = id < 0 ? nullptr : find(SEGMENT_SYSV, (uint64_t)id);

	if (k && k->segment->key == key && k->segment->size == size && set_mode(id, flags)) {
		k->handed_over = true;
		return id;
	}
	if (id >= 0)
		sysv_shm_exchange_next_id(id);
	return (int)syscall(SYS_shmget, key, size, flags);
}

/* ---- verification ---- */

static bool has_unmapped_memfd(void)
{
	for (const struct kept *k = kept; k < kept + n_kept; k++)
		if (k->anchor && k->handed_over && !k->is_mapped)
			return true;
	return false;
}

/* A process maps a discarded memfd if CRIU had used that memfd before it was replaced. */
static void examine_mappings(pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		for (struct kept *k = kept; map.perms[3] == 's' && k < kept + n_kept; k++) {
			if (k->device != makedev(map.device >> 20, map.device & 0xfffff))
				continue;
			k->is_mapped |= map.inode == k->inode;
			k->handed_over &= map.inode != k->discarded_inode;
		}
}

/* A memfd has no image if the application has released it since the last round. */
int shm_segments_verify_restored(const struct memory_placement_plan *plan, int images,
				 char error[CKPT_ERROR_MAX])
{
	plan_each(e, plan)
		if (e->kind == PLAN_PROCESS && has_unmapped_memfd())
			examine_mappings(nested_pid_outer(e->pid));
	for (const struct kept *k = kept; k < kept + n_kept; k++) {
		char image[64];

		snprintf(image, sizeof(image), SHMEM_IMAGE, k->segment->inode);
		if (k->handed_over || faccessat(images, image, F_OK, 0) < 0)
			continue;
		snprintf(error, CKPT_ERROR_MAX,
			 "CRIU has not taken a shared memory segment from netssi's hooks; use a tested CRIU, "
			 "or "
			 "run `netctl set memory criu`");
		return -ENOENT;
	}
	return 0;
}
