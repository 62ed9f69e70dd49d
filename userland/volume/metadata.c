// SPDX-License-Identifier: GPL-2.0
/* DRBD's metadata in the format v08: a big-endian superblock, the activity log, and a bitmap with one bit for each 4 KiB. */
#include <endian.h>
#include <sys/param.h>

#include "volume.h"

#define MAGIC_CLEAN   0x8374026b
#define MAGIC_UNCLEAN 0x8374026c
#define FLAGS_CURRENT 0x11 /* consistent, and was up to date */
#define SECTOR	      512
#define BITS_PER_PAGE (FS_BLOCK * 8ULL)

struct drbd_superblock {
	uint64_t sectors; /* of the copy, as of the last attach or completed resize; 0 if it is new */
	uint64_t current_uuid, other_uuids[5];
	uint32_t flags, magic;
	uint32_t meta_sectors, log_sector, log_extents, bitmap_sector;
};

static struct drbd_superblock superblock_of(const uint8_t block[FS_BLOCK])
{
	struct drbd_superblock s;

	memcpy(&s, block, sizeof(s));
	return s;
}

uint64_t metadata_bytes(uint64_t bytes)
{
	return roundup(bytes / BITS_PER_PAGE, 1 << 20) + (1 << 20);
}

bool metadata_is_valid(const uint8_t block[FS_BLOCK])
{
	const uint32_t magic = be32toh(superblock_of(block).magic);

	return magic == MAGIC_CLEAN || magic == MAGIC_UNCLEAN;
}

/* An interrupted growth leaves files that are longer than the superblock says, and DRBD believes only the superblock. */
uint64_t metadata_copy_bytes(const uint8_t block[FS_BLOCK], uint64_t wanted)
{
	const struct drbd_superblock s = superblock_of(block);
	const uint64_t bitmap_sectors = be32toh(s.meta_sectors) - be32toh(s.bitmap_sector);

	return be64toh(s.sectors) * SECTOR ?: MIN(wanted, bitmap_sectors * SECTOR * BITS_PER_PAGE);
}

int metadata_grow(const char *device, uint64_t bytes)
{
	_close_ int fd = open(device, O_WRONLY | O_DSYNC | O_CLOEXEC);
	struct drbd_superblock s;
	uint8_t block[FS_BLOCK];

	if (!read_first_block(device, block))
		return fail("cannot read DRBD's metadata: %m");
	s = superblock_of(block);
	s.sectors = htobe64(bytes / SECTOR);
	s.meta_sectors = htobe32((uint32_t)(metadata_bytes(bytes) / SECTOR));
	memcpy(block, &s, sizeof(s));
	return write(fd, block, sizeof(block)) == sizeof(block) ? 0
								: fail("cannot write DRBD's metadata: %m");
}

/* Marks the blocks from `first` to `end - 1`. */
static bool mark_blocks(int meta, off_t bitmap_at, uint64_t first, uint64_t end)
{
	while (first < end) {
		const off_t at = bitmap_at + (off_t)(first / BITS_PER_PAGE * FS_BLOCK);
		uint8_t page[FS_BLOCK];

		if (pread(meta, page, sizeof(page), at) != sizeof(page))
			return false;
		do
			setbit(page, first % BITS_PER_PAGE);
		while (++first < end && first % BITS_PER_PAGE);
		if (pwrite(meta, page, sizeof(page), at) != sizeof(page))
			return false;
	}
	return true;
}

/* Space that is allocated but unwritten counts as a hole. A file system that cannot tell reports data everywhere. */
static bool mark_data(int meta, off_t bitmap_at, int image, uint64_t bytes)
{
	for (off_t at, end = 0; (at = lseek(image, end, SEEK_DATA)) >= 0;) {
		end = lseek(image, at, SEEK_HOLE);
		if (end < 0 || !mark_blocks(meta, bitmap_at, at / FS_BLOCK,
					    howmany(MIN((uint64_t)end, bytes), FS_BLOCK)))
			return false;
	}
	return errno == ENXIO;
}

/*
 * Both copies begin with one data generation, which stands for zeros. The promotion of the owner begins the next one, so the first
 * handshake merges the two bitmaps instead of comparing everything. A forced promotion would skip a generation.
 */
int metadata_seed(const struct volume_order *o, const char *meta)
{
	_close_ int image = open(backing_file(o, "data").path, O_RDONLY | O_CLOEXEC);
	_close_ int fd = open(meta, O_RDWR | O_CLOEXEC);
	struct drbd_superblock s;

	if (image < 0 || pread(fd, &s, sizeof(s), 0) != sizeof(s))
		return fail("cannot read %s: %m", meta);
	s.sectors = htobe64(o->bytes / SECTOR);
	s.current_uuid = htobe64(o->id << 1);
	s.flags = htobe32(o->owner ? FLAGS_CURRENT : 0);
	if (!mark_data(fd, (off_t)be32toh(s.bitmap_sector) * SECTOR, image, o->bytes) ||
	    pwrite(fd, &s, sizeof(s), 0) != sizeof(s))
		return fail("cannot write %s: %m", meta);
	return 0;
}

/* DRBD takes this copy for one that the owner's bitmap refers to, so the handshake merges the two bitmaps. */
int metadata_seed_without_gaps(const struct volume_order *o, const char *meta)
{
	_close_ int fd = open(meta, O_RDWR | O_CLOEXEC);
	struct drbd_superblock s;
	uint64_t first = 0;

	if (pread(fd, &s, sizeof(s), 0) != sizeof(s))
		return fail("cannot read %s: %m", meta);
	for (uint32_t i = 0; i <= o->gaps.count; i++) {
		const struct volume_gap gap = i < o->gaps.count ? o->gaps.at[i]
								: (struct volume_gap){o->bytes / FS_BLOCK};

		if (!mark_blocks(fd, (off_t)be32toh(s.bitmap_sector) * SECTOR, first, gap.first))
			return fail("cannot write %s: %m", meta);
		first = (uint64_t)gap.first + gap.blocks;
	}
	s.sectors = htobe64(o->bytes / SECTOR);
	s.current_uuid = htobe64(o->base);
	s.flags = 0;
	return pwrite(fd, &s, sizeof(s), 0) == sizeof(s) ? 0 : fail("cannot write %s: %m", meta);
}

bool metadata_marks_gaps(const struct volume_order *o)
{
	_close_ int fd = open(volume_run_file(o->number, "meta").path, O_RDONLY | O_DIRECT | O_CLOEXEC);
	alignas(FS_BLOCK) uint8_t page[FS_BLOCK];
	off_t bitmap_at, loaded = 0;

	if (pread(fd, page, sizeof(page), 0) != sizeof(page))
		return true;
	bitmap_at = (off_t)be32toh(superblock_of(page).bitmap_sector) * SECTOR;
	for (const struct volume_gap *gap = o->gaps.at; gap < o->gaps.at + o->gaps.count; gap++) {
		for (uint64_t block = gap->first; block < (uint64_t)gap->first + gap->blocks; block++) {
			const off_t at = bitmap_at + (off_t)(block / BITS_PER_PAGE * FS_BLOCK);

			if ((at != loaded && pread(fd, page, sizeof(page), at) != sizeof(page)) ||
			    isset(page, block % BITS_PER_PAGE))
				return true;
			loaded = at;
		}
	}
	return false;
}

/* The lowest bit of a UUID stands for the role. */
uint64_t metadata_bitmap_base(const uint8_t block[FS_BLOCK])
{
	return be64toh(superblock_of(block).other_uuids[0]) & ~1ULL;
}
