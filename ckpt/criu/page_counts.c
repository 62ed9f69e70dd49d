// SPDX-License-Identifier: GPL-2.0
/*
 * Lets CRIU 4.1 restore the images of CRIU 4.2. The newer version stores the length of each range of pages in a new
 * field and leaves the old field at 0, so the older version would find no memory. Both accept an entry with both fields.
 */
#include <errno.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/fixups.h"
#include "ckpt/images/images.h"
#include "userland/lib/util/system/dirs.h"

enum pagemap_field { PAGES_OLD = 2, PAGES_NEW = 5 };

/* Returns the number of pages that the entry's old field lacks, or 0. */
static uint32_t missing_count(struct protobuf_reader entry)
{
	uint64_t value[PAGES_NEW + 1] = {0};
	struct protobuf_field f;

	while (protobuf_decode_next_field(&entry, &f) > 0)
		if (f.number <= PAGES_NEW)
			value[f.number] = f.value;
	return value[PAGES_OLD] || value[PAGES_NEW] > UINT32_MAX ? 0 : (uint32_t)value[PAGES_NEW];
}

/* If a field occurs twice, the last value wins. */
static int put_entries(FILE *to, const void *arg)
{
	struct protobuf_reader file = *(const struct protobuf_reader *)arg, entry;
	struct protobuf_writer patched = {0};
	int err = criu_image_write_magic(to, CRIU_IMAGE_PAGEMAP);

	while (!err && (err = criu_image_next_entry(&file, &entry)) > 0) {
		const uint32_t count = missing_count(entry);

		patched.len = (size_t)(entry.end - entry.at);
		if (patched.len > sizeof(patched.data))
			return -EPROTO;
		memcpy(patched.data, entry.at, patched.len);
		if (count)
			protobuf_put_varint_field(&patched, PAGES_OLD, count);
		err = patched.failed ? -EPROTO : criu_image_write_entry(to, patched.data, patched.len);
	}
	return err;
}

/* The first message is a header. One version has written all entries, so the first entry stands for the others. */
static int patch_pagemap(int dir, const char *name)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader file, rest, entry;
	size_t size;
	int err = criu_image_read_whole_file(dir, name, &data, &size);

	if (err)
		return err;
	file = (struct protobuf_reader){data, data + size};
	if (criu_image_check_and_skip_magic(&file, CRIU_IMAGE_PAGEMAP) < 0)
		return -EPROTO;
	rest = file;
	for (int i = 0; i < 2; i++)
		if ((err = criu_image_next_entry(&rest, &entry)) <= 0)
			return err;
	return missing_count(entry) ? criu_image_replace_file(dir, name, put_entries, &file) : 0;
}

/* A replaced image may be listed again, and then needs no change. */
static int patch_round(int dir)
{
	_close_ int parent = openat(dir, CKPT_PARENT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err = 0;

	dir_each(e, dir_open_at(dir, "."))
		if (!err && !strncmp(e.name, "pagemap-", strlen("pagemap-")))
			err = patch_pagemap(dir, e.name);
	return err || parent < 0 ? err : patch_round(parent);
}

int ckpt_patch_pagemaps_for_old_criu(const char *images)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return dir < 0 ? -errno : patch_round(dir);
}
