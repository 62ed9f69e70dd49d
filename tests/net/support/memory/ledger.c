// SPDX-License-Identifier: GPL-2.0
/*
 * usage: ledger DIR TRACE
 *
 * Records numbered steps in its memory and in the files of DIR, and regularly checks that all of them agree. After each
 * step it appends "NODE STEP UNIX-MS" to TRACE, where NODE is the target of the symlink /run/node. A failed check appends
 * "wrong: ..." and ends the program. So does a second start in the same directory.
 */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define PAGE	     4096
#define MEMORY_PAGES 4096
#define FILE_PAGES   64
#define STRIDE	     37 /* odd, so the steps visit every page in turn */
#define CHECK_STEPS  20
#define STEP_US	     10000

#define require(condition) ((condition) ? (void)0 : wrong(#condition))

static struct page {
	int64_t step;
	char rest[PAGE - sizeof(int64_t)];
} *memory, *mapped;
static int trace, table, journal;
static int64_t step;

static void wrong(const char *what)
{
	dprintf(trace, "wrong: %s at step %lld\n", what, (long long)step);
	exit(1);
}

static int create(const char *name, int flags, off_t size)
{
	const int fd = open(name, O_RDWR | O_CREAT | O_EXCL | flags, 0600);

	require(fd >= 0 && ftruncate(fd, size) == 0);
	return fd;
}

static int64_t read_at(int fd, off_t at)
{
	int64_t value;

	return pread(fd, &value, sizeof(value), at) == sizeof(value) ? value : -1;
}

static void check(void)
{
	for (int64_t age = 0; age < MEMORY_PAGES; age++) {
		const int64_t wanted = step > age ? step - age : 0,
			      page = (step - age + MEMORY_PAGES) * STRIDE;

		require(memory[page % MEMORY_PAGES].step == wanted);
		if (age >= FILE_PAGES)
			continue;
		require(mapped[page % FILE_PAGES].step == wanted);
		require(read_at(table, page % FILE_PAGES * PAGE) == wanted);
		require(!wanted || read_at(journal, (wanted - 1) * 8) == wanted);
	}
}

/* Each value is checked before it is overwritten, so no step can hide a wrong one. */
static void advance(void)
{
	const int64_t page = ++step * STRIDE, former = step > FILE_PAGES ? step - FILE_PAGES : 0;
	char from[32], to[32];

	require(memory[page % MEMORY_PAGES].step == (step > MEMORY_PAGES ? step - MEMORY_PAGES : 0));
	require(mapped[page % FILE_PAGES].step == former && mapped[FILE_PAGES].step == step - 1);
	require(read_at(table, page % FILE_PAGES * PAGE) == former);
	memory[page % MEMORY_PAGES].step = mapped[page % FILE_PAGES].step = mapped[FILE_PAGES].step = step;
	require(pwrite(table, &step, 8, page % FILE_PAGES * PAGE) == 8);
	require(write(journal, &step, 8) == 8 && lseek(journal, 0, SEEK_END) == step * 8);
	sprintf(from, "step-%lld", (long long)step - 1);
	sprintf(to, "step-%lld", (long long)step);
	require(renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0);
}

static void report(void)
{
	char node[16] = "";
	struct timespec now;

	require(readlink("/run/node", node, sizeof(node) - 1) > 0);
	clock_gettime(CLOCK_REALTIME, &now);
	dprintf(trace, "%s %lld %lld\n", node, (long long)step, now.tv_sec * 1000LL + now.tv_nsec / 1000000);
}

int main(int argc, char **argv)
{
	const off_t mapped_size = (FILE_PAGES + 1L) * PAGE;

	if (argc != 3 || chdir(argv[1]) < 0 ||
	    (trace = open(argv[2], O_WRONLY | O_CREAT | O_APPEND, 0644)) < 0)
		return 2;
	table = create("table", 0, (off_t)FILE_PAGES * PAGE);
	journal = create("journal", O_APPEND, 0);
	close(create("step-0", 0, 0));
	mapped = mmap(NULL, mapped_size, PROT_READ | PROT_WRITE, MAP_SHARED, create("mapped", 0, mapped_size),
		      0);
	memory = calloc(MEMORY_PAGES, PAGE);
	require(memory && mapped != MAP_FAILED);
	madvise(mapped, mapped_size, MADV_RANDOM); /* a large folio would become dirty as a whole */
	memset(mapped, 0, mapped_size);
	for (int i = 0; i < MEMORY_PAGES; i++)
		memset(memory[i].rest, 1, sizeof(memory->rest));
	for (;; usleep(STEP_US)) {
		advance();
		if (step % CHECK_STEPS == 0)
			check();
		report();
	}
}
