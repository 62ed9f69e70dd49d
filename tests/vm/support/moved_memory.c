// SPDX-License-Identifier: GPL-2.0
/*
 * moved-memory rotates several memory regions with mremap() whenever its soft-dirty bits are cleared, which
 * happens after each pre-copy iteration or dump. The regions are aligned to 2 MB, so the kernel moves whole
 * page tables.
 *
 * The program prints "ready" after startup. On each SIGUSR1 it verifies the regions and prints "right" or
 * "wrong" with the number of rotations.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define PAGE	4096UL
#define TABLE	(2UL << 20)
#define PIECE	(2 * TABLE)
#define PIECES	5
#define REST	(64UL << 20) /* enough memory to trigger pre-copy */
#define CHANGED (1ULL << 55) /* soft-dirty bit in /proc/PID/pagemap */

static volatile sig_atomic_t asked;

static void ask(int sig)
{
	(void)sig;
	asked = 1;
}

static char *map(size_t size, int prot)
{
	char *m = mmap(NULL, size, prot, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (m == MAP_FAILED) {
		puts("wrong: no memory");
		exit(1);
	}
	return m;
}

static uint64_t number(unsigned int piece, size_t at)
{
	return ((uint64_t)piece + 1) << 32 | at;
}

/* Writes the region number and page offset at the start of each page. */
static void fill(char *m, unsigned int piece)
{
	madvise(m, PIECE, MADV_NOHUGEPAGE);
	for (size_t at = 0; at < PIECE; at += PAGE)
		*(uint64_t *)(m + at) = number(piece, at);
}

static bool holds(const char *m, unsigned int piece)
{
	size_t at = 0;

	while (at < PIECE && *(const volatile uint64_t *)(m + at) == number(piece, at))
		at += PAGE;
	return at == PIECE;
}

static void move(char *from, char *to)
{
	if (mremap(from, PIECE, PIECE, MREMAP_MAYMOVE | MREMAP_FIXED, to) == to)
		return;
	puts("wrong: mremap() failed");
	exit(1);
}

/* Moves each region to the address of the previous one. */
static void rotate(char *place[PIECES], char *spare)
{
	move(place[0], spare);
	for (int i = 1; i < PIECES; i++)
		move(place[i], place[i - 1]);
	move(spare, place[PIECES - 1]);
}

static bool is_clean(const char *page)
{
	int fd = open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
	uint64_t entry = CHANGED;

	if (fd < 0 || pread(fd, &entry, sizeof(entry), (off_t)((uintptr_t)page / PAGE * sizeof(entry))) < 0)
		entry = CHANGED;
	if (fd >= 0)
		close(fd);
	return !(entry & CHANGED);
}

int main(void)
{
	char *place[PIECES], *spare, *rest = map(REST, PROT_READ | PROT_WRITE);
	volatile char *mark = map(PAGE, PROT_READ | PROT_WRITE);
	/* Leave a gap after each region so that the VMAs are not merged. */
	char *all = map((PIECES + 1) * 2 * PIECE + TABLE, PROT_NONE);
	unsigned int times = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	signal(SIGUSR1, ask);
	all += TABLE - (uintptr_t)all % TABLE;
	for (unsigned int i = 0; i < PIECES; i++) {
		place[i] = all + i * 2 * PIECE;
		mprotect(place[i], PIECE, PROT_READ | PROT_WRITE);
		fill(place[i], i);
	}
	spare = all + PIECES * 2 * PIECE;
	for (size_t at = 0; at < REST; at += PAGE)
		rest[at] = 1;
	*mark = 1;
	puts("ready");
	for (;; usleep(5000)) {
		if (is_clean((const char *)mark)) {
			rotate(place, spare);
			times++;
			*mark = 1;
		}
		if (asked) {
			unsigned int i = 0;

			asked = 0;
			while (i < PIECES && holds(place[i], (i + times) % PIECES))
				i++;
			printf("%s, %u times\n", i == PIECES ? "right" : "wrong", times);
		}
	}
}
