// SPDX-License-Identifier: GPL-2.0
/*
 * Usage: forking-family PORT SEED FILE
 *
 * A family of processes that change their inherited mappings at random. For each connection, every process compares its
 * mappings with its record of them, changes them, and records them again. The reply is "ok" or the first difference.
 * The program creates FILE and maps parts of it.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/mempolicy.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define GUARD_INSTALL 102
#define GUARD_REMOVE  103
#define SYSCALL_MSEAL 462
#define COUNT(array)  (sizeof(array) / sizeof((array)[0]))

/* Member 0 is the parent of all others but the last one. The tame ones do only what a worker process may do. */
enum { TAME = 5, MEMBERS = 10 };
/* Holes separate the slots. The first slots may begin with guards or shared memory, and the last one is pre-copied. */
enum { SLOTS = 24, WILD_SLOTS = 6, SLOT_PAGES = 8, STRIDE = 10, LARGE_PAGES = 768, FILE_PAGES = 32 };
enum { PAGES = (SLOTS - 1) * STRIDE + LARGE_PAGES };
enum task { COMPARE, CHANGE, RECORD };

struct page {
	char flags[72]; /* as in smaps; empty for a hole */
	int policy;
	bool is_readable; /* with /proc/self/mem, which fails only for guards and holes */
	uint64_t word;
};

struct range {
	char *at;
	size_t size;
};

static struct {
	sem_t start[MEMBERS], done;
	enum task task;
	char difference[MEMBERS][336];
} *family;

static char *arena;
static struct page recorded[PAGES];
static pid_t pids[MEMBERS];
static size_t page_size;
static int self, file;

static size_t below(size_t limit)
{
	return (size_t)random() % limit;
}

/* ---- observing ---- */

static void observe_flags(struct page *pages)
{
	static const char *const names[] = {" rd", " wr", " ex", " sh", " gd", " lo", " lf", " sr",
					    " rr", " dc", " wf", " dd", " hg", " nh", " mg", " sl"};
	FILE *smaps = fopen("/proc/self/smaps", "r");
	unsigned long start = 0, end = 0, inode = 0, a, b;
	char line[512];

	if (!smaps)
		err(1, "smaps");
	while (fgets(line, sizeof(line), smaps)) {
		char flags[sizeof(pages->flags)] = "", *to = stpcpy(flags, inode ? "file" : "anonymous");

		if (sscanf(line, "%lx-%lx %*s %*s %*s %lu", &a, &b, &inode) == 3) {
			start = a;
			end = b;
		}
		if (strncmp(line, "VmFlags:", 8) != 0)
			continue;
		for (size_t i = 0; i < COUNT(names); i++)
			to = stpcpy(to, strstr(line, names[i]) ? names[i] : "");
		for (size_t i = 0; i < PAGES; i++)
			if ((uintptr_t)arena + i * page_size - start < end - start)
				memcpy(pages[i].flags, flags, sizeof(flags));
	}
	fclose(smaps);
}

static void observe(struct page *pages)
{
	const int memory = open("/proc/self/mem", O_RDONLY);

	if (memory < 0)
		err(1, "/proc/self/mem");
	memset(pages, 0, sizeof(recorded));
	observe_flags(pages);
	for (size_t i = 0; i < PAGES; i++) {
		char *at = arena + i * page_size;

		pages[i].is_readable = pread(memory, &pages[i].word, sizeof(uint64_t), (off_t)at) > 0;
		/* The policy of a file in memory belongs to the file. */
		if (strstr(pages[i].flags, "anonymous"))
			syscall(SYS_get_mempolicy, &pages[i].policy, NULL, 0L, at, (long)MPOL_F_ADDR);
	}
	close(memory);
}

static const char *describe(const struct page *p, char text[136])
{
	snprintf(text, 136, "[%.71s, policy %d, %s %#llx]", p->flags, p->policy,
		 p->is_readable ? "contents" : "unreadable", (unsigned long long)p->word);
	return text;
}

static void compare(void)
{
	static struct page now[PAGES];
	char was[136], is[136];

	observe(now);
	for (size_t i = 0; i < PAGES && !*family->difference[self]; i++)
		if (strcmp(describe(&recorded[i], was), describe(&now[i], is)) != 0)
			snprintf(family->difference[self], sizeof(family->difference[self]),
				 "member %d, page %zu: %s became %s", self, i, was, is);
}

/* ---- changing; the kernel may refuse any change, because only the result is recorded ---- */

static struct range whole_slot(size_t slot)
{
	return (struct range){arena + slot * STRIDE * page_size,
			      (slot == SLOTS - 1 ? LARGE_PAGES : SLOT_PAGES) * page_size};
}

static struct range part_of(struct range r)
{
	const size_t pages = r.size / page_size, first = below(pages);

	return (struct range){r.at + first * page_size, (1 + below(pages - first)) * page_size};
}

static int any_protection(void)
{
	static const int protections[] = {0, 1, 2, 3, 3, 3, 5, 7, 7};

	return protections[below(COUNT(protections))];
}

static void protect(struct range r)
{
	mprotect(r.at, r.size, any_protection());
}

/* A system call skips the pages that are not writable, where a store would fault. */
static void write_pages(struct range r)
{
	for (size_t at = 0; at < r.size; at += page_size)
		if (below(4) && pread(file, r.at + at, sizeof(uint64_t), (off_t)below(page_size)) < 0 &&
		    errno != EFAULT)
			err(1, "pread");
}

static void map(struct range r, int flags, int fd, size_t first_page)
{
	if (mmap(r.at, r.size, PROT_READ | PROT_WRITE, flags | MAP_FIXED, fd,
		 (off_t)(first_page * page_size)) == MAP_FAILED)
		return;
	if (below(3))
		write_pages(r);
	if (!below(3))
		protect(r);
}

static void map_anonymous(struct range r)
{
	map(r, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
}

static void map_file(struct range r)
{
	if (r.size <= SLOT_PAGES * page_size)
		map(r, MAP_PRIVATE, file, below(FILE_PAGES - SLOT_PAGES));
}

static void map_shared(struct range r)
{
	map(r, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
}

static void unmap(struct range r)
{
	munmap(r.at, r.size);
}

static void advise(struct range r)
{
	static const int advice[] = {MADV_DONTFORK,  MADV_DOFORK,      MADV_WIPEONFORK, MADV_KEEPONFORK,
				     MADV_DONTDUMP,  MADV_DODUMP,      MADV_HUGEPAGE,	MADV_NOHUGEPAGE,
				     MADV_MERGEABLE, MADV_UNMERGEABLE, MADV_SEQUENTIAL, MADV_RANDOM,
				     MADV_NORMAL,    MADV_DONTNEED};

	madvise(r.at, r.size, advice[below(COUNT(advice))]);
}

static void lock(struct range r)
{
	if (below(3))
		mlock2(r.at, r.size, below(2) ? MLOCK_ONFAULT : 0);
	else
		munlock(r.at, r.size);
}

static void set_policy(struct range r)
{
	syscall(SYS_mbind, r.at, r.size, below(2) ? (long)MPOL_LOCAL : (long)MPOL_DEFAULT, NULL, 0L, 0L);
}

static void add_guards(struct range r)
{
	r = part_of(r);
	if (!getenv("NO_GUARDS"))
		madvise(r.at, r.size, GUARD_INSTALL);
}

static void remove_guards(struct range r)
{
	madvise(r.at, r.size, GUARD_REMOVE);
}

/* Sealed memory that is not readable blocks migration. */
static void seal(struct range r)
{
	if (mprotect(r.at, r.size, any_protection() | PROT_READ) == 0)
		syscall(SYSCALL_MSEAL, r.at, r.size, 0L);
}

/* The parent stays tame too, so that its tame children keep qualifying. */
static void change(void)
{
	static void (*const tame[])(struct range) = {protect,  protect, protect,   write_pages, write_pages,
						     advise,   advise,	advise,	   lock,	map_anonymous,
						     map_file, unmap,	set_policy};
	static void (*const wild[])(struct range) = {add_guards, remove_guards, remove_guards, map_shared,
						     seal};
	const size_t first = self > TAME ? 0 : WILD_SLOTS;

	for (size_t n = below(self ? 12 : 4); n; n--) {
		const bool is_wild = self > TAME && !below(6);
		const struct range slot =
			whole_slot(is_wild && below(2) ? below(WILD_SLOTS) : first + below(SLOTS - first));
		const struct range r = below(3) ? slot : part_of(slot);

		if (is_wild)
			wild[below(COUNT(wild))](r);
		else
			tame[below(COUNT(tame))](r);
	}
}

/* ---- the family ---- */

/* A guard at the start of an executable mapping blocks migration. */
static void record(void)
{
	observe(recorded);
	for (size_t i = 0; i < PAGES; i++)
		if (!recorded[i].is_readable && strstr(recorded[i].flags, " ex"))
			remove_guards((struct range){arena + i * page_size, page_size});
	observe(recorded);
}

static void perform(enum task task)
{
	if (task == COMPARE)
		compare();
	else if (task == CHANGE)
		change();
	else
		record();
}

/* Returns true in the new member. */
static bool fork_member(int member)
{
	const unsigned int seed = (unsigned int)random();

	sem_init(&family->start[member], 1, 0);
	pids[member] = fork();
	if (pids[member] < 0)
		err(1, "fork");
	if (pids[member])
		return false;
	self = member;
	srandom(seed);
	close_range((unsigned int)file + 1, ~0U, 0);
	return true;
}

static void start_member(int member)
{
	if (!fork_member(member))
		return;
	if (self == MEMBERS - 2 && !fork_member(MEMBERS - 1))
		sem_post(&family->done); /* the semaphore of the last member is ready */
	for (;;) {
		if (sem_wait(&family->start[self]) < 0)
			continue;
		perform(family->task);
		sem_post(&family->done);
	}
}

static void await_member(void)
{
	const struct timespec deadline = {time(NULL) + 120, 0};

	if (TEMP_FAILURE_RETRY(sem_timedwait(&family->done, &deadline)) < 0)
		errx(1, "a member does not answer");
}

/* The members take turns, so that the seed alone decides the contents of shared memory. */
static void all_perform(enum task task)
{
	family->task = task;
	perform(task);
	for (int member = 1; member < MEMBERS; member++) {
		sem_post(&family->start[member]);
		await_member();
	}
}

/* A new child has its parent's mappings again. */
static void replace_child(void)
{
	const int member = 1 + (int)below(MEMBERS - 3);

	kill(pids[member], SIGKILL);
	waitpid(pids[member], NULL, 0);
	start_member(member);
}

static const char *play_round(void)
{
	all_perform(COMPARE);
	for (int member = 0; member < MEMBERS; member++)
		if (*family->difference[member])
			return family->difference[member];
	replace_child();
	all_perform(CHANGE);
	all_perform(RECORD);
	return "ok";
}

static void create_memory(const char *path)
{
	/* CRIU writes to the lowest executable mapping, so the slots lie above the program. */
	arena = mmap(NULL, PAGES * page_size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (arena == MAP_FAILED || munmap(arena, PAGES * page_size) < 0)
		err(1, "mmap");
	file = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
	for (size_t i = 0; i < FILE_PAGES * page_size / 512; i++) {
		long block[512 / sizeof(long)];

		for (size_t word = 0; word < COUNT(block); word++)
			block[word] = random();
		if (write(file, block, sizeof(block)) != sizeof(block))
			err(1, "%s", path);
	}
	for (size_t slot = 0; slot < SLOTS; slot++) {
		(slot < 2 ? map_shared : slot % 3 ? map_anonymous : map_file)(whole_slot(slot));
		if (slot < WILD_SLOTS && below(2))
			add_guards(whole_slot(slot));
	}
	mprotect(whole_slot(SLOTS - 1).at, LARGE_PAGES * page_size, PROT_READ | PROT_WRITE);
	write_pages(whole_slot(SLOTS - 1));
}

int main(int argc, char **argv)
{
	struct sockaddr_in address = {.sin_family = AF_INET};
	int listener;

	if (argc != 4)
		errx(2, "usage: forking-family PORT SEED FILE");
	page_size = (size_t)getpagesize();
	srandom((unsigned int)atoi(argv[2]));
	family = mmap(NULL, sizeof(*family), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (family == MAP_FAILED)
		err(1, "mmap");
	sem_init(&family->done, 1, 0);
	create_memory(argv[3]);
	for (int member = 1; member < MEMBERS - 1; member++)
		start_member(member);
	await_member();
	all_perform(RECORD);
	address.sin_port = htons((uint16_t)atoi(argv[1]));
	listener = socket(AF_INET, SOCK_STREAM, 0);
	setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	if (bind(listener, (void *)&address, sizeof(address)) < 0 || listen(listener, 1) < 0)
		err(1, "listen");
	for (;;) {
		const int client = accept(listener, NULL, NULL);

		if (client < 0)
			continue;
		dprintf(client, "%s\n", play_round());
		shutdown(client, SHUT_RDWR);
		close(client);
	}
}
