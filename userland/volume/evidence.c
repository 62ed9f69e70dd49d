// SPDX-License-Identifier: GPL-2.0
/*
 * Examines an attached copy, because DRBD notices neither a truncated or deleted image nor a restored snapshot.
 *
 * The watcher raises the number in the copy's file `generation` while the copy is written, and netd then records that
 * number in the cluster. A snapshot has a lower number. The file also describes the copy's other two files, in case they
 * are restored without it.
 */
#include <linux/fs.h>
#include <linux/loop.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "userland/lib/kernel/storage/disk_progress.h"
#include "volume.h"

#define INTERVAL_S 1

enum { DATA, META, GENERATION };
static const char *const files[] = {"data", "meta", "generation"};

struct stamp {
	uint64_t generation;
	uint64_t written_kib; /* ext4's count */
	uint64_t inodes[3];   /* of the files */
};

struct finding {
	struct volume_evidence evidence;
	struct stamp stamp; /* as it should be now */
	uint64_t allocated_bytes;
};

/* ---- the files ---- */

static bool is_attached_file(const struct volume_order *o, int file, const struct stat *st)
{
	_close_ int fd = open(volume_run_file(o->number, files[file]).path, O_RDONLY | O_CLOEXEC);
	struct loop_info64 loop;

	return ioctl(fd, LOOP_GET_STATUS64, &loop) < 0 || loop.lo_inode == st->st_ino;
}

static const char *examine_file(const struct volume_order *o, int file, struct finding *f)
{
	const uint64_t bytes = file == DATA ? o->bytes_before : metadata_bytes(o->bytes_before);
	struct stat st;

	if (stat(volume_run_file(o->number, files[file]).path, &st) == 0)
		f->evidence.devices[file] = st.st_rdev;
	if (lstat(backing_file(o, files[file]).path, &st) < 0) {
		f->evidence.unlinked |= errno == ENOENT;
		return nullptr;
	}
	f->stamp.inodes[file] = st.st_ino;
	if (!S_ISREG(st.st_mode))
		return nullptr;
	if (!is_attached_file(o, file, &st)) {
		f->evidence.unlinked = true;
		return nullptr;
	}
	if (file == DATA)
		f->allocated_bytes = (uint64_t)st.st_blocks * S_BLKSIZE;
	return (uint64_t)st.st_size < bytes ? "a file of the copy was truncated" : nullptr;
}

/* A read error is left to DRBD, which detaches the copy when it meets one. */
static const char *examine_content(const struct volume_order *o, struct finding *f)
{
	struct superblock fs;
	uint8_t block[FS_BLOCK];

	f->evidence.mounted = drbd_is_mounted(o->number);
	if (read_first_block(volume_run_file(o->number, "meta").path, block) && !metadata_is_valid(block))
		return "the copy's metadata was overwritten";
	if (!filesystem_read(volume_run_file(o->number, "data").path, &fs))
		return nullptr;
	f->stamp.written_kib = fs.written_kib;
	f->evidence.has_errors = fs.has_errors;
	return fs.id == o->id ? nullptr : "the copy no longer contains this volume";
}

/* Returns the damage, or NULL. */
static const char *examine_copy(const struct volume_order *o, struct finding *f)
{
	return examine_file(o, DATA, f) ?: examine_file(o, META, f) ?: examine_content(o, f);
}

/* ---- the generation ---- */

/*
 * A directory that was copied as a whole has new inodes for all files. A resynchronization can lower ext4's count, so
 * that count proves something only before the first connection.
 */
static const char *check_generation(const struct volume_order *o, struct finding *f, bool is_new_attach)
{
	_close_ int fd = open(backing_file(o, files[GENERATION]).path, O_RDONLY | O_CLOEXEC);
	const struct stamp *now = &f->stamp;
	struct stamp stored = {0};
	struct stat st = {0};

	if (f->evidence.unlinked ||
	    (fd < 0 ? errno != ENOENT : fstat(fd, &st) || read(fd, &stored, sizeof(stored)) < 0)) {
		f->evidence.generation = o->generation;
		return nullptr;
	}
	f->evidence.generation = (uint32_t)stored.generation;
	if (!o->generation)
		return nullptr;
	if (stored.generation < o->generation ||
	    (is_new_attach && now->written_kib && now->written_kib < stored.written_kib))
		return "the copy is older than the cluster has recorded, probably because a snapshot was "
		       "restored";
	if (stored.inodes[GENERATION] == st.st_ino &&
	    (stored.inodes[DATA] != now->inodes[DATA] || stored.inodes[META] != now->inodes[META]))
		return "a file of the copy was replaced";
	return nullptr;
}

/* The data is flushed first, so that a copy is never older than its generation. */
static bool raise_generation(const struct volume_order *o, struct finding *f)
{
	_close_ int fd =
		open(backing_file(o, files[GENERATION]).path, O_WRONLY | O_CREAT | O_SYNC | O_CLOEXEC, 0600);
	struct stat st;

	f->evidence.flush_failed |= !f->evidence.synchronous && backing_flush(o->number);
	if (f->evidence.flush_failed || fstat(fd, &st) < 0)
		return false;
	f->stamp.generation = f->evidence.generation + 1;
	f->stamp.inodes[GENERATION] = st.st_ino;
	if (write(fd, &f->stamp, sizeof(f->stamp)) != sizeof(f->stamp))
		return false;
	f->evidence.generation++;
	return true;
}

int evidence_check(const struct volume_order *o)
{
	struct finding f = {0};
	const char *damage = examine_copy(o, &f) ?: check_generation(o, &f, o->step == VOLUME_ATTACH);

	return damage && fail("%s", damage) ? -VOLUME_EXIT_DAMAGED : 0;
}

/* ---- the watcher ---- */

/* O_DSYNC has no effect through a loop device, but the inode's flag has. Returns true if writes are now synchronous. */
static bool make_synchronous(const struct volume_order *o)
{
	_close_ int fd = open(backing_file(o, files[DATA]).path, O_RDONLY | O_CLOEXEC);
	struct stat st;
	int flags = 0;

	if (fstat(fd, &st) == 0 && S_ISBLK(st.st_mode))
		return disk_is_write_through(st.st_rdev);
	if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_SYNC_FL))
		ioctl(fd, FS_IOC_SETFLAGS, &(int){flags | FS_SYNC_FL});
	return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && flags & FS_SYNC_FL && fsync(fd) == 0;
}

/* The ESP policy would drop the replies to an unrelated connection that got the volume's port as its ephemeral port. */
static void reserve_port(unsigned int number)
{
	const int fd6 = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
	const int fd = fd6 < 0 ? socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0) : fd6;
	const union volume_address any = {.in6 = {fd6 < 0 ? AF_INET : AF_INET6, htons((uint16_t)number)}};

	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	if (bind(fd, &any.sa, sizeof(any)) < 0)
		close(fd);
}

static bool publish_evidence(unsigned int number, const struct volume_evidence *evidence)
{
	const struct volume_path fresh = volume_run_file(number, "evidence.new");
	_close_ int fd = open(fresh.path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	return write(fd, evidence, sizeof(*evidence)) == sizeof(*evidence) &&
	       rename(fresh.path, volume_run_file(number, "evidence").path) == 0;
}

/* A watcher survives if netd executes itself again, and the new netd does not know that process. */
int evidence_displace_watcher(unsigned int number)
{
	const int fd = open(volume_run_file(number, "watch").path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	struct flock holder = {.l_type = F_WRLCK};

	if (fcntl(fd, F_GETLK, &holder) == 0 && holder.l_type != F_UNLCK && holder.l_pid > 0)
		kill(holder.l_pid, SIGKILL);
	fcntl(fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK});
	return fd;
}

/* The reads also show whether an idle disk hangs, because netd watches the progress of the devices. */
int evidence_watch(const struct volume_order *o)
{
	struct volume_evidence published = {.devices = {UINT64_MAX}};
	uint64_t stamped_sectors = UINT64_MAX, allocated_bytes = o->bytes_before;
	struct finding f = {0};
	const char *damage;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	evidence_displace_watcher(o->number);
	reserve_port(o->number);
	f.evidence.synchronous = make_synchronous(o);
	damage = examine_copy(o, &f) ?: check_generation(o, &f, false);
	for (; getppid() == (pid_t)o->parent; sleep(INTERVAL_S)) {
		struct disk_progress disk = {0};
		bool is_sound;

		disk_progress_read(f.evidence.devices[DATA], &disk);
		damage = damage ?: examine_copy(o, &f);
		f.evidence.marks_gaps = o->gaps.count && metadata_marks_gaps(o);
		is_sound = !damage && !f.evidence.unlinked;
		snprintf(f.evidence.damage, sizeof(f.evidence.damage), "%s", damage ?: "");
		if (is_sound && disk.written_sectors != stamped_sectors && raise_generation(o, &f))
			stamped_sectors = disk.written_sectors;
		if (memcmp(&published, &f.evidence, sizeof(published)) &&
		    publish_evidence(o->number, &f.evidence))
			published = f.evidence;
		if (is_sound && f.allocated_bytes < allocated_bytes)
			backing_allocate(o);
		allocated_bytes = f.allocated_bytes;
	}
	return 0;
}
