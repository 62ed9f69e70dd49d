// SPDX-License-Identifier: GPL-2.0
/*
 * changing-memory PORT MIB [huge]: changes its memory in ways that a write tracker can miss, and checks it on request.
 *
 * The first process serves PORT and maps shared memory. Its child and its grandchild each have MIB of private memory.
 * With `huge`, the anonymous shared memory is in hugetlbfs.
 * Every page holds a pattern that depends on a version number, and the versions are kept in small mappings. Each
 * command is a line, and its answer ends with a line that has a dot:
 *
 *   do WORD...  selects the activities; see `names`
 *   check       prints "ok" and the number of changes so far, or the first wrong page
 */
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE	 4096UL
#define WORDS	 (PAGE / sizeof(uint64_t))
#define MIB	 256UL /* pages */
#define SYSV_KEY 77
#define OWNERS	 2
#define RESERVES 6
#define STEP_US	 1000

enum activity { WRITE, DISCARD, REMAP, COPY, FORK, EXIT, EXEC, REMOVE, FILES, UNMAP, DIRECT, ACTIVITIES };

static const char *const names[ACTIVITIES] = {
	[WRITE] = "write",     /* the program and the kernel write to private and shared pages */
	[DISCARD] = "discard", /* MADV_DONTNEED */
	[REMAP] = "remap",     /* private mappings move, are replaced and change their protection */
	[COPY] = "copy",       /* a process with private memory forks */
	[FORK] = "fork",       /* short-lived children write to shared memory */
	[EXIT] = "exit",       /* long-lived children write to shared memory and exit */
	[EXEC] = "exec",       /* the same, but they call exec */
	[REMOVE] = "remove",   /* MADV_REMOVE */
	[FILES] = "files",     /* write() to a memfd and to /dev/shm, and a short shmat() */
	[UNMAP] = "unmap",     /* writes through a second view, which is unmapped at once */
	[DIRECT] = "direct",   /* a device writes to private memory, with O_DIRECT */
};

struct region {
	const char *name;
	uint64_t (*page)[WORDS];
	size_t pages;
	uint16_t *version; /* 0 stands for zeros */
};

static struct {
	pthread_mutex_t lock; /* held during each change and check of the shared memory */
	atomic_uint activities, changes, asked, answered[OWNERS], leavers;
	char wrong[128];
} *all;

static struct region anonymous, memfd, posix, sysv;
static int memfd_file, posix_file, sysv_id;

static void *need(void *result, const char *what)
{
	if (result && result != MAP_FAILED)
		return result;
	perror(what);
	exit(1);
}

static void *map(void *at, size_t size, int flags, int fd)
{
	return need(mmap(at, size, PROT_READ | PROT_WRITE, flags | (fd < 0 ? MAP_ANONYMOUS : 0), fd, 0),
		    "mmap");
}

static bool does(enum activity a)
{
	return all->activities >> a & 1;
}

static size_t pick(size_t n)
{
	return (size_t)random() % n;
}

/* ---- patterns ---- */

static void pattern(uint64_t *to, size_t page, uint16_t version)
{
	for (size_t i = 0; i < WORDS; i++)
		to[i] = version ? (page << 32 | (uint64_t)version << 16 | i / 8) * 0x9e3779b97f4a7c15 : 0;
}

static uint16_t next_version(struct region *r, size_t page)
{
	all->changes++;
	return r->version[page] = r->version[page] % UINT16_MAX + 1;
}

static void change(struct region *r, size_t page)
{
	pattern(r->page[page], page, next_version(r, page));
}

static void clear(struct region *r, size_t first, size_t n, int advice)
{
	if (madvise(r->page[first], n * PAGE, advice) < 0)
		need(NULL, "madvise");
	memset(r->version + first, 0, n * sizeof(*r->version));
	all->changes++;
}

static struct region region_at(const char *name, size_t pages, void *at)
{
	struct region r = {name, at, pages, map(NULL, pages * sizeof(*r.version), MAP_SHARED, -1)};

	for (size_t i = 0; i < pages; i++)
		change(&r, i);
	return r;
}

static struct region region(const char *name, size_t pages, int flags, int fd)
{
	if (fd >= 0 && ftruncate(fd, (off_t)(pages * PAGE)) < 0)
		need(NULL, name);
	return region_at(name, pages, map(NULL, pages * PAGE, flags, fd));
}

static void check(const struct region *r)
{
	uint64_t expected[WORDS];

	for (size_t i = 0; i < r->pages; i++) {
		pattern(expected, i, r->version[i]);
		if (memcmp(expected, r->page[i], PAGE) != 0)
			snprintf(all->wrong, sizeof(all->wrong), "wrong: page %zu of the %s memory", i,
				 r->name);
	}
}

/* ---- private memory ---- */

static void write_in_kernel(struct region *r, size_t page, const int ends[2])
{
	uint64_t data[WORDS];

	pattern(data, page, next_version(r, page));
	if (write(ends[1], data, PAGE) != PAGE || read(ends[0], r->page[page], PAGE) != PAGE)
		need(NULL, "pipe");
}

/* The file is in /share, so that both nodes have it. It contains version 1 of each page, and then version 2. */
static int open_disk(const struct region *r)
{
	const int fd = open("/share/changing-memory.disk", O_RDWR | O_CREAT, 0600);
	uint64_t data[WORDS];

	for (size_t i = 0; i < 2 * r->pages; i++) {
		pattern(data, i % r->pages, (uint16_t)(1 + i / r->pages));
		if (write(fd, data, PAGE) != PAGE)
			need(NULL, "write");
	}
	fsync(fd);
	fcntl(fd, F_SETFL, O_DIRECT);
	return fd;
}

static void read_from_disk(struct region *r)
{
	const size_t n = MIB, first = pick(r->pages - n), second = pick(2);
	const off_t at = (off_t)((second * r->pages + first) * PAGE);
	static int fd;

	fd = fd ?: open_disk(r);
	if (pread(fd, r->page[first], n * PAGE, at) != (ssize_t)(n * PAGE))
		need(NULL, "pread");
	for (size_t i = first; i < first + n; i++)
		r->version[i] = (uint16_t)(1 + second);
	all->changes++;
}

/* The two regions trade addresses, so each page appears where the tracker has seen another. */
static void remap(struct region *a, struct region *b)
{
	const size_t size = a->pages * PAGE, part = a->pages / 2;
	void *spare = map(NULL, size, MAP_PRIVATE, -1), *first = a->page;

	need(mremap(a->page, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, spare), "mremap");
	need(mremap(b->page, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, first), "mremap");
	a->page = need(mremap(spare, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, b->page), "mremap");
	b->page = first;
	if (pick(2)) {
		map(a->page, size, MAP_PRIVATE | MAP_FIXED, -1);
		memset(a->version, 0, a->pages * sizeof(*a->version));
		for (size_t i = 0; i < part; i++)
			change(a, pick(a->pages));
	}
}

static void *wait_in_epoll(void *unused)
{
	const int set = epoll_create1(0);
	sigset_t signals;

	sigfillset(&signals);
	pthread_sigmask(SIG_BLOCK, &signals, NULL);
	while (epoll_wait(set, &(struct epoll_event){0}, 1, 3600000) < 0)
		snprintf(all->wrong, sizeof(all->wrong), "wrong: epoll_wait() was interrupted");
	return unused;
}

/* sched_getcpu() reads the rseq area, which may lie in a tracked mapping. */
static void check_cpu(void)
{
	unsigned int cpu;

	for (int i = 0; i < 100; i++)
		if (syscall(SYS_getcpu, &cpu, NULL, NULL) == 0 && (int)cpu == sched_getcpu())
			return;
	snprintf(all->wrong, sizeof(all->wrong), "wrong: the CPU number in the rseq area");
}

static void change_private(struct region r[4], unsigned int step, const int ends[2])
{
	if (does(WRITE)) {
		change(&r[0], pick(r[0].pages));
		write_in_kernel(&r[step % 4], pick(r[step % 4].pages), ends);
	}
	if (does(DISCARD) && step % 10 == 0)
		clear(&r[0], pick(r[0].pages - 16), 1 + pick(16), MADV_DONTNEED);
	if (does(REMAP) && step % 30 == 0) {
		remap(&r[1], &r[2]);
		mprotect(r[3].page[MIB], PAGE, PROT_NONE);
		usleep(STEP_US);
		mprotect(r[3].page[MIB], PAGE, PROT_READ | PROT_WRITE);
	}
	if (does(COPY) && step % 100 == 0) {
		const pid_t child = fork();

		if (child == 0)
			_exit(0);
		waitpid(child, NULL, 0);
	}
}

[[noreturn]] static void own_memory(int owner, size_t pages)
{
	struct region r[] = {region("private", pages, MAP_PRIVATE, -1),
			     region("moving", 2 * MIB, MAP_PRIVATE, -1),
			     region("moving", 2 * MIB, MAP_PRIVATE, -1),
			     region("locked", 2 * MIB, MAP_PRIVATE, -1)};
	pthread_t thread;
	int ends[2];

	srandom((unsigned int)getpid());
	if (pipe(ends) < 0 || mlock(r[3].page, r[3].pages * PAGE) < 0 ||
	    pthread_create(&thread, NULL, wait_in_epoll, NULL) != 0)
		need(NULL, "set-up");
	for (unsigned int step = 0;; step++, usleep(STEP_US)) {
		const unsigned int asked = all->asked;

		change_private(r, step, ends);
		if (does(DIRECT) && owner == 0 && step % 20 == 0)
			read_from_disk(&r[0]);
		if (asked == all->answered[owner])
			continue;
		for (size_t i = 0; i < sizeof(r) / sizeof(*r); i++)
			check(&r[i]);
		check_cpu();
		all->answered[owner] = asked;
	}
}

/* ---- shared memory ---- */

static void change_shared(void)
{
	pthread_mutex_lock(&all->lock);
	change(&anonymous, pick(anonymous.pages));
	pthread_mutex_unlock(&all->lock);
}

/* The child leaves as soon as the tracker has protected its view, so that nothing else causes a comparison. */
static bool is_protected(const void *page)
{
	const int pagemap = open("/proc/self/pagemap", O_RDONLY);
	uint64_t entry = 0;

	if (pread(pagemap, &entry, sizeof(entry), (off_t)((uintptr_t)page / PAGE * sizeof(entry))) < 0)
		need(NULL, "pagemap");
	close(pagemap);
	return entry >> 57 & 1;
}

[[noreturn]] static void wait_to_leave(unsigned int turn)
{
	srandom((unsigned int)getpid());
	while (!(does(EXIT) || does(EXEC)) || all->leavers != turn || !is_protected(anonymous.page))
		usleep(10 * STEP_US);
	usleep(100 * STEP_US);
	change_shared();
	all->leavers++;
	if (does(EXEC))
		execlp("sleep", "sleep", "infinity", NULL);
	_exit(0);
}

static void write_file(struct region *r, int fd)
{
	const size_t page = pick(r->pages);
	uint64_t data[WORDS];

	pattern(data, page, next_version(r, page));
	if (pwrite(fd, data, PAGE, (off_t)(page * PAGE)) != PAGE)
		need(NULL, "pwrite");
}

static void write_sysv(void)
{
	struct region again = sysv;

	again.page = need(shmat(sysv_id, NULL, 0), "shmat");
	change(&again, pick(sysv.pages));
	shmdt(again.page);
}

static void write_through_second_view(size_t page)
{
	uint64_t *view = need(mremap(anonymous.page[page], 0, PAGE, MREMAP_MAYMOVE), "mremap");

	pattern(view, page, next_version(&anonymous, page));
	munmap(view, PAGE);
}

static void change_segments(unsigned int step)
{
	if (does(FORK) && step % 40 == 0 && fork() == 0) {
		srandom(step);
		change_shared();
		_exit(0);
	}
	pthread_mutex_lock(&all->lock);
	if (does(WRITE)) {
		change(&anonymous, pick(anonymous.pages));
		change(&memfd, pick(memfd.pages));
	}
	if (does(REMOVE) && step % 10 == 0)
		clear(&anonymous, pick(anonymous.pages), 1, MADV_REMOVE);
	if (does(FILES) && step % 4 == 0) {
		write_file(&memfd, memfd_file);
		write_file(&posix, posix_file);
		write_sysv();
	}
	if (does(UNMAP) && step % 10 == 0)
		write_through_second_view(pick(anonymous.pages));
	pthread_mutex_unlock(&all->lock);
}

/* ---- commands ---- */

static void check_status(void)
{
	struct shmid_ds segment;
	struct stat file;

	if (stat("/dev/shm/changing", &file) < 0 || file.st_mode != (S_IFREG | 0640) ||
	    file.st_uid != getuid() || access("/dev/shm/changing-too", F_OK) < 0 ||
	    shmctl(shmget(SYSV_KEY, 0, 0), IPC_STAT, &segment) < 0 || segment.shm_perm.mode != 0640 ||
	    segment.shm_perm.uid != getuid() || shmget(SYSV_KEY + 1, 0, 0) < 0 ||
	    fcntl(memfd_file, F_GET_SEALS) != F_SEAL_SHRINK)
		snprintf(all->wrong, sizeof(all->wrong), "wrong: the status of a segment");
}

static void check_all(int client)
{
	all->asked++;
	pthread_mutex_lock(&all->lock);
	check(&anonymous);
	check(&memfd);
	check(&posix);
	check(&sysv);
	check_status();
	pthread_mutex_unlock(&all->lock);
	for (int i = 0; i < OWNERS; i++)
		while (all->answered[i] != all->asked)
			usleep(STEP_US);
	if (*all->wrong)
		dprintf(client, "%s\n", all->wrong);
	else
		dprintf(client, "ok %u\n", all->changes);
	*all->wrong = '\0';
}

static void serve(int client)
{
	char line[256] = "";
	unsigned int chosen = 0;

	if (read(client, line, sizeof(line) - 1) <= 0)
		exit(0);
	for (int i = 0; i < ACTIVITIES; i++)
		chosen |= strstr(line, names[i]) ? 1U << i : 0;
	if (strncmp(line, "do", 2) == 0)
		all->activities = chosen;
	else
		check_all(client);
	dprintf(client, ".\n");
}

/* The second file and the second System V segment are too small for the tracker. */
static void map_named_segments(void)
{
	memfd_file = memfd_create("changing", MFD_ALLOW_SEALING);
	memfd = region("memfd", 4 * MIB, MAP_SHARED, memfd_file);
	fcntl(memfd_file, F_ADD_SEALS, F_SEAL_SHRINK);
	posix_file = shm_open("/changing", O_RDWR | O_CREAT, 0640);
	posix = region("POSIX", 4 * MIB, MAP_SHARED, posix_file);
	close(shm_open("/changing-too", O_RDWR | O_CREAT, 0600));
	shmget(SYSV_KEY + 1, PAGE, IPC_CREAT | 0600);
	sysv_id = shmget(SYSV_KEY, 4 * MIB * PAGE + 1, IPC_CREAT | 0640);
	sysv = region_at("System V", 4 * MIB, need(shmat(sysv_id, NULL, 0), "shmat"));
}

static void start_children(size_t pages, bool huge)
{
	if (fork() == 0) {
		const int owner = fork() == 0;

		own_memory(owner, pages);
	}
	map_named_segments();
	anonymous = region("shared", pages, MAP_SHARED | (huge ? MAP_HUGETLB : 0), -1);
	for (unsigned int i = 0; i < RESERVES; i++)
		if (fork() == 0)
			wait_to_leave(i);
}

int main(int argc, char **argv)
{
	struct sockaddr_in address = {AF_INET, htons(argc >= 3 ? (uint16_t)atoi(argv[1]) : 0)};
	struct pollfd client = {.events = POLLIN};
	pthread_mutexattr_t shared;

	if (argc < 3)
		return 2;
	all = map(NULL, sizeof(*all), MAP_SHARED, -1);
	pthread_mutexattr_init(&shared);
	pthread_mutexattr_setpshared(&shared, PTHREAD_PROCESS_SHARED);
	pthread_mutex_init(&all->lock, &shared);
	start_children(strtoul(argv[2], NULL, 10) * MIB, argc > 3);
	client.fd = socket(AF_INET, SOCK_STREAM, 0);
	setsockopt(client.fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	if (bind(client.fd, (struct sockaddr *)&address, sizeof(address)) < 0 || listen(client.fd, 1) < 0)
		need(NULL, "bind");
	client.fd = accept(client.fd, NULL, NULL);
	for (unsigned int step = 0;; step++) {
		if (poll(&client, 1, 1) > 0)
			serve(client.fd);
		change_segments(step);
		while (waitpid(-1, NULL, WNOHANG) > 0)
			;
	}
}
