// SPDX-License-Identifier: GPL-2.0
/* Fuzz the list of hard links between data directories. It must not reach a file outside the staging copies. */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/datadir/data_links.h"
#include "tests/fuzz/fuzz.h"
#include "userland/lib/appfiles/data_place.h"

static int top;

int data_copy_open(const char *dir)
{
	return openat(top, dir, O_RDONLY | O_DIRECTORY);
}

static void put_file(const char *name, const void *data, size_t size)
{
	const int fd = openat(top, name, O_WRONLY | O_CREAT, 0600);

	fuzz_check(write(fd, data, size) == (ssize_t)size);
	close(fd);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char images[64], error[CKPT_ERROR_MAX] = "";
	struct stat outside;

	snprintf(images, sizeof(images), "/dev/shm/fuzz-links.%d", (int)getpid());
	fuzz_check(mkdir(images, 0700) == 0);
	top = open(images, O_RDONLY | O_DIRECTORY);
	fuzz_check(mkdirat(top, "a", 0700) == 0 && mkdirat(top, "b", 0700) == 0 &&
		   symlinkat("..", top, "b/up") == 0);
	put_file("a/f", "", 0);
	put_file("b/f", "", 0);
	put_file("f", "x", 1);
	put_file("data.links", data, size);

	fuzz_check(!data_hardlinks_restore_across_dirs(images, (char *const[]){"a", "b", NULL}, error) ==
		   !*error);

	fuzz_check(fstatat(top, "f", &outside, 0) == 0 && outside.st_nlink == 1 && outside.st_size == 1);
	close(top);
	fuzz_check(nftw(images, remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0);
	return 0;
}
