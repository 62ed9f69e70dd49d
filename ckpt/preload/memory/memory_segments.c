// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, to give it the shared segments that the memory stream has filled. A memfd
 * replaces the one that CRIU creates, and shmget() returns the System V segment that already exists. A file in
 * /dev/shm needs nothing, because CRIU expects it to exist.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/syscall.h>

#include "ckpt/memory/target/plan.h"
#include "ckpt/memory/target/receiver.h"
#include "ckpt/preload/memory/memory.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

#define EXPORTED    __attribute__((visibility("default")))
#define SHMEM_IMAGE "pagemap-shmem-%" PRIu64 ".img"

/* The array is shared with CRIU's children. */
static struct kept {
	const struct memory_stream_shm_description *segment;
	char *anchor; /* a mapping through which a memfd is opened */
	bool handed_over;
} *kept;
static size_t n_kept;

static struct {
	int fd;
	unsigned int flags;
} newest_memfd = {.fd = -1};

static size_t anchor_size(const struct memory_stream_shm_description *s)
{
	return s->huge_shift ? 1ULL << s->huge_shift : MEMORY_PAGE;
}

/* CRIU's children close all fds but inherit mappings. A writable mapping would prevent F_SEAL_WRITE. */
static char *anchor(const struct received_memory_area *area)
{
	_close_ int fd = -1;

	fd = open(fd_path(area->file).text, O_RDONLY | O_CLOEXEC);
	return mmap(NULL, anchor_size(area->segment), PROT_NONE, MAP_SHARED | MAP_NORESERVE, fd, 0);
}

void shm_segments_adopt_received(const struct memory_placement_plan *plan, struct received_memory_area *areas)
{
	kept = mmap(NULL, (plan->n + 1) * sizeof(*kept), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
		    -1, 0);
	if (kept == MAP_FAILED)
		abort();
	plan_each(e, plan) {
		const struct received_memory_area *area = e->kind == PLAN_SEGMENT ? &areas[e->area] : NULL;

		if (area && area->segment->kind != SEGMENT_POSIX)
			kept[n_kept++] = (struct kept){
				area->segment, area->segment->kind == SEGMENT_MEMFD ? anchor(area) : NULL};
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
	return NULL;
}

/* ---- memfds ---- */

EXPORTED int memfd_create(const char *name, unsigned int flags)
{
	newest_memfd.flags = flags;
	return newest_memfd.fd = (int)syscall(SYS_memfd_create, name, flags);
}

static bool replace_memfd(const struct kept *k, int created)
{
	const uintptr_t at = (uintptr_t)k->anchor;
	_close_ int fd = -1;
	char path[80];

	if (created < 0 || !(newest_memfd.flags & MFD_HUGETLB) != !k->segment->huge_shift)
		return false;
	snprintf(path, sizeof(path), "/proc/self/map_files/%" PRIxPTR "-%" PRIxPTR, at,
		 at + anchor_size(k->segment));
	fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0 || (!(newest_memfd.flags & MFD_ALLOW_SEALING) && fcntl(fd, F_ADD_SEALS, F_SEAL_SEAL) < 0))
		return false;
	return dup2(fd, created) >= 0;
}

/* CRIU has just created the segment, and now looks for its pages. */
void shm_segments_replace_memfd_on_image_open(const char *path)
{
	uint64_t inode;
	struct kept *k = sscanf(path, SHMEM_IMAGE, &inode) == 1 ? find(SEGMENT_MEMFD, inode) : NULL;

	if (k)
		k->handed_over = replace_memfd(k, take_fd(newest_memfd.fd));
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
	struct kept *k = id < 0 ? NULL : find(SEGMENT_SYSV, (uint64_t)id);

	if (k && k->segment->key == key && k->segment->size == size && set_mode(id, flags)) {
		k->handed_over = true;
		return id;
	}
	if (id >= 0)
		sysv_shm_exchange_next_id(id);
	return (int)syscall(SYS_shmget, key, size, flags);
}

/* A memfd has no image if the application has released it since the last round. */
int shm_segments_verify_restored(int images, char error[CKPT_ERROR_MAX])
{
	for (const struct kept *k = kept; k < kept + n_kept; k++) {
		char image[64];

		snprintf(image, sizeof(image), SHMEM_IMAGE, k->segment->inode);
		if (k->handed_over || faccessat(images, image, F_OK, 0) < 0)
			continue;
		snprintf(error, CKPT_ERROR_MAX, "cannot put a shared memory segment in place");
		return -ENOENT;
	}
	return 0;
}
