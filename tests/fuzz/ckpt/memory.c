// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the receiver of the memory stream from another node. The bytes after the end of the stream are taken as the
 * plan. A plan that is accepted must name only memory that exists. Each SEPARATOR in the input begins the bytes of a lane.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/mman.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/syscall.h>

#include "ckpt/memory/target/plan.h"
#include "ckpt/memory/target/receiver.h"
#include "tests/fuzz/fuzz.h"
#include "userland/lib/proto/relay/lane_set.h"

#define PLAN_MAX  64
#define SEPARATOR "LANE"

int sched_setscheduler(pid_t pid, int policy, const struct sched_param *param)
{
	return 0;
}

/* The machine's System V segments and huge pages must not change. */
int shmget(key_t key, size_t size, int flags)
{
	errno = ENOSPC;
	return -1;
}

int open(const char *path, int flags, ...)
{
	errno = EACCES;
	return strncmp(path, "/proc/sys/", 10) == 0 ? -1
						    : (int)syscall(SYS_openat, AT_FDCWD, path, flags, 0600);
}

int memfd_create(const char *name, unsigned int flags)
{
	return (int)syscall(SYS_memfd_create, name, flags & (MFD_CLOEXEC | MFD_ALLOW_SEALING));
}

/* Nobody reads the replies. */
ssize_t send(int fd, const void *data, size_t len, int flags)
{
	return (ssize_t)len;
}

/* A short input could allocate gigabytes of huge pages. */
int madvise(void *at, size_t len, int advice)
{
	return advice == MADV_COLLAPSE ? 0 : (int)syscall(SYS_madvise, at, len, advice);
}

static void check_plan(const struct memory_placement_plan *plan, const struct received_memory_area *areas)
{
	struct memory_plan_descendants *heirs = memory_plan_build_descendant_lists(plan);

	plan_each(p, plan) {
		if (p->kind != PLAN_PROCESS)
			continue;
		fuzz_check(!p->process.staging || heirs[p - plan->entry].n);
		plan_each_range(r, plan, p) {
			const volatile char *first = areas[r->area].base + r->range.offset;

			(void)first[0];
			(void)first[r->range.end - r->range.start - 1];
		}
	}
	for (size_t i = 0; i <= plan->n; i++)
		free(heirs[i].process);
	free(heirs);
}

/* The lanes have no secret, so they are not encrypted. */
static bool no_cipher(struct byte_channel *plain, struct byte_channel *wire, const struct handed *handed)
{
	abort();
}

static lane_cipher_fn *load_cipher(void)
{
	return no_cipher;
}

/* Returns a socket with the bytes up to the next separator, and advances `at` past it. */
static int next_socket(const uint8_t **at, const uint8_t *end)
{
	const uint8_t *separator = memmem(*at, (size_t)(end - *at), SEPARATOR, strlen(SEPARATOR));
	const ssize_t len = (separator ?: end) - *at;
	int ends[2];

	fuzz_check(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
	fuzz_check(write(ends[1], *at, (size_t)len) == len);
	close(ends[1]);
	*at = separator ? separator + strlen(SEPARATOR) : end;
	return ends[0];
}

static int open_stream(const uint8_t *at, const uint8_t *end)
{
	const int stream = next_socket(&at, end);
	struct lane_set lanes = {0};

	while (at < end && lanes.count < LANES_MAX)
		lanes.socket[lanes.count++] = next_socket(&at, end);
	return lane_set_pack(&lanes, stream, -1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct received_memory_area areas[MEMORY_AREAS];
	struct memory_placement_plan_entry entries[PLAN_MAX];
	struct memory_placement_plan plan = {entries};
	const int stream = open_stream(data, data + size);
	ssize_t n;

	if (memory_receive_stream(stream, -1, areas, load_cipher) == 0 &&
	    (n = read(stream, entries, sizeof(entries))) > 0) {
		plan.n = (size_t)n / sizeof(*entries);
		if (memory_plan_fits_received_areas(&plan, areas))
			check_plan(&plan, areas);
	}
	for (size_t i = 0; i < MEMORY_AREAS; i++)
		if (areas[i].pages)
			received_area_free(&areas[i]);
	close(stream);
	return 0;
}
