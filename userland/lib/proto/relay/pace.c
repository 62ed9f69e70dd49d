// SPDX-License-Identifier: GPL-2.0
/* See pace.h. There is no lock, because a process that shares the limiter may be killed at any time. */
#include "pace.h"

#include <limits.h>
#include <linux/futex.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define NS_PER_S    1000000000
#define BURST_NS    20000000 /* unused time that a stream may make up for */
#define SLICE_BYTES 65536

/* netd and a supervisor of another release share this layout. */
struct pace_state {
	uint64_t rate;
	_Atomic uint64_t bytes;
	_Atomic int64_t free_ns;     /* CLOCK_MONOTONIC at which all bytes so far have had their time */
	_Atomic uint32_t is_limited; /* a futex */
};

struct pace {
	atomic_uint references;
	int fd;
	struct pace_state *state;
};

struct pace *pace_limiter_open(int fd)
{
	void *state = mmap(nullptr, sizeof(struct pace_state), PROT_READ | PROT_WRITE,
			   MAP_SHARED | (fd < 0 ? MAP_ANONYMOUS : 0), fd, 0);
	struct pace *p = must(state == MAP_FAILED ? nullptr : malloc(sizeof(*p)));

	*p = (struct pace){1, fd, state};
	return p;
}

struct pace *pace_limiter_new(uint64_t rate)
{
	_close_ int fd = memfd_create("ssi-pace", MFD_CLOEXEC);
	struct pace *p = pace_limiter_open(ftruncate(fd, sizeof(struct pace_state)) == 0 ? take_fd(fd) : -1);

	p->state->rate = rate;
	p->state->is_limited = rate > 0;
	return p;
}

int pace_limiter_fd(const struct pace *p)
{
	return p->fd;
}

struct pace *pace_limiter_ref(struct pace *p)
{
	if (p)
		p->references++;
	return p;
}

void pace_limiter_unref(struct pace *p)
{
	if (!p || --p->references)
		return;
	munmap(p->state, sizeof(*p->state));
	close_fd(&p->fd);
	free(p);
}

void pace_remove_rate_limit(struct pace *p)
{
	if (p && atomic_exchange(&p->state->is_limited, 0))
		syscall(SYS_futex, &p->state->is_limited, FUTEX_WAKE, INT_MAX, nullptr, nullptr, 0);
}

static void await_turn(struct pace_state *s, size_t bytes)
{
	const int64_t earliest = monotonic_ns() - BURST_NS;
	int64_t before = s->free_ns, until;

	do
		until = MAX(before, earliest) + (int64_t)(bytes * NS_PER_S / s->rate);
	while (!atomic_compare_exchange_weak(&s->free_ns, &before, until));
	while (s->is_limited && monotonic_ns() < until)
		syscall(SYS_futex, &s->is_limited, FUTEX_WAIT_BITSET, 1,
			&(struct timespec){until / NS_PER_S, until % NS_PER_S}, nullptr,
			FUTEX_BITSET_MATCH_ANY);
}

size_t pace_slice(const struct pace *p, size_t bytes)
{
	return p->state->is_limited ? MIN(bytes, SLICE_BYTES) : bytes;
}

void pace_wait_to_send(struct pace *p, size_t bytes)
{
	if (p->state->is_limited)
		await_turn(p->state, bytes);
	p->state->bytes += bytes;
}

uint64_t pace_get_bytes_sent(struct pace *p)
{
	return p->state->bytes;
}
