// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the receiver of checkpoint images from another node. It must create only regular files of the
 * announced sizes, and only inside the target directory. Checksums are stubbed to 0, because otherwise no
 * input would pass them.
 */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/images/crc32c.h"
#include "ckpt/images/images.h"
#include "tests/fuzz/fuzz.h"

uint32_t ckpt_crc32c(uint32_t crc, const void *data, size_t len)
{
	return 0;
}

/* Returns the parent of the image directory. The image directory must remain its only entry. */
static const char *parent_dir(void)
{
	static char dir[64];

	if (!*dir)
		snprintf(dir, sizeof(dir), "/dev/shm/fuzz-images.%d", (int)getpid());
	return dir;
}

static unsigned int entries(const char *path)
{
	unsigned int n = 0;
	DIR *d = opendir(path);

	for (struct dirent *e; d && (e = readdir(d));)
		n += strcmp(e->d_name, ".") && strcmp(e->d_name, "..");
	if (d)
		closedir(d);
	return n;
}

static void only_files(const char *path)
{
	DIR *d = opendir(path);
	struct stat st;

	for (struct dirent *e; d && (e = readdir(d));)
		if (strcmp(e->d_name, ".") && strcmp(e->d_name, ".."))
			fuzz_check(!fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) &&
				   S_ISREG(st.st_mode) && *e->d_name != '.');
	if (d)
		closedir(d);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char path[128], error[CKPT_ERROR_MAX] = "";
	struct fuzz_stream s;
	uint64_t bytes = 0;
	int err;

	snprintf(path, sizeof(path), "%s/images", parent_dir());
	fuzz_check(ckpt_image_dir_create(path) == 0);
	if (fuzz_open(&s, data, size, 256) < 0)
		return 0;
	while (fuzz_next(&s))
		;
	shutdown(s.peer, SHUT_WR);
	err = ckpt_receive_images(s.fd, path, NULL, NULL, &bytes, error);
	fuzz_check(!err == !*error);
	fuzz_check(bytes <= size * 256 /* maximum LZ4 compression ratio */ &&
		   (err || ckpt_image_dir_count_bytes_to_send(path) <= bytes));
	fuzz_check(entries(parent_dir()) == 1);
	only_files(path);
	close(s.fd);
	fuzz_close(&s);
	ckpt_image_dir_remove(path);
	rmdir(parent_dir());
	return 0;
}
