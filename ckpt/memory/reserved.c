// SPDX-License-Identifier: GPL-2.0
/*
 * Handles address space that a program has only reserved. Such a mapping is not writable, so the kernel
 * does not charge it against the commit limit. CRIU restores it as writable at first, which fails if it
 * exceeds the machine's memory (MariaDB reserves 8 TB). Adding MAP_NORESERVE in the images avoids that and
 * changes nothing else.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/fixups.h"
#include "userland/lib/util/cleanup.h"

#define LARGE (1ULL << 30) /* bytes; smaller mappings are left alone */

enum mm_field { MM_VMA = 14 };
enum vma_field { VMA_START = 1, VMA_END = 2, VMA_PROT = 5, VMA_FLAGS = 6 };

/* Returns the new flags for this VMA, or 0 to leave it unchanged. */
static uint64_t noreserve_flags(struct rpc_reader vma)
{
	uint64_t value[VMA_FLAGS + 1] = {0}, flags;
	struct rpc_field f;

	while (rpc_next(&vma, &f) > 0)
		if (f.number <= VMA_FLAGS)
			value[f.number] = f.value;
	flags = value[VMA_FLAGS];
	if (value[VMA_END] - value[VMA_START] < LARGE || value[VMA_PROT] & PROT_WRITE ||
	    (flags & (MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE)) != (MAP_PRIVATE | MAP_ANONYMOUS))
		return 0;
	return flags | MAP_NORESERVE;
}

/* Writes the VMA with new flags appended. If a field occurs twice, the last value wins. */
static int put_vma(FILE *to, struct rpc_reader vma, uint64_t flags)
{
	struct criu_rpc inner = {.len = (size_t)(vma.end - vma.at)}, outer = {0};

	if (inner.len > sizeof(inner.data))
		return -EPROTO;
	memcpy(inner.data, vma.at, inner.len);
	rpc_put_int(&inner, VMA_FLAGS, flags);
	rpc_put_message(&outer, MM_VMA, &inner);
	return outer.failed || fwrite(outer.data, outer.len, 1, to) != 1 ? -EIO : 0;
}

/* Returns the number of VMAs changed, or -errno. */
static int put_message(FILE *to, struct rpc_reader message)
{
	const unsigned char *at = message.at;
	struct rpc_field f;
	int err, changed = 0;

	while ((err = rpc_next(&message, &f)) > 0) {
		uint64_t flags = f.number == MM_VMA ? noreserve_flags(f.bytes) : 0;

		if (flags)
			err = put_vma(to, f.bytes, flags);
		else if (fwrite(at, (size_t)(message.at - at), 1, to) != 1)
			err = -EIO;
		if (err < 0)
			return err;
		changed += flags != 0;
		at = message.at;
	}
	return err ?: changed;
}

static int patch_mm_image(int dir, const char *name)
{
	_free_ unsigned char *data = NULL;
	_free_ char *text = NULL;
	struct rpc_reader mm;
	size_t len = 0;
	FILE *to;
	int err;

	err = criu_image_only(dir, name, CRIU_IMAGE_MM, &data, &mm);
	if (err)
		return err;
	to = open_memstream(&text, &len);
	if (!to)
		return -ENOMEM;
	err = put_message(to, mm);
	if (fclose(to) != 0)
		return -ENOMEM;
	return err > 0 ? criu_image_replace_only(dir, name, CRIU_IMAGE_MM, text, len) : err;
}

static int is_mm_image(const struct dirent *e)
{
	int pid, end = 0;

	return sscanf(e->d_name, "mm-%d.img%n", &pid, &end) == 1 && end && !e->d_name[end];
}

int ckpt_reserved_mark(const char *images)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ struct dirent **list = NULL;
	const int n = dir < 0 ? -1 : scandirat(dir, ".", &list, is_mm_image, NULL);
	int err = n < 0 ? -errno : 0;

	for (int i = 0; i < n; i++) {
		err = err ?: patch_mm_image(dir, list[i]->d_name);
		free(list[i]);
	}
	return err;
}
