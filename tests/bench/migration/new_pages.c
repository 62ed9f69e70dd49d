// SPDX-License-Identifier: GPL-2.0
/* Preloaded into the target's CRIU. Adds up the CPU time in which each thread allocates pages, for thread_times.py. */
#include <fcntl.h>
#include <linux/mman.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int64_t cpu_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return t.tv_sec * 1000000000 + t.tv_nsec;
}

static int64_t *open_counter(void)
{
	int64_t *counter;
	char path[64];
	int fd;

	snprintf(path, sizeof(path), "/run/new-pages.%d", gettid());
	fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
	if (ftruncate(fd, sizeof(*counter)) < 0)
		_exit(1);
	counter = mmap(NULL, sizeof(*counter), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	close(fd);
	return counter;
}

int madvise(void *at, size_t len, int advice)
{
	static __thread int64_t *counter;
	const int64_t began = cpu_ns();
	const int result = (int)syscall(SYS_madvise, at, len, advice);

	if (advice == MADV_POPULATE_WRITE || advice == MADV_COLLAPSE) {
		counter = counter ?: open_counter();
		*counter += cpu_ns() - began;
	}
	return result;
}
