// SPDX-License-Identifier: GPL-2.0
/*
 * aio-load FILE SEED MIB: keeps random Linux AIO reads, writes and syncs in flight on FILE, with O_DIRECT, and checks
 * each completion and each byte. The reads go to slots all over MIB of memory, and the slots keep their content.
 * The last eighth stays unused, so a migration that reads all of the memory in the freeze has not tracked it.
 *
 * On SIGUSR1, the program submits nothing more until every request has completed, checks all slots and the whole
 * file, and prints "verified N: REQUESTS requests". It prints "wrong: ..." and exits at the first fault.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define BLOCK  8192UL
#define WORDS  (BLOCK / sizeof(uint64_t))
#define BLOCKS 1024U
#define DEPTH  32

typedef uint64_t block_t[WORDS];

/* A version of a block of the file. Version 0 consists of zeros. */
struct content {
	uint32_t block, version;
};

static struct request {
	uint64_t serial; /* 0 if the entry is free */
	uint16_t opcode;
	uint32_t block, slot;
} requests[DEPTH];

static uint32_t version[BLOCKS], slots, in_flight;
static struct content *held; /* by each slot */
static block_t *memory;
static uint64_t submitted, completed, signalled;
static aio_context_t context;
static int file, completions;
static volatile sig_atomic_t asked;

#define wrong(...) (printf("wrong: " __VA_ARGS__), putchar('\n'), exit(1))

static uint64_t word_of(struct content c, size_t i)
{
	return c.version ? ((uint64_t)c.version << 32 | c.block << 12 | i) * 0x9e3779b97f4a7c15 : 0;
}

static void check_block(const uint64_t *data, struct content c, const char *where)
{
	for (size_t i = 0; i < WORDS; i++)
		if (data[i] != word_of(c, i))
			wrong("%s does not have version %u of block %u", where, c.version, c.block);
}

static bool is_busy(const struct request *new)
{
	for (const struct request *r = requests; r < requests + DEPTH; r++)
		if (r->serial && (r->block == new->block || r->slot == new->slot))
			return true;
	return false;
}

static void choose(struct request *r)
{
	static const uint16_t transfers[] = {IOCB_CMD_PREAD, IOCB_CMD_PREADV, IOCB_CMD_PWRITE,
					     IOCB_CMD_PWRITEV};

	do {
		r->block = (uint32_t)random() % BLOCKS;
		r->slot = (uint32_t)random() % (slots / 8 * 7);
	} while (is_busy(r));
	r->opcode = random() % 64 ? transfers[random() % 4] : random() % 2 ? IOCB_CMD_FSYNC : IOCB_CMD_FDSYNC;
	r->serial = ++submitted;
}

static bool is_sync(const struct request *r)
{
	return r->opcode == IOCB_CMD_FSYNC || r->opcode == IOCB_CMD_FDSYNC;
}

/* The control block is on the stack, so all requests in flight have the same address. */
static void submit(struct request *r)
{
	struct iocb control = {.aio_fildes = (uint32_t)file,
			       .aio_flags = IOCB_FLAG_RESFD,
			       .aio_resfd = (uint32_t)completions};
	struct iovec halves[2];

	choose(r);
	check_block(memory[r->slot], held[r->slot], "the memory");
	control.aio_data = r->serial * DEPTH + (uint64_t)(r - requests);
	control.aio_lio_opcode = r->opcode;
	for (size_t i = 0; i < 2; i++)
		halves[i] = (struct iovec){memory[r->slot] + i * WORDS / 2, BLOCK / 2};
	if (r->opcode == IOCB_CMD_PWRITE || r->opcode == IOCB_CMD_PWRITEV) {
		const struct content next = {r->block, ++version[r->block]};

		for (size_t i = 0; i < WORDS; i++)
			memory[r->slot][i] = word_of(next, i);
	}
	if (!is_sync(r)) {
		const bool vectored = r->opcode == IOCB_CMD_PREADV || r->opcode == IOCB_CMD_PWRITEV;

		held[r->slot] = (struct content){r->block, version[r->block]};
		control.aio_buf = vectored ? (uintptr_t)halves : (uintptr_t)memory[r->slot];
		control.aio_nbytes = vectored ? 2 : BLOCK;
		control.aio_offset = (int64_t)(r->block * BLOCK);
	}
	if (syscall(SYS_io_submit, context, 1, &(struct iocb *){&control}) != 1)
		wrong("io_submit(): %m");
	in_flight++;
}

static void complete(const struct io_event *event)
{
	struct request *r = &requests[event->data % DEPTH];

	if (r->serial != event->data / DEPTH)
		wrong("request %llu has completed twice", event->data / DEPTH);
	if (event->res != (is_sync(r) ? 0 : (int64_t)BLOCK))
		wrong("a request with the opcode %u has the result %lld", r->opcode, event->res);
	check_block(memory[r->slot], held[r->slot], "a completed request");
	r->serial = 0;
	in_flight--;
	completed++;
}

/* Only the signal may interrupt the wait. */
static void reap(void)
{
	const bool was_asked = asked;
	struct io_event events[DEPTH];
	const long n =
		syscall(SYS_io_getevents, context, 1, 1 + random() % DEPTH, events, &(struct timespec){30});

	if (n == 0)
		wrong("%u requests have not completed for 30 s", in_flight);
	if (n < 0 && (errno != EINTR || asked == was_asked))
		wrong("io_getevents(): %m");
	for (long i = 0; i < n; i++)
		complete(&events[i]);
}

/* The kernel signals the eventfd just after it has added the event, so the last read may have to wait. */
static void verify(void)
{
	static alignas(4096) block_t data;
	static unsigned int count;
	struct io_event extra;
	uint64_t more;

	while (in_flight)
		reap();
	while (signalled < completed && read(completions, &more, sizeof(more)) == sizeof(more))
		signalled += more;
	if (signalled != completed || syscall(SYS_io_getevents, context, 0, 1, &extra, &(struct timespec){0}))
		wrong("there are more completions than requests");
	for (uint32_t i = 0; i < slots; i++)
		check_block(memory[i], held[i], "the memory");
	for (uint32_t i = 0; i < BLOCKS; i++) {
		if (pread(file, data, BLOCK, (off_t)(i * BLOCK)) != (ssize_t)BLOCK)
			wrong("pread(): %m");
		check_block(data, (struct content){i, version[i]}, "the file");
	}
	asked = false;
	printf("verified %u: %llu requests\n", ++count, (unsigned long long)completed);
}

static void on_signal(int number)
{
	asked = true;
}

int main(int argc, char **argv)
{
	if (argc != 4)
		return 2;
	setlinebuf(stdout);
	srandom((unsigned int)atoi(argv[2]));
	slots = (uint32_t)(((size_t)atoi(argv[3]) << 20) / BLOCK);
	held = calloc(slots, sizeof(*held));
	memory = mmap(NULL, slots * BLOCK, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	file = open(argv[1], O_RDWR | O_CREAT | O_EXCL | O_DIRECT, 0600);
	completions = eventfd(0, 0);
	if (!held || memory == MAP_FAILED || file < 0 || syscall(SYS_io_setup, 1024, &context) < 0)
		wrong("set-up: %m");
	memset(memory, 0, slots * BLOCK);
	for (uint32_t i = 0; i < BLOCKS; i++)
		if (write(file, memory[0], BLOCK) != (ssize_t)BLOCK)
			wrong("write(): %m");
	signal(SIGUSR1, on_signal);
	puts("ready");
	for (;; reap()) {
		if (asked)
			verify();
		for (struct request *r = requests; r < requests + DEPTH; r++)
			if (!r->serial)
				submit(r);
	}
}
