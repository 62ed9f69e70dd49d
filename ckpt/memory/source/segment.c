// SPDX-License-Identifier: GPL-2.0
/* Recognises and describes shared memory segments. See segment.h. */
#include "ckpt/memory/source/segment.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <sched.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <time.h>

#include "userland/lib/util/cleanup.h"

#define MIN_BYTES (2ULL << 20)
#define DELETED	  " (deleted)"
#define MEMFD	  "/memfd:"
#define SYSV	  "/SYSV"
/* CRIU restores anonymous memory as a memfd with one of these names. */
#define ANONYMOUS      "/dev/zero"
#define ANONYMOUS_HUGE "/anon_hugepage"

static int posix_dir = -1;
static dev_t posix_device, memfd_device;

static dev_t device_of(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? st.st_dev : 0;
}

void shm_segment_init_dev_shm_and_device_ids(pid_t init)
{
	_close_ int memfd = memfd_create("", MFD_CLOEXEC);
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/root/dev/shm", init);
	close_fd(&posix_dir);
	posix_dir = init ? open(path, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
	posix_device = device_of(posix_dir);
	memfd_device = device_of(memfd);
}

/* ---- mappings ---- */

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

dev_t shm_segment_device_of_mapping(const struct procfs_map *map)
{
	return makedev(map->device >> 20, map->device & 0xfffff);
}

enum segment_kind shm_segment_kind_of_mapping(const struct procfs_map *map)
{
	if (map->perms[3] != 's')
		return 0;
	if (shm_segment_device_of_mapping(map) == posix_device)
		return SEGMENT_POSIX;
	if (starts_with(map->path, SYSV))
		return posix_dir >= 0 && shm_segment_device_of_mapping(map) == memfd_device ? SEGMENT_SYSV
											    : 0;
	if (starts_with(map->path, MEMFD) || strcmp(map->path, ANONYMOUS DELETED) == 0 ||
	    strcmp(map->path, ANONYMOUS_HUGE DELETED) == 0)
		return SEGMENT_MEMFD;
	return 0;
}

/* The inode of a System V segment is its ID, which a memfd on the same device may have too. */
bool shm_segment_backs_mapping(const struct shared_memory_segment *s, const struct procfs_map *map)
{
	return s->st.st_ino == map->inode && s->st.st_dev == shm_segment_device_of_mapping(map) &&
	       s->description.kind == shm_segment_kind_of_mapping(map);
}

/* ---- the kinds ---- */

static bool describe_memfd(struct shared_memory_segment *s, const char *path)
{
	const char *name = starts_with(path, MEMFD) ? path + strlen(MEMFD) : path;
	struct statfs fs;

	if (strlen(name) < strlen(DELETED) || fstatfs(s->fd, &fs) < 0)
		return false;
	snprintf(s->description.name, sizeof(s->description.name), "%.*s",
		 (int)(strlen(name) - strlen(DELETED)), name);
	s->description.huge_shift =
		fs.f_type == HUGETLBFS_MAGIC ? (uint32_t)__builtin_ctzl((unsigned long)fs.f_bsize) : 0;
	/* A file in a mounted hugetlbfs has a link. */
	return s->st.st_dev == memfd_device || (s->description.huge_shift && !s->st.st_nlink);
}

/* Other files stay in the archive of /dev/shm, which also preserves hard links and attributes. */
static bool is_plain_file(const struct shared_memory_segment *s)
{
	struct stat st;

	return fstatat(posix_dir, s->description.name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	       st.st_dev == s->st.st_dev && st.st_ino == s->st.st_ino && st.st_nlink == 1 &&
	       flistxattr(s->fd, nullptr, 0) <= 0;
}

static bool describe_posix(struct shared_memory_segment *s, const char *path)
{
	snprintf(s->description.name, sizeof(s->description.name), "%s", basename(path));
	/* The list of the omitted files has a name on each line, of which tar removes trailing spaces. */
	return !strpbrk(s->description.name, "\n\r\t\v\f \\") && is_plain_file(s);
}

static int open_ipc(pid_t pid)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/ns/ipc", pid);
	return open(path, O_RDONLY | O_CLOEXEC);
}

static bool shmctl_in(int ipc, int id, int command, void *result)
{
	_close_ int own = open("/proc/thread-self/ns/ipc", O_RDONLY | O_CLOEXEC);
	bool found;

	if (own < 0 || setns(ipc, CLONE_NEWIPC) < 0)
		return false;
	found = shmctl(id, command, result) >= 0;
	setns(own, CLONE_NEWIPC);
	return found;
}

/* IPC_RMID changes the key. */
static bool read_key(const struct shared_memory_segment *s, int32_t *key)
{
	struct shmid_ds status;
	const bool found = shmctl_in(s->ipc, (int)s->st.st_ino, IPC_STAT, &status) &&
			   status.shm_segsz == (size_t)s->st.st_size;

	*key = found ? status.shm_perm.__key : 0;
	return found;
}

static bool describe_sysv(struct shared_memory_segment *s, pid_t pid)
{
	s->ipc = open_ipc(pid);
	return read_key(s, &s->description.key);
}

static bool describe(struct shared_memory_segment *s, pid_t pid, const struct procfs_map *map,
		     bool takes_small_files)
{
	s->description = (struct memory_stream_shm_description){.size = (uint64_t)s->st.st_size,
								.inode = s->st.st_ino,
								.kind = shm_segment_kind_of_mapping(map)};
	if (!shm_segment_backs_mapping(s, map) || !S_ISREG(s->st.st_mode) || !s->st.st_size ||
	    ((uint64_t)s->st.st_blocks * S_BLKSIZE < MIN_BYTES &&
	     !(takes_small_files && s->description.kind == SEGMENT_POSIX)))
		return false;
	if (s->description.kind == SEGMENT_SYSV)
		return describe_sysv(s, pid);
	return s->description.kind == SEGMENT_POSIX ? describe_posix(s, map->path)
						    : describe_memfd(s, map->path);
}

bool shm_segment_open_from_mapping(struct shared_memory_segment *s, pid_t pid, const struct procfs_map *map,
				   bool takes_small_files)
{
	char path[96];

	if (!shm_segment_kind_of_mapping(map))
		return false;
	snprintf(path, sizeof(path), "/proc/%d/map_files/%" PRIx64 "-%" PRIx64, pid, map->start, map->end);
	*s = (struct shared_memory_segment){
		.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | O_NOATIME), .ipc = -1};
	if (fstat(s->fd, &s->st) == 0 && describe(s, pid, map, takes_small_files))
		return true;
	shm_segment_close(s);
	return false;
}

void shm_segment_close(struct shared_memory_segment *s)
{
	close_fd(&s->fd);
	close_fd(&s->ipc);
}

uint64_t shm_total_posix_and_sysv_bytes(pid_t pid)
{
	_close_ int ipc = posix_dir < 0 ? -1 : open_ipc(pid);
	struct shm_info sysv = {0};
	struct statfs fs;

	if (ipc < 0 || fstatfs(posix_dir, &fs) < 0)
		return 0;
	shmctl_in(ipc, 0, SHM_INFO, &sysv);
	return (fs.f_blocks - fs.f_bfree) * (uint64_t)fs.f_bsize +
	       (sysv.shm_rss + sysv.shm_swp) * (uint64_t)getpagesize();
}

bool shm_segment_is_writable_via_fd(const struct shared_memory_segment *s)
{
	if (s->description.kind != SEGMENT_MEMFD)
		return s->description.kind == SEGMENT_POSIX;
	return strcmp(s->description.name, ANONYMOUS) != 0 &&
	       strcmp(s->description.name, ANONYMOUS_HUGE) != 0;
}

/*
 * The kernel notes the second in which it has last added and removed a mapping. A change is certain to show only if
 * that second had passed at the previous look.
 */
bool shm_segment_may_have_other_mappings(struct shared_memory_segment *s, unsigned int views)
{
	const time_t now = time(nullptr);
	struct shmid_ds status;
	bool is_quiet;

	if (s->description.kind != SEGMENT_SYSV)
		return false;
	if (!shmctl_in(s->ipc, (int)s->st.st_ino, IPC_STAT, &status))
		return true;
	is_quiet = status.shm_nattch == views && status.shm_atime == s->attached_s &&
		   status.shm_dtime == s->detached_s && s->attached_s < s->checked_s &&
		   s->detached_s < s->checked_s;
	s->attached_s = status.shm_atime;
	s->detached_s = status.shm_dtime;
	s->checked_s = now;
	return !is_quiet;
}

bool shm_segment_has_stale_metadata(const struct shared_memory_segment *s)
{
	struct stat st;
	int32_t key;

	if (fstat(s->fd, &st) < 0 || st.st_size != s->st.st_size)
		return true;
	if (s->description.kind == SEGMENT_SYSV)
		return !read_key(s, &key) || key != s->description.key;
	return s->description.kind == SEGMENT_POSIX && !is_plain_file(s);
}

struct memory_stream_shm_file_attrs shm_segment_get_file_attrs(const struct shared_memory_segment *s)
{
	struct stat st = s->st;

	fstat(s->fd, &st);
	return (struct memory_stream_shm_file_attrs){st.st_mtim.tv_sec, (uint32_t)st.st_mtim.tv_nsec,
						     st.st_uid, st.st_gid, st.st_mode & ALLPERMS};
}
