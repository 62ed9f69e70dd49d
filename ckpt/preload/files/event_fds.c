// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, to create event descriptors with state that can only be set at their
 * creation. ckpt/events/descriptors.c and ckpt/events/epoll.c mark them in the images.
 */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/events/preload.h"
#include "ckpt/events/fd_number.h"
#include "ckpt/preload/record.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

static int control(int epoll, int op, int fd, struct epoll_event *event)
{
	return (int)syscall(SYS_epoll_ctl, epoll, op, fd, event);
}

static bool consume(int epoll)
{
	struct epoll_event event;

	return epoll_wait(epoll, &event, 1, 0) == 1;
}

/* The read end of an empty pipe has no event, so one byte passes through the pipe. */
static bool consume_with_byte(int epoll, int fd)
{
	_close_ int both = -1;
	char byte = 0;
	struct stat st;
	bool consumed;

	if (fstat(fd, &st) < 0 || !S_ISFIFO(st.st_mode) || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY)
		return false;
	both = open(fd_path(fd).text, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (both < 0 || write(both, &byte, 1) != 1)
		return false;
	consumed = consume(epoll);
	return read(both, &byte, 1) == 1 && consumed;
}

/* The kernel arms every new entry for errors and hang-ups, and disarms it only by reporting it. */
static int add_fired(int epoll, int fd, struct epoll_event *event)
{
	struct epoll_event any = {event->events | EPOLLIN | EPOLLOUT | EPOLLPRI, event->data};

	if (control(epoll, EPOLL_CTL_ADD, fd, &any) < 0)
		return -1;
	return consume(epoll) || consume_with_byte(epoll, fd) ? 0 : control(epoll, EPOLL_CTL_MOD, fd, event);
}

/*
 * A restored file can be ready for more than the original was, for example if its data is more compact. That
 * edge is new. The later entries then keep their edges too, because consume() would take this one.
 */
static int add_edge_triggered(int epoll, int fd, struct epoll_event event)
{
	uint32_t received = event.events >> EPOLL_RECEIVED_SHIFT & EPOLL_READY_MASK;
	struct pollfd p = {.fd = fd, .events = (short)(event.events & EPOLL_READY_MASK)};
	bool idle = poll(&(struct pollfd){.fd = epoll, .events = POLLIN}, 1, 0) == 0;

	event.events &= ~(received << EPOLL_RECEIVED_SHIFT);
	if (control(epoll, EPOLL_CTL_ADD, fd, &event) < 0)
		return -1;
	if (idle && poll(&p, 1, 0) > 0 && !((uint32_t)p.revents & ~received))
		consume(epoll);
	return 0;
}

static int add(int epoll, int fd, struct epoll_event *event)
{
	if (epoll_has_oneshot_fired(event->events))
		return add_fired(epoll, fd, event);
	if (event->events >> EPOLL_RECEIVED_SHIFT & EPOLL_READY_MASK)
		return add_edge_triggered(epoll, fd, *event);
	return control(epoll, EPOLL_CTL_ADD, fd, event);
}

static int add_with_number(int epoll, int fd, int number, struct epoll_event *event)
{
	_borrowed_number_ borrowed = fd_number_borrow(number, fd);

	return borrowed.number < 0 ? -1 : add(number == epoll ? borrowed.own : epoll, number, event);
}

EXPORTED int epoll_ctl(int epoll, int op, int fd, struct epoll_event *event)
{
	static int number = -1;

	if (op != EPOLL_CTL_ADD)
		return control(epoll, op, fd, event);
	if (event->events & (EPOLL_NUMBER_MARK | EPOLL_READY_MASK << EPOLL_RECEIVED_SHIFT) ||
	    epoll_has_oneshot_fired(event->events))
		hook_record_call(HOOK_EPOLL);
	if (event->events != EPOLL_NUMBER_MARK)
		return number < 0 ? add(epoll, fd, event)
				  : add_with_number(epoll, fd, take_fd(number), event);
	number = (int)event->data.u64;
	return 0;
}

EXPORTED int eventfd(unsigned int count, int flags)
{
	if (count != EVENTFD_SEMAPHORE_MARK)
		return (int)syscall(SYS_eventfd2, count, flags);
	hook_record(HOOK_EVENTFD);
	return (int)syscall(SYS_eventfd2, 0, flags | EFD_SEMAPHORE);
}

/* CRIU passes all status flags of the file, but the call rejects O_ASYNC. */
EXPORTED int inotify_init1(int flags)
{
	int fd = (int)syscall(SYS_inotify_init1, flags & (IN_CLOEXEC | IN_NONBLOCK));

	if (fd >= 0)
		fcntl(fd, F_SETFL, flags);
	return fd;
}
