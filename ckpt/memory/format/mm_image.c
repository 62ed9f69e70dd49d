// SPDX-License-Identifier: GPL-2.0
/* This file also runs inside CRIU. See mm_image.h. */
#include "ckpt/memory/format/mm_image.h"

#include <errno.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

enum mm_field { MM_VMA = 14 };
enum vma_field { VMA_START = 1, VMA_END, VMA_OFFSET, VMA_OBJECT, VMA_PROT, VMA_FLAGS, VMA_STATUS };

/* ---- reading ---- */

/*
 * CRIU neither makes an inaccessible mapping with MM_NOT_ACCOUNTED writable to fill it, nor lets a child inherit it. Without
 * that bit, all versions restore it in the same way.
 */
static struct mm_image_mapping parse_mapping(struct protobuf_reader vma)
{
	uint64_t value[VMA_STATUS + 1] = {0};
	struct mm_settings settings;
	struct protobuf_field f;

	while (protobuf_decode_next_field(&vma, &f) > 0)
		if (f.number <= VMA_STATUS)
			value[f.number] = f.value;
	settings = (struct mm_settings){value[VMA_PROT], value[VMA_FLAGS], value[VMA_OBJECT]};
	return (struct mm_image_mapping){.start = value[VMA_START],
					 .end = value[VMA_END],
					 .offset = value[VMA_OFFSET],
					 .status = value[VMA_STATUS] & ~(uint64_t)MM_NOT_ACCOUNTED,
					 .was = settings,
					 .is = settings,
					 .needs_status = value[VMA_STATUS] & MM_NOT_ACCOUNTED &&
							 !settings.protection};
}

static int parse_mappings(struct protobuf_reader mm, struct mm_image_mapping **list, size_t *n)
{
	struct protobuf_field f;
	size_t size = 0;
	int more;

	while ((more = protobuf_decode_next_field(&mm, &f)) > 0) {
		if (f.number != MM_VMA)
			continue;
		*list = grow(*list, &size, *n * sizeof(**list), sizeof(**list));
		(*list)[(*n)++] = parse_mapping(f.bytes);
	}
	return more;
}

static bool continues(const struct mm_image_mapping *a, const struct mm_image_mapping *b)
{
	return a->end == b->start && !((a->status ^ b->status) & ~(uint64_t)MM_HEAP) &&
	       (a->status & MM_ANONYMOUS_PRIVATE ||
		(a->was.object == b->was.object && a->offset + (b->start - a->start) == b->offset));
}

/* ---- writing ---- */

static bool is_changed(const struct mm_image_mapping *m)
{
	return m->needs_status || memcmp(&m->is, &m->was, sizeof(m->is)) != 0;
}

static void put_change(struct protobuf_writer *vma, enum vma_field field, uint64_t was, uint64_t is)
{
	if (is != was)
		protobuf_put_varint_field(vma, field, is);
}

/* The new values are appended. If a field occurs twice, the last value wins. */
static int put_mapping(FILE *to, struct protobuf_reader vma, const struct mm_image_mapping *m)
{
	struct protobuf_writer inner = {.len = (size_t)(vma.end - vma.at)}, outer = {0};

	if (!vma.at || inner.len > sizeof(inner.data))
		return -EPROTO;
	memcpy(inner.data, vma.at, inner.len);
	put_change(&inner, VMA_PROT, m->was.protection, m->is.protection);
	put_change(&inner, VMA_FLAGS, m->was.flags, m->is.flags);
	put_change(&inner, VMA_OBJECT, m->was.object, m->is.object);
	if (m->needs_status)
		protobuf_put_varint_field(&inner, VMA_STATUS, m->status);
	protobuf_put_nested_message(&outer, MM_VMA, &inner);
	return outer.failed || fwrite(outer.data, outer.len, 1, to) != 1 ? -EIO : 0;
}

static int put_message(FILE *to, struct protobuf_reader mm, const struct mm_image_mapping *next)
{
	struct protobuf_field f;
	int err = 0;

	for (const unsigned char *at = mm.at; !err && protobuf_decode_next_field(&mm, &f) > 0; at = mm.at) {
		const struct mm_image_mapping *m = f.number == MM_VMA ? next++ : nullptr;

		if (!m || !is_changed(m))
			err = fwrite(at, (size_t)(mm.at - at), 1, to) == 1 ? 0 : -EIO;
		else
			err = put_mapping(to, f.bytes, m);
	}
	return err;
}

static int replace_image(int images, const char *name, struct protobuf_reader mm,
			 const struct mm_image_mapping *list)
{
	_free_ char *text = nullptr;
	size_t len = 0;
	FILE *to = open_memstream(&text, &len);
	int err;

	if (!to)
		return -ENOMEM;
	err = put_message(to, mm, list);
	if (fclose(to) != 0)
		return -ENOMEM;
	return err ?: criu_image_replace_file_with_one_entry(images, name, CRIU_IMAGE_MM, text, len);
}

/* ---- all images ---- */

static int patch_image(int images, const char *name, mm_patch_fn *patch, void *arg)
{
	_free_ struct mm_image_mapping *list = nullptr;
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader mm;
	bool changed = false;
	size_t n = 0;
	const int err = criu_image_load_single_entry(images, name, CRIU_IMAGE_MM, &data, &mm)
				?: parse_mappings(mm, &list, &n);

	for (size_t first = 0, end; !err && first < n; first = end) {
		for (end = first + 1; end < n && continues(&list[end - 1], &list[end]); end++)
			;
		patch(arg, atoi(name + strlen("mm-")), list + first, end - first);
	}
	for (size_t i = 0; i < n; i++)
		changed |= is_changed(&list[i]);
	return changed ? replace_image(images, name, mm, list) : err;
}

static int is_mm_image(const struct dirent *e)
{
	int pid, end = 0;

	return sscanf(e->d_name, "mm-%d.img%n", &pid, &end) == 1 && end && !e->d_name[end];
}

int mm_images_patch_mappings(int images, mm_patch_fn *patch, void *arg)
{
	_free_ struct dirent **list = nullptr;
	const int n = scandirat(images, ".", &list, is_mm_image, nullptr);
	int err = n < 0 ? -errno : 0;

	for (int i = 0; i < n; i++) {
		err = err ?: patch_image(images, list[i]->d_name, patch, arg);
		free(list[i]);
	}
	return err;
}
