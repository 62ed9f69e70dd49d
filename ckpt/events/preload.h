/* SPDX-License-Identifier: GPL-2.0 */
/* The environment variables and image files through which the worker instructs the preloaded library. */
#ifndef SSI_CKPT_EVENTS_PRELOAD_H
#define SSI_CKPT_EVENTS_PRELOAD_H

#include <stdint.h>
#include <sys/epoll.h>

#define EVENTS_DEADLINES_ENV "SSI_DEADLINES"   /* dump, pre-copy: ID of the BPF iterator, or 0 */
#define EVENTS_SAVE_ENV	     "SSI_EVENTS_SAVE" /* dump: the image directory */
#define EVENTS_LOAD_ENV	     "SSI_EVENTS_LOAD" /* restore: the image directory */

/* An array of struct blocked_syscall; see ckpt/events/calls/blocked_calls.h. */
#define BLOCKED_CALLS_FILE "blocked-calls"
/* Arrays of struct call_rest, which take precedence. See ckpt/events/calls/rest.h. */
#define CALL_RESTS_FILE "call-rests"
#define CALL_WAITS_FILE "call-waits"
/* The SVE registers of arm64 threads; see ckpt/events/vectors.c. */
#define VECTORS_FILE "vectors"
/* An array of struct expired_timer_signal: the timers that expired after CRIU had saved the pending signals. */
#define TIMER_SIGNALS_FILE "timer-signals"
/* The processes that a signal has stopped; see ckpt/preload/tasks/stop_reports.c. */
#define STOPPED_FILE "stopped"
/* In the same format, the processes whose continuation their parent has not yet waited for. */
#define CONTINUED_FILE "continued"
/* The inodes, as uint32_t, of the ping sockets that CRIU has saved as UDP sockets. */
#define PING_SOCKETS_FILE "ping-sockets"

#define TIMER_SIGNAL_ALARM (-1) /* stands for ITIMER_REAL */

struct expired_timer_signal {
	int32_t pid;
	int32_t timer; /* ID of a POSIX timer, or TIMER_SIGNAL_ALARM */
};

/* Begins the path of a POSIX message queue in the patched images: PREFIX CAPACITY:SIZE:MODE:/NAME. */
#define MQUEUE_PREFIX "netssi-mqueue:"

/* The counter of an eventfd in the patched images that asks for an empty one with EFD_SEMAPHORE. */
#define EVENTFD_SEMAPHORE_MARK UINT32_MAX

/* Unused bits of a pipe's signal number (F_SETSIG) in the patched images ask for a new open file with this access mode. */
#define REOPEN_MODE_SHIFT 8
#define REOPEN_MARK(mode) ((4UL | (mode)) << REOPEN_MODE_SHIFT)

/*
 * Unused bits of an edge-triggered entry in the patched images hold the events that the program has received.
 */
#define EPOLL_READY_MASK     (EPOLLIN | EPOLLPRI | EPOLLOUT | EPOLLERR | EPOLLHUP)
#define EPOLL_RECEIVED_SHIFT 16
/* An entry with these events is not added. Its data is the fd number with which the next entry is added. */
#define EPOLL_NUMBER_MARK (1U << 24)

/* The kernel clears all events of a one-shot entry when it fires, even the two that it always adds. */
static inline bool epoll_has_oneshot_fired(uint32_t events)
{
	return (events & (EPOLLONESHOT | EPOLLERR | EPOLLHUP)) == EPOLLONESHOT;
}

#endif
