// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/proto/formats/fence_record.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

static struct flock lock_of(enum fence_party party)
{
	return (struct flock){.l_type = F_WRLCK, .l_start = party, .l_len = 1};
}

/* The lock belongs to the process, so that a child that netd is just starting does not hold it. */
int fence_file_open(struct fence_file *f, enum fence_party party)
{
	_close_ int fd = open(FENCE_RECORD, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	struct flock lock = lock_of(party);
	void *map;

	/* With the page allocated, a full file system cannot raise SIGBUS later. */
	if (fd < 0 || fcntl(fd, F_SETLK, &lock) < 0 || fallocate(fd, 0, 0, sizeof(*f->record)) < 0)
		return -errno;
	map = mmap(nullptr, sizeof(*f->record), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (map == MAP_FAILED)
		return -errno;
	*f = (struct fence_file){.record = map, .fd = take_fd(fd)};
	return 0;
}

pid_t fence_party_pid(const struct fence_file *f, enum fence_party party)
{
	struct flock lock = lock_of(party);

	return fcntl(f->fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid ?: -1 : 0;
}

void fence_wake(struct fence_record *r)
{
	r->changes++;
	syscall(SYS_futex, &r->changes, FUTEX_WAKE, INT_MAX);
}

void fence_set_deadline(struct fence_record *r, int64_t deadline_ns)
{
	if (atomic_exchange(&r->deadline_ns, deadline_ns) != deadline_ns)
		fence_wake(r);
}

void fence_await_change(struct fence_record *r, uint32_t seen, int64_t until_ns)
{
	const struct timespec until = {.tv_sec = until_ns / 1000000000, .tv_nsec = until_ns % 1000000000};

	syscall(SYS_futex, &r->changes, FUTEX_WAIT_BITSET, seen, &until, nullptr, FUTEX_BITSET_MATCH_ANY);
}
