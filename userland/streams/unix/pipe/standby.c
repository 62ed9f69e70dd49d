// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/standby.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"

constexpr long LOOK_MS = 10;
constexpr long CONFIRM_MS = 2; /* until the second look at the same call */

static void (*resume_loop)(void);
static int timer = -1;
static bool has_standby;
static pid_t loop_thread;
static atomic_bool is_timed;
/* The number of the guarded call in progress, or 0. The thread that clears it has the event loop. */
static _Atomic uint64_t running;
static thread_local jmp_buf *retirement; /* NULL in the main thread */

static void look_in(long ms)
{
	is_timed = true;
	timerfd_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = ms * 1000000}, nullptr);
}

/* ---- the standby thread ---- */

/* A thread that waits for a CPU or a debugger is not replaced. */
static bool loop_sleeps(void)
{
	const char state = procfs_stat(loop_thread).state;

	return state != 'R' && state != 't';
}

/* `is_timed` is cleared before `running` is read, and a call does the reverse, so one of the two starts the timer. */
static void wait_for_sleeping_call(void)
{
	for (uint64_t call, seen = 0;; seen = call) {
		read(timer, &(uint64_t){}, sizeof(uint64_t));
		is_timed = false;
		call = running;
		if (!call)
			continue;
		if (call == seen && loop_sleeps() && atomic_compare_exchange_strong(&running, &seen, 0))
			return;
		look_in(CONFIRM_MS);
	}
}

static void *stand_by(void *unused)
{
	jmp_buf end;

	wait_for_sleeping_call();
	has_standby = false;
	retirement = &end;
	if (!setjmp(end))
		resume_loop();
	retirement = nullptr;
	return unused;
}

/* ---- the event loop ---- */

void standby_begin(void (*resume)(void))
{
	resume_loop = resume;
}

/* The new thread inherits the loop's signal mask and credentials. */
bool standby_is_ready(void)
{
	pthread_t thread;

	if (has_standby)
		return true;
	if (timer < 0 && (timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)) < 0)
		return false;
	loop_thread = gettid();
	has_standby = pthread_create(&thread, nullptr, stand_by, nullptr) == 0;
	if (has_standby)
		pthread_detach(thread);
	return has_standby;
}

bool standby_guard(void (*fn)(void *arg), void *arg)
{
	static uint64_t calls;
	uint64_t call = ++calls;

	running = call;
	if (!is_timed)
		look_in(LOOK_MS);
	fn(arg);
	return atomic_compare_exchange_strong(&running, &call, 0);
}

/* The main thread must stay, because /proc/self/fd is empty without it. Unwinding the others would load a library. */
void standby_retire(void)
{
	if (retirement)
		longjmp(*retirement, 1);
	for (;;)
		pause();
}
