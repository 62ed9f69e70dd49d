// SPDX-License-Identifier: GPL-2.0
/*
 * late-memory MIB [idle]: stress test for lazy (post-copy) memory restore.
 *
 * The program fills its memory and prints "ready". When the node name in /run/node changes, it prints
 * "here" and runs memory operations that are hard for the lazy-page server to handle; with `idle` it sleeps
 * for a second instead. It then verifies all memory, prints "wrong: ..." for each mismatch, and prints
 * "done".
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define MIB	(1UL << 20)
#define PAGE	4096UL
#define PART	(4 * MIB)
#define PAIRS	6
#define READERS 8
#define SHARE	(2 * MIB) /* bytes per reader thread */

static char *map(size_t size, int prot)
{
	char *m = mmap(NULL, size, prot, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (m == MAP_FAILED) {
		puts("wrong: no memory");
		exit(1);
	}
	return m;
}

/*
 * Map a region and write `first` plus the offset to the start of each used page. A guard page keeps the
 * region from merging with or growing into its neighbour.
 */
static char *region_for(size_t size, size_t used, uint64_t first)
{
	char *m = map(size + PAGE, PROT_READ | PROT_WRITE);

	mprotect(m + size, PAGE, PROT_NONE);
	for (size_t at = 0; at < used; at += PAGE)
		*(uint64_t *)(m + at) = first + at;
	return m;
}

static char *region(size_t size, uint64_t first)
{
	return region_for(size, size, first);
}

static bool check(const char *what, const char *m, size_t size, uint64_t first, bool zero)
{
	for (size_t at = 0; at < size; at += PAGE) {
		uint64_t found = *(const volatile uint64_t *)(m + at);

		if (found == (zero ? 0 : first + at))
			continue;
		printf("wrong: %s, at %zu: %llu\n", what, at, (unsigned long long)found);
		return false;
	}
	return true;
}

static void node(char name[32])
{
	int fd = open("/run/node", O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, name, 31);

	name[n > 0 ? n : 0] = '\0';
	if (fd >= 0)
		close(fd);
}

static void wait_for_move(void)
{
	char here[32], now[32];

	node(here);
	do {
		usleep(200);
		node(now);
	} while (!*now || strcmp(here, now) == 0);
}

/* ---- Concurrent reads and MADV_DONTNEED ---- */

struct reader {
	const char *m;
	uint64_t first;
	pthread_t thread;
};

static atomic_int reading;

static void *read_share(void *arg)
{
	const struct reader *r = arg;

	check("concurrently read pages", r->m, SHARE, r->first, false);
	reading--;
	return NULL;
}

/*
 * userfaultfd reports page faults before other events, but refuses to fill pages until the pending remove
 * event has been read.
 */
static void read_and_discard(char *many, char *given)
{
	struct reader reader[READERS];
	size_t at = 0;

	reading = READERS;
	for (size_t i = 0; i < READERS; i++) {
		reader[i] = (struct reader){.m = many + i * SHARE, .first = 11 + i * SHARE};
		pthread_create(&reader[i].thread, NULL, read_share, &reader[i]);
	}
	for (; reading && at < PART; at += 2 * PAGE) {
		if (madvise(given + at, PAGE, MADV_DONTNEED) < 0)
			puts("wrong: MADV_DONTNEED failed");
		check("kept pages", given + at + PAGE, PAGE, 13 + at + PAGE, false);
	}
	for (int i = 0; i < READERS; i++)
		pthread_join(reader[i].thread, NULL);
	while (at) {
		at -= 2 * PAGE;
		check("discarded pages", given + at, PAGE, 0, true);
	}
}

/* ---- Remapping into an address range that was just vacated ---- */

struct pair {
	char *old, *other;
	char *empty; /* destination of `old`; NULL to unmap it */
	pthread_t leaves, comes;
};

static void *vacate_range(void *arg)
{
	struct pair *p = arg;

	if (!p->empty)
		munmap(p->old, PART);
	else if (mremap(p->old, PART, PART, MREMAP_MAYMOVE | MREMAP_FIXED, p->empty) == MAP_FAILED)
		puts("wrong: mremap out of the range failed");
	return NULL;
}

static void *remap_into_range(void *arg)
{
	unsigned char there[PART / PAGE];
	struct pair *p = arg;

	while (mincore(p->old, PART, there) == 0 || errno != ENOMEM)
		;
	if (mremap(p->other, PART, PART, MREMAP_MAYMOVE | MREMAP_FIXED, p->old) == MAP_FAILED)
		puts("wrong: mremap into the range failed");
	return NULL;
}

static void exchange(struct pair *pair)
{
	for (int i = 0; i < PAIRS; i++) {
		pthread_create(&pair[i].comes, NULL, remap_into_range, &pair[i]);
		pthread_create(&pair[i].leaves, NULL, vacate_range, &pair[i]);
	}
	for (int i = 0; i < PAIRS; i++) {
		pthread_join(pair[i].comes, NULL);
		pthread_join(pair[i].leaves, NULL);
		if (pair[i].empty)
			check("region moved out", pair[i].empty, PART, (uint64_t)i << 32, false);
		check("region moved in", pair[i].old, PART, (uint64_t)i << 32 | 1, false);
	}
}

/* ---- Other cases ---- */

static void check_wipe_on_fork(const char *wiped)
{
	pid_t pid = fork();
	int status = -1;

	if (pid == 0) {
		bool good = check("MADV_WIPEONFORK region in the child", wiped, PART, 0, true);

		fflush(stdout);
		_exit(good ? 0 : 1);
	}
	if (waitpid(pid, &status, 0) < 0 || status)
		puts("wrong: the child failed");
}

/* When a locked mapping grows, the kernel faults in the new part before it reports the mremap() event. */
static void grow_locked_mapping(char *locked)
{
	char *m;

	if (mlock(locked, PART) < 0)
		puts("wrong: mlock failed");
	m = mremap(locked, PART, 2 * PART, MREMAP_MAYMOVE);
	if (m == MAP_FAILED || m == locked) {
		puts("wrong: the locked mapping did not grow and move");
		return;
	}
	check("locked pages", m, PART, 7, false);
	check("new pages", m + PART, PART, 0, true);
}

int main(int argc, char **argv)
{
	size_t size = argc > 1 ? strtoul(argv[1], NULL, 10) * MIB : MIB;
	char *wiped = region(PART, 5), *locked = region(PART, 7), *many = region(READERS * SHARE, 11),
	     *given = region(PART, 13), *rest;
	struct pair pair[PAIRS];

	setvbuf(stdout, NULL, _IOLBF, 0);
	madvise(wiped, PART, MADV_WIPEONFORK);
	for (int i = 0; i < PAIRS; i++) {
		/* Every second region will be unmapped and has only one page in use. */
		pair[i].old = region_for(PART, i % 2 ? PAGE : PART, (uint64_t)i << 32);
		pair[i].other = region(PART, (uint64_t)i << 32 | 1);
		pair[i].empty = i % 2 ? NULL : map(PART, PROT_NONE);
	}
	rest = region(size, 9); /* at the lowest address, so it is transferred first */
	puts("ready");
	wait_for_move();
	puts("here");
	if (argc > 2) {
		sleep(1);
	} else {
		check_wipe_on_fork(wiped);
		read_and_discard(many, given);
		exchange(pair);
		grow_locked_mapping(locked);
	}
	check("MADV_WIPEONFORK region in the parent", wiped, PART, 5, false);
	check("remaining memory", rest, size, 9, false);
	puts("done");
	pause();
	return 0;
}
