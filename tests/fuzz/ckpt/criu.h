/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for fuzzers of CRIU images. The input starts with three length bytes, which give the sizes of the
 * fuzzer's own image, the fdinfo image and the ids image that follow. The rest of the input is the files
 * image.
 */
#ifndef SSI_FUZZ_CRIU_H
#define SSI_FUZZ_CRIU_H

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/images/images.h"
#include "tests/fuzz/fuzz.h"

static const uint8_t *fuzz_image(const char *dir, const char *name, uint32_t kind, const uint8_t *data,
				 const uint8_t *end, size_t len)
{
	char path[128];
	FILE *f;

	if (len > (size_t)(end - data))
		len = (size_t)(end - data);
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	f = fopen(path, "we");
	if (!f)
		abort();
	criu_image_write_magic(f, kind);
	fwrite(data, 1, len, f);
	fclose(f);
	return data + len;
}

/*
 * Write the images into a new directory `dir`. `name` and `kind` describe the fuzzer's own image. Returns
 * false if the input is too short. Otherwise the caller must call ckpt_image_dir_remove().
 */
static bool fuzz_images(char dir[64], const char *name, uint32_t kind, const uint8_t *data, size_t size)
{
	const uint8_t *at = data + 3, *end = data + size;

	if (size < 3)
		return false;
	snprintf(dir, 64, "/dev/shm/fuzz-criu.%d", (int)getpid());
	fuzz_check(ckpt_image_dir_create(dir) == 0);
	at = fuzz_image(dir, name, kind, at, end, data[0]);
	at = fuzz_image(dir, "fdinfo-3.img", CRIU_IMAGE_FDINFO, at, end, data[1]);
	at = fuzz_image(dir, "ids-3.img", CRIU_IMAGE_IDS, at, end, data[2]);
	fuzz_image(dir, CRIU_FILES_NAME, CRIU_IMAGE_FILES, at, end, size);
	return true;
}

#endif
