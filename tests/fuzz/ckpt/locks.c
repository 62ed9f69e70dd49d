// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the parser of file lock images from another node (input format: criu.h). It must check only
 * well-formed paths from the images.
 */
#include <limits.h>

#include "ckpt/check/check.h"
#include "ckpt/images/images.h"
#include "ckpt/files/paths.h"
#include "criu.h"
#include "userland/lib/appfiles/file_lock.h"

void migration_check_add_fd(struct migration_check *c, enum error_kind kind, const struct ckpt_process_fd *f,
			    const char *reason, const char *remedy)
{
}

bool file_lock_parse(const char *line, struct file_lock *l)
{
	return false;
}

json_t *file_lock_json(const struct file_lock *l)
{
	return NULL;
}

/* Stub, so that the fuzzer touches no real file. */
bool file_lock_taken(const char *path, const struct file_lock *l)
{
	fuzz_check(strlen(path) < PATH_MAX);
	return l->write && l->start > 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char dir[64], error[CKPT_ERROR_MAX] = "";
	int err;

	if (!fuzz_images(dir, "filelocks.img", 0x54323616, data, size))
		return 0;
	err = ckpt_check_file_locks_available(dir, error);
	fuzz_check(!err == !*error);
	ckpt_image_dir_remove(dir);
	return 0;
}
