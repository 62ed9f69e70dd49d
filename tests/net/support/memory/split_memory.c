// SPDX-License-Identifier: GPL-2.0
/*
 * split-memory PORT SHAPE...: has mappings whose layout is hard to restore or to follow. Each command is a line, and its
 * answer ends with a line that has a dot:
 *
 *   layout  prints the protection and the flags of the pieces of each mapping
 *   check   prints "ok", or the first mapping with wrong contents
 *   resize  makes the pieces of each mapping equal, extends it with mremap() and splits it again; prints "ok", or the
 *           mapping for which that fails
 *   move    moves the buffer of the shape `mremap`
 *   hold    leaves the buffer of the shape `moving` alone until the command `grow`
 *
 * The shapes are `pieces`, `code` and `stacks=N`, and `realloc`, `mremap`, `moving` and `brk`, which keep growing.
 * `locked` locks the shapes before it.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define PAGE	    4096UL
#define MIB	    (1UL << 20)
#define READ_WRITE  (PROT_READ | PROT_WRITE)
#define MOVE_STEPS  40
#define NOISE_BYTES (16 * MIB)

enum change { PROTECT, EMPTY, ADVISE, LOCK };

/* An EMPTY piece is discarded and then protected. */
static struct mapping {
	const char *name;
	size_t size, piece, piece_size;
	enum change change;
	int how, undo;
	bool is_reserved; /* the piece has never been writable */
	char *at;
} mappings[] = {
	{"read-only start", 8 * MIB, 0, 2 * MIB, PROTECT, PROT_READ},
	{"read-only page", 4 * MIB, 0, PAGE, PROTECT, PROT_READ},
	{"inaccessible middle", 4 * MIB, 2 * MIB, 3 * PAGE, PROTECT, PROT_NONE},
	{"empty middle", 4 * MIB, 2 * MIB, PAGE, EMPTY, PROT_NONE},
	{"large empty middle", 260 * MIB, 2 * MIB, 256 * MIB, EMPTY, PROT_NONE},
	{"small with an empty middle", 16 * PAGE, 8 * PAGE, PAGE, EMPTY, PROT_NONE},
	{"executable end", 4 * MIB, 3 * MIB, MIB, PROTECT, PROT_READ | PROT_EXEC},
	{"not inherited", 4 * MIB, MIB, PAGE, ADVISE, MADV_DONTFORK, MADV_DOFORK},
	{"not dumped", 4 * MIB, 0, 2 * MIB, ADVISE, MADV_DONTDUMP, MADV_DODUMP},
	{"locked", 4 * MIB, MIB, 16 * PAGE, LOCK},
	{"reserved end", 2048 * MIB, 2 * MIB, 2046 * MIB, EMPTY, PROT_NONE, .is_reserved = true},
	{"reserved start", 64 * MIB, 0, 62 * MIB, EMPTY, PROT_NONE, .is_reserved = true},
};

static size_t n_mappings;
static void *volatile heap;

static struct buffer {
	const char *name;
	char *at;
	size_t size;
	bool is_held;
} buffers[] = {{"realloc"}, {"mremap"}, {"moving"}, {"brk"}, {"code"}};

#define each_mapping(m) for (struct mapping *m = mappings; m < mappings + n_mappings; m++)
#define each_buffer(b)	for (struct buffer *b = buffers; b < buffers + sizeof(buffers) / sizeof(*b); b++)

static void need(bool success, const char *what)
{
	if (success)
		return;
	perror(what);
	exit(1);
}

/* The free addresses on both sides keep it apart from the other mappings. */
static char *map_alone(size_t size, int protection)
{
	static char *next = (char *)(1UL << 38);
	char *at = mmap(next, size, protection, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);

	need(at != MAP_FAILED, "mmap");
	next += size + 4 * MIB + 3 * PAGE;
	return at;
}

static void fill(char *at, size_t from, size_t to)
{
	for (size_t i = from; i < to; i += PAGE)
		*(size_t *)(at + i) = ~i;
}

static bool is_filled(const char *at, size_t from, size_t to)
{
	while (from < to && *(const size_t *)(at + from) == ~from)
		from += PAGE;
	return from >= to;
}

/* ---- pieces ---- */

static void split(const struct mapping *m)
{
	char *piece = m->at + m->piece;

	if (m->change == EMPTY)
		need(madvise(piece, m->piece_size, MADV_DONTNEED) == 0, m->name);
	need((m->change == LOCK	    ? mlock(piece, m->piece_size)
	      : m->change == ADVISE ? madvise(piece, m->piece_size, m->how)
				    : mprotect(piece, m->piece_size, m->how)) == 0,
	     m->name);
}

static void join(const struct mapping *m)
{
	char *piece = m->at + m->piece;

	need((m->change == LOCK	    ? munlock(piece, m->piece_size)
	      : m->change == ADVISE ? madvise(piece, m->piece_size, m->undo)
				    : mprotect(piece, m->piece_size, READ_WRITE)) == 0,
	     m->name);
}

static void make_pieces(void)
{
	n_mappings = sizeof(mappings) / sizeof(*mappings);
	each_mapping(m)
	{
		const size_t after = m->piece + m->piece_size;

		m->at = map_alone(m->size, m->is_reserved ? PROT_NONE : READ_WRITE);
		mprotect(m->at, m->piece, READ_WRITE);
		mprotect(m->at + after, m->size - after, READ_WRITE);
		fill(m->at, 0, m->change == EMPTY ? m->piece : after);
		fill(m->at, after, m->size);
		split(m);
	}
}

static const char *resize(void)
{
	each_mapping(m)
	{
		join(m);
		if (mremap(m->at, m->size, m->size + PAGE, 0) == MAP_FAILED)
			return m->name;
		munmap(m->at + m->size, PAGE);
		split(m);
	}
	return "ok";
}

/* The flags of overcommit accounting and of soft-dirty tracking may change. */
static void print_flags(int client, char *line)
{
	for (char *flag; (flag = strsep(&line, " \n"));)
		if (*flag && !strstr("ac nr sd", flag))
			dprintf(client, " %s", flag);
	dprintf(client, "\n");
}

static const struct mapping *mapping_at(uintptr_t address)
{
	each_mapping(m) if (address - (uintptr_t)m->at < m->size) return m;
	return NULL;
}

static void print_layout(int client)
{
	FILE *smaps = fopen("/proc/self/smaps", "r");
	const struct mapping *m = NULL;
	char line[512], protection[5];
	uintptr_t start, end;

	while (fgets(line, sizeof(line), smaps)) {
		if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR " %4s", &start, &end, protection) == 3 &&
		    (m = mapping_at(start)))
			dprintf(client, "%s: %" PRIxPTR "-%" PRIxPTR " %s", m->name, start, end, protection);
		else if (m && strncmp(line, "VmFlags:", 8) == 0)
			print_flags(client, line + 8);
	}
	fclose(smaps);
}

/* ---- buffers and stacks ---- */

static void grow_buffer(struct buffer *b, size_t more, bool may_move)
{
	const size_t size = b->size + more;

	if (strcmp(b->name, "realloc") == 0)
		b->at = realloc(b->at, size);
	else if (strcmp(b->name, "brk") == 0)
		b->at = (char *)sbrk((intptr_t)more) - b->size;
	else if (!b->at)
		b->at = map_alone(size, READ_WRITE);
	else if (may_move)
		b->at = mremap(b->at, b->size, size, MREMAP_MAYMOVE | MREMAP_FIXED,
			       b->at + size + 4 * MIB + 3 * PAGE);
	else
		b->at = mremap(b->at, b->size, size, 0);
	need(b->at && b->at != MAP_FAILED, b->name);
	fill(b->at, b->size, size);
	b->size = size;
}

/* Reading takes no memory. The noise cannot be compressed, so it keeps a slow link busy. */
static void make_stacks(int count)
{
	const int file = open("/proc/self/exe", O_RDONLY);
	long *noise = malloc(NOISE_BYTES);

	for (size_t i = 0; i < NOISE_BYTES / sizeof(*noise); i++)
		noise[i] = random() << 32 | random();
	heap = noise;
	while (count--) {
		volatile char *stack =
			mmap(NULL, MIB + PAGE, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);

		need(stack != MAP_FAILED, "mmap");
		if (count % 8 == 0) /* so that some stacks are adjacent and others are not */
			mprotect((void *)stack, PAGE, PROT_NONE);
		else
			mmap((void *)stack, PAGE, PROT_NONE, MAP_PRIVATE | MAP_FIXED, file, 0);
		for (size_t page = 1; page < 70; page++)
			(void)stack[page * PAGE];
		stack[MIB] = 1;
	}
	close(file);
}

static void make_shape(const char *shape)
{
	if (strcmp(shape, "pieces") == 0)
		make_pieces();
	if (strcmp(shape, "locked") == 0)
		need(mlockall(MCL_CURRENT) == 0, shape);
	if (strncmp(shape, "stacks=", 7) == 0)
		make_stacks(atoi(shape + 7));
	each_buffer(b)
	{
		if (strcmp(shape, b->name) != 0)
			continue;
		grow_buffer(b, 32 * MIB, false);
		if (strcmp(shape, "code") == 0)
			mprotect(b->at, b->size, PROT_READ | PROT_EXEC);
	}
}

/* ---- commands ---- */

static const char *check(void)
{
	each_mapping(m)
	{
		const size_t after = m->piece + m->piece_size;

		if (!is_filled(m->at, 0, m->change <= EMPTY && m->how == PROT_NONE ? m->piece : after) ||
		    !is_filled(m->at, after, m->size))
			return m->name;
	}
	each_buffer(b) if (!is_filled(b->at, 0, b->size)) return b->name;
	return "ok";
}

static void serve(int client)
{
	char line[64] = "";

	if (read(client, line, sizeof(line) - 1) <= 0)
		exit(0);
	each_buffer(b) if (strncmp(line, "move", 4) == 0 && strcmp(b->name, "mremap") == 0)
		grow_buffer(b, 0, true);
	if (strncmp(line, "hold", 4) == 0 || strncmp(line, "grow", 4) == 0)
		each_buffer(b) b->is_held = line[0] == 'h' && strcmp(b->name, "moving") == 0;
	if (strncmp(line, "layout", 6) == 0)
		print_layout(client);
	else
		dprintf(client, "%s\n", strncmp(line, "resize", 6) == 0 ? resize() : check());
	dprintf(client, ".\n");
}

int main(int argc, char **argv)
{
	struct sockaddr_in address = {AF_INET, htons(argc >= 2 ? (uint16_t)atoi(argv[1]) : 0)};
	struct pollfd client = {socket(AF_INET, SOCK_STREAM, 0), POLLIN};

	heap = malloc(1); /* malloc() must not extend the heap after the shape `brk` has */
	for (int i = 2; i < argc; i++)
		make_shape(argv[i]);
	setsockopt(client.fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	need(bind(client.fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(client.fd, 1) == 0,
	     "bind");
	client.fd = accept(client.fd, NULL, NULL);
	for (unsigned int step = 1;; step++) {
		if (poll(&client, 1, 1) > 0)
			serve(client.fd);
		each_buffer(b) if (b->size && !b->is_held && strcmp(b->name, "code") != 0)
			grow_buffer(b, PAGE, strcmp(b->name, "moving") == 0 && step % MOVE_STEPS == 0);
	}
}
