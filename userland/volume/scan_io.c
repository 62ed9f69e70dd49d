// SPDX-License-Identifier: GPL-2.0
/* The access to the disk and to the stream, which both sides of a scan need. */
#include <linux/ioprio.h>
#include <openssl/evp.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>

#include "scan.h"
#include "userland/lib/util/system/write_all.h"

#define NICENESS     10
#define DIGEST_ZEROS 2 /* the digests of all other contents are odd */

alignas(FS_BLOCK) uint8_t scan_buffer[SCAN_BATCH][FS_BLOCK];
static int disk;
static EVP_MD *sha256;

/* The lock lasts until the exit. A scan that netd has terminated may still be waiting for the disk. */
void scan_begin(const struct volume_order *o)
{
	const int dir = open(backing_file(o, "").path, O_RDONLY | O_CLOEXEC);

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	setpriority(PRIO_PROCESS, 0, NICENESS);
	syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, IOPRIO_BE_NR - 1));
	fcntl(SCAN_STREAM, F_SETFL, 0);
	fcntl(SCAN_STREAM, F_SETFD, FD_CLOEXEC);
	sha256 = must(EVP_MD_fetch(nullptr, "SHA256", nullptr));
	disk = open(volume_run_file(o->number, "data").path, O_RDONLY | O_DIRECT | O_CLOEXEC);
	if (disk < 0 || flock(dir, LOCK_EX) < 0)
		exit(-fail("cannot open the copy: %m"));
	versions_remove(o, o->epoch);
}

static uint64_t digest_of(const uint8_t block[FS_BLOCK])
{
	uint64_t digest[EVP_MAX_MD_SIZE / sizeof(uint64_t)];

	if (!*block && !memcmp(block, block + 1, FS_BLOCK - 1))
		return DIGEST_ZEROS;
	if (!EVP_Digest(block, FS_BLOCK, (uint8_t *)digest, nullptr, sha256, nullptr))
		exit(-fail("OpenSSL cannot compute a digest"));
	return *digest | 1;
}

/* Only an error of the medium makes a block unreadable, because such a block may be overwritten. */
bool scan_read_blocks(int fd, void *to, uint64_t first, size_t count)
{
	const ssize_t n = pread(fd, to, count * FS_BLOCK, (off_t)(first * FS_BLOCK));

	if (n < 0 && errno != EIO && errno != ENODATA && errno != EILSEQ)
		exit(-fail("cannot read the copy: %m"));
	return n == (ssize_t)(count * FS_BLOCK);
}

void scan_read(uint64_t first, uint32_t count, uint64_t *digests)
{
	const bool has_all = count > 1 && scan_read_blocks(disk, scan_buffer, first, count);

	for (uint32_t i = 0; i < count; i++)
		digests[i] = has_all || scan_read_blocks(disk, scan_buffer[i], first + i, 1)
				     ? digest_of(scan_buffer[i])
				     : UNREADABLE;
}

static void check_stream(int err)
{
	if (err)
		exit(-fail("the other node has ended the comparison; see its log"));
}

void scan_send(const void *data, size_t size)
{
	check_stream(send_all(SCAN_STREAM, data, size, 0));
}

void scan_receive(void *data, size_t size)
{
	check_stream(read_exactly(SCAN_STREAM, data, size));
}

struct drbd_state scan_require_link(const struct volume_order *o)
{
	struct drbd_state s;

	if (drbd_state_read(o->number, 1, &s) || s.link != DRBD_CONNECTED || s.held ||
	    s.primary != o->owner || s.disk != DRBD_UP_TO_DATE || s.peer_disk != DRBD_UP_TO_DATE)
		exit(-fail("the copies were disconnected during the comparison"));
	return s;
}
