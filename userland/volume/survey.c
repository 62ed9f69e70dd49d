// SPDX-License-Identifier: GPL-2.0
/*
 * DRBD detaches a copy at the first unreadable block, even if that copy is the only current one. A survey therefore reads
 * the owner's disk past DRBD before a long resynchronization, which can then omit the unreadable blocks in free space.
 */
#include <signal.h>
#include <sys/param.h>
#include <sys/prctl.h>

#include "scan.h"

/* Returns false if the list is full. */
static bool add_block(struct volume_gaps *gaps, uint64_t block)
{
	struct volume_gap *last = gaps->count ? &gaps->at[gaps->count - 1] : nullptr;

	if (gaps->blocks == VERSIONS_MAX)
		return false;
	if (last && (uint64_t)last->first + last->blocks == block)
		last->blocks++;
	else if (gaps->count < VOLUME_GAPS_MAX)
		gaps->at[gaps->count++] = (struct volume_gap){block, 1};
	else
		return false;
	gaps->blocks++;
	return true;
}

/* Returns false if the disk has more unreadable blocks than can be listed. */
static bool find_gaps(int disk, uint64_t end, struct volume_gaps *gaps)
{
	for (uint64_t first = 0; first < end; first += SCAN_BATCH) {
		const uint64_t count = MIN(end - first, SCAN_BATCH);

		if (scan_read_blocks(disk, scan_buffer, first, count))
			continue;
		for (uint64_t block = first; block < first + count; block++)
			if (!scan_read_blocks(disk, scan_buffer, block, 1) && !add_block(gaps, block))
				return false;
	}
	return true;
}

/* Stores the blocks that the file system uses, or about which debugfs gives no answer. Returns their number. */
static size_t find_used(const struct volume_order *o, const struct volume_gaps *gaps, uint64_t *used)
{
	size_t n = 0;

	for (const struct volume_gap *gap = gaps->at; gap < gaps->at + gaps->count; gap++) {
		char command[64], line[128], expected[64];
		_fclose_ FILE *answers = nullptr;

		snprintf(command, sizeof(command), "testb %llu %u", (unsigned long long)gap->first,
			 (unsigned int)gap->blocks);
		answers = tool_output(
			WORDS("debugfs", "-D", "-n", "-R", command, volume_run_file(o->number, "data").path));
		for (uint64_t block = gap->first; block < (uint64_t)gap->first + gap->blocks; block++) {
			snprintf(expected, sizeof(expected), "Block %llu not in use\n",
				 (unsigned long long)block);
			*line = '\0';
			while (fgets(line, sizeof(line), answers) && strncmp(line, "Block ", 6) != 0)
				;
			if (strcmp(line, expected) != 0 && n < VERSIONS_MAX)
				used[n++] = block;
		}
	}
	return n;
}

int survey_run(const struct volume_order *o)
{
	_close_ int disk = open(volume_run_file(o->number, "data").path, O_RDONLY | O_DIRECT | O_CLOEXEC);
	char files[VOLUME_FILES_SIZE] = "";
	struct volume_gaps gaps = {0};
	uint64_t used[VERSIONS_MAX];
	bool is_complete;
	size_t n;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (disk < 0)
		return fail("cannot open the copy: %m");
	is_complete = find_gaps(disk, o->bytes_before / FS_BLOCK, &gaps);
	if (gaps.count && drbd_is_mounted(o->number) && filesystem_checkpoint(o->number))
		return -1;
	n = find_used(o, &gaps, used);
	if (n)
		block_names(o, used, n, files);
	printf("%zu", is_complete ? n : gaps.blocks);
	for (uint32_t i = 0; i < gaps.count; i++)
		printf(" %llu+%u", (unsigned long long)gaps.at[i].first, (unsigned int)gaps.at[i].blocks);
	printf(":%s\n", n ? files : is_complete ? "free space" : "too many blocks to examine");
	return 0;
}

/* DRBD records every write from the new generation on, so a block that is free afterwards has nothing else to copy. */
int survey_omit_gaps(const struct volume_order *o)
{
	uint64_t used[VERSIONS_MAX];
	uint8_t block[FS_BLOCK];

	if (drbd_forget_mirror(o->number) || filesystem_checkpoint(o->number))
		return -1;
	if (find_used(o, &o->gaps, used))
		return fail("the file system has begun to use an unreadable block");
	if (!read_first_block(volume_run_file(o->number, "meta").path, block))
		return fail("cannot read DRBD's metadata: %m");
	return printf("%llu\n", (unsigned long long)metadata_bitmap_base(block)) < 0 ? -1 : 0;
}
