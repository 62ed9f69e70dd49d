// SPDX-License-Identifier: GPL-2.0
/* Keeps both versions of the blocks that have differed. Each copy has the same file, to which entries are only appended. */
#include <dirent.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "scan.h"

#define FILE_FORMAT "differences.%u"
#define ENTRY_BYTES ((off_t)sizeof(struct versions))

static int open_file(const struct volume_order *o, int flags)
{
	char name[32];

	snprintf(name, sizeof(name), FILE_FORMAT, o->epoch);
	return open(backing_file(o, name).path, flags | O_CLOEXEC, 0600);
}

uint32_t versions_count(const struct volume_order *o)
{
	_close_ int fd = open_file(o, O_RDONLY);
	struct stat st = {0};

	if (fd < 0 ? errno != ENOENT : fstat(fd, &st) < 0)
		exit(-fail("cannot read the saved versions: %m"));
	return (uint32_t)MIN(st.st_size / ENTRY_BYTES, VERSIONS_MAX);
}

bool versions_read(const struct volume_order *o, uint32_t index, struct versions *out)
{
	_close_ int fd = open_file(o, O_RDONLY);

	return index < VERSIONS_MAX && pread(fd, out, ENTRY_BYTES, index * ENTRY_BYTES) == ENTRY_BYTES;
}

bool versions_append(const struct volume_order *o, const struct versions *entry)
{
	_close_ int fd = open_file(o, O_WRONLY | O_CREAT | O_DSYNC);
	const uint32_t index = versions_count(o);

	return index < VERSIONS_MAX && pwrite(fd, entry, ENTRY_BYTES, index * ENTRY_BYTES) == ENTRY_BYTES;
}

static uint32_t swap_number(uint32_t number)
{
	scan_send(&number, sizeof(number));
	scan_receive(&number, sizeof(number));
	return number;
}

bool versions_exchange(const struct volume_order *o)
{
	_close_ int dir = open(backing_file(o, "").path, O_RDONLY | O_CLOEXEC);
	const uint32_t own = versions_count(o), other = swap_number(own);
	struct versions entry;
	bool is_stored = true;

	for (uint32_t i = other; i < own; i++) {
		if (!versions_read(o, i, &entry))
			exit(-fail("cannot read the saved versions: %m"));
		scan_send(&entry, sizeof(entry));
	}
	for (uint32_t i = own; i < other; i++) {
		scan_receive(&entry, sizeof(entry));
		is_stored = is_stored && versions_append(o, &entry);
	}
	is_stored = is_stored && fsync(dir) == 0;
	return swap_number(is_stored) && is_stored;
}

void versions_remove(const struct volume_order *o, uint32_t before_epoch)
{
	DIR *dir = opendir(backing_file(o, "").path);
	unsigned int epoch;

	if (!dir)
		return;
	for (struct dirent *e; (e = readdir(dir));)
		if (sscanf(e->d_name, FILE_FORMAT, &epoch) == 1 && epoch < before_epoch)
			unlinkat(dirfd(dir), e->d_name, 0);
	closedir(dir);
}

/* ---- the operator's choice ---- */

struct choice {
	int reader, writer; /* the DRBD device */
	unsigned int matching, restored, changed;
};

/* A block that has neither version was written later, and stays. O_EXCL excludes a mount. */
static int choose_version(const struct volume_order *o, const struct versions *entry, struct choice *c)
{
	const int side = entry->node[SIDE_MIRROR] == o->chosen ? SIDE_MIRROR : SIDE_OWNER;
	const off_t at = (off_t)(entry->block * FS_BLOCK);

	if (entry->node[side] != o->chosen)
		return 0;
	c->matching++;
	if (pread(c->reader, scan_buffer, FS_BLOCK, at) != FS_BLOCK)
		return fail("cannot read the volume: %m");
	if (memcmp(scan_buffer, entry->content[!side], FS_BLOCK) != 0) {
		c->changed += memcmp(scan_buffer, entry->content[side], FS_BLOCK) != 0;
		return 0;
	}
	if (c->writer < 0)
		c->writer = open(drbd_device(o->number).path, O_WRONLY | O_EXCL | O_DIRECT | O_CLOEXEC);
	if (c->writer < 0 && errno == EBUSY)
		return -VOLUME_EXIT_MOUNTED;
	memcpy(scan_buffer, entry->content[side], FS_BLOCK);
	if (c->writer < 0 || pwrite(c->writer, scan_buffer, FS_BLOCK, at) != FS_BLOCK)
		return fail("cannot write to the volume: %m");
	c->restored++;
	return 0;
}

int versions_choose(const struct volume_order *o)
{
	struct choice c = {open(drbd_device(o->number).path, O_RDONLY | O_DIRECT | O_CLOEXEC), -1};
	struct versions entry;
	const uint32_t end = MIN(versions_count(o), o->saved);
	int err = c.reader < 0 ? fail("cannot open the volume: %m") : 0;

	if (end < o->saved && o->chosen != o->nodes[SIDE_OWNER])
		return fail("the owner lacks the saved versions until the next `netctl volume verify`");
	for (uint32_t i = o->settled; !err && i < end; i++)
		err = versions_read(o, i, &entry) ? choose_version(o, &entry, &c)
						  : fail("cannot read the saved versions: %m");
	if (!err && !c.matching && o->chosen != o->nodes[SIDE_OWNER])
		return fail("no saved version comes from that node");
	if (!err && c.restored && o->barriers && fsync(c.writer) < 0)
		return fail("cannot flush the volume: %m");
	if (!err)
		printf("%u %u\n", c.restored, c.changed);
	return err;
}
