// SPDX-License-Identifier: GPL-2.0
/* Fuzz the list of preallocated space from another node. */
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ckpt/datadir/preallocated.h"
#include "tests/fuzz/fuzz.h"
#include "userland/lib/util/system/fd_path.h"

/* A short input could allocate all memory. */
int fallocate(int fd, int mode, off_t offset, off_t len)
{
	fuzz_check(offset >= 0 && len > 0);
	return 0;
}

static int open_sealed(void *unused, const char *name)
{
	const int fd = memfd_create("", MFD_ALLOW_SEALING);

	fuzz_check(ftruncate(fd, 4096) == 0 && fcntl(fd, F_ADD_SEALS, *name == 's' ? F_SEAL_GROW : 0) == 0);
	return fd;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const int list = memfd_create("", 0);

	fuzz_check(write(list, data, size) == (ssize_t)size);
	fallocated_ranges_restore(AT_FDCWD, fd_path(list).text, open_sealed, NULL);
	close(list);
	return 0;
}
