// SPDX-License-Identifier: GPL-2.0
/* See keeper.h. */
#include "ckpt/memory/source/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "ckpt/memory/format/stream.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define STACK_BYTES (128 << 10)
#define BUSY_NS	    20000000	/* of CPU time; a thread that sleeps has used far less */
#define NO_ADDRESS  (1LL << 62) /* the write fails when it continues */

struct keeper {
	int memory;
	char *buffer;
	clockid_t cpu_clock;
	sem_t is_abandoned;
};

static int faults = -1, failures = -1; /* the userfaultfd of the buffers, and an eventfd */

static void free_keeper(struct keeper *k)
{
	close_fd(&k->memory);
	munmap(k->buffer, MEMORY_PAGE);
	free(k);
}

/* The write ends early if the address space has already ended. */
static void *write_to_nowhere(void *keeper)
{
	struct keeper *k = keeper;

	if (pwrite(k->memory, k->buffer, 1, NO_ADDRESS) >= 0 || sem_trywait(&k->is_abandoned) < 0) {
		eventfd_write(failures, 1);
		TEMP_FAILURE_RETRY(sem_wait(&k->is_abandoned));
	}
	free_keeper(k);
	return nullptr;
}

static bool open_notifications(void)
{
	_close_ int uffd = faults < 0 ? (int)syscall(SYS_userfaultfd, O_CLOEXEC | O_NONBLOCK) : -1;

	if (uffd >= 0 && ioctl(uffd, UFFDIO_API, &(struct uffdio_api){UFFD_API}) == 0 &&
	    (failures = eventfd(0, EFD_CLOEXEC)) >= 0)
		faults = take_fd(uffd);
	return faults >= 0;
}

static bool start_thread(struct keeper *k, pthread_t *thread)
{
	struct uffdio_register missing = {{(uintptr_t)k->buffer, MEMORY_PAGE}, UFFDIO_REGISTER_MODE_MISSING};
	pthread_attr_t attributes;
	bool started;

	if (k->memory < 0 || ioctl(faults, UFFDIO_REGISTER, &missing) < 0 || pthread_attr_init(&attributes))
		return false;
	pthread_attr_setstacksize(&attributes, STACK_BYTES);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	started = pthread_create(thread, &attributes, write_to_nowhere, k) == 0;
	pthread_attr_destroy(&attributes);
	return started;
}

/* A signal or a stop of the tracker can make the other threads report their faults again. */
static bool await_fault(const struct keeper *k)
{
	struct pollfd p[2] = {{faults, POLLIN}, {failures, POLLIN}};
	struct uffd_msg message;
	eventfd_t count;

	while (TEMP_FAILURE_RETRY(poll(p, 2, -1)) > 0 && !p[1].revents)
		if (read(faults, &message, sizeof(message)) > 0 &&
		    message.arg.pagefault.address == (uintptr_t)k->buffer)
			return true;
	eventfd_read(failures, &count);
	return false;
}

/* Takes ownership of `memory`. */
static struct keeper *start_keeper(int memory)
{
	struct keeper *k = must(malloc(sizeof(*k)));
	pthread_t thread;

	k->memory = memory;
	k->buffer = mmap(nullptr, MEMORY_PAGE, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	sem_init(&k->is_abandoned, 0, 0);
	if (!start_thread(k, &thread)) {
		free_keeper(k);
		return nullptr;
	}
	if (!await_fault(k)) {
		sem_post(&k->is_abandoned);
		return nullptr;
	}
	/* Freeing the memory must not delay the application. */
	pthread_setschedparam(thread, SCHED_OTHER, &(struct sched_param){0});
	pthread_getcpuclockid(thread, &k->cpu_clock);
	return k;
}

struct keeper *address_space_hold_reference(pid_t pid)
{
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/mem", pid);
	return open_notifications() ? start_keeper(open(path, O_WRONLY | O_CLOEXEC)) : nullptr;
}

struct keeper *address_space_renew_if_busy(struct keeper *k)
{
	struct keeper *fresh;

	if (!k || clock_read_ns(k->cpu_clock) < BUSY_NS)
		return k;
	fresh = start_keeper(fcntl(k->memory, F_DUPFD_CLOEXEC, 0));
	if (fresh)
		address_space_release_reference(k);
	return fresh ?: k;
}

void address_space_release_reference(struct keeper *k)
{
	struct uffdio_range buffer = {0, MEMORY_PAGE};

	if (!k)
		return;
	buffer.start = (uintptr_t)k->buffer;
	sem_post(&k->is_abandoned);
	ioctl(faults, UFFDIO_UNREGISTER, &buffer);
}
