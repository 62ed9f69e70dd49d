// SPDX-License-Identifier: GPL-2.0
/* Runs system calls on pipes, directly or in a pool of helper threads. */
#include "userland/streams/unix/pipe/pipe_job.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loop.h"
#include "userland/streams/unix/pipe/standby.h"

#define STACK_SIZE   (256 << 10)
#define IDLE_MS	     10000 /* an idle thread exits after this time */
#define CHECK_MS     5
#define STUCK_CHECKS 10 /* a job is stuck after this many consecutive checks in uninterruptible sleep */

constexpr int64_t TURN_MS = 2;
constexpr int64_t HELPED_MS = 100; /* after a direct job has slept, because further pipes may be locked */

enum job_state { JOB_DIRECT, JOB_QUEUED, JOB_RUNNING, JOB_FINISHED };

struct pipe_job {
	TAILQ_ENTRY(pipe_job) entry; /* in `direct`, `queued` or `finished` */
	enum job_state state;
	pid_t thread; /* valid in JOB_RUNNING */
	int checks;   /* see STUCK_CHECKS */
	bool borrows_fd;
	struct pipe_call call;
	pipe_done_fn *done;
	void *of;
	LIST_ENTRY(pipe_job) of_stuck; /* valid if `inode` is not 0 */
	dev_t device;
	ino_t inode;
};

TAILQ_HEAD(job_queue, pipe_job);

static void finish_all(void *of, uint32_t events);

/* The lock protects the queues, `spare`, and the `state`, `thread` and `borrows_fd` of each job that another thread has. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t job_queued = PTHREAD_COND_INITIALIZER, job_finished = PTHREAD_COND_INITIALIZER;
static struct job_queue queued = TAILQ_HEAD_INITIALIZER(queued), finished = TAILQ_HEAD_INITIALIZER(finished);
static int spare; /* the number of idle threads minus the number of queued jobs */
static struct watch wakeup = {.fd = -1, .ready = finish_all};

/* Only the event loop uses these. */
static LIST_HEAD(, pipe_job) stuck = LIST_HEAD_INITIALIZER(stuck); /* abandoned by pipe_job_run() */
static struct job_queue direct = TAILQ_HEAD_INITIALIZER(direct);
static int64_t turn_ends_ms; /* 0 before the turn's first direct job */
static int64_t helped_until_ms;
static pid_t loop_thread;
static void (*resume_loop)(void);

/* Return false on timeout. */
static bool wait_for(pthread_cond_t *cond, int ms)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += ms % 1000 * 1000000L;
	until.tv_sec += ms / 1000 + until.tv_nsec / 1000000000;
	until.tv_nsec %= 1000000000;
	return pthread_cond_clockwait(cond, &lock, CLOCK_MONOTONIC, &until) == 0;
}

/* ---- helper threads ---- */

static void run(void *job)
{
	struct pipe_call *c = &((struct pipe_job *)job)->call;

	if (c->run)
		c->result = c->run(c);
}

/* Pass a job that has run to the event loop. The caller does not hold the lock. */
static void report(struct pipe_job *j, bool is_helper)
{
	pthread_mutex_lock(&lock);
	if (!j->borrows_fd) {
		pthread_mutex_unlock(&lock);
		close_fd(&j->call.fd);
		pthread_mutex_lock(&lock);
	}
	j->state = JOB_FINISHED;
	TAILQ_INSERT_TAIL(&finished, j, entry);
	spare += is_helper;
	pthread_mutex_unlock(&lock); /* the event loop needs the lock as soon as it wakes up */
	pthread_cond_signal(&job_finished);
	eventfd_write(wakeup.fd, 1);
}

/* The caller holds the lock, which is released while the job runs. */
static void run_first(pid_t thread)
{
	struct pipe_job *j = TAILQ_FIRST(&queued);

	TAILQ_REMOVE(&queued, j, entry);
	j->state = JOB_RUNNING;
	j->thread = thread;
	pthread_mutex_unlock(&lock);
	run(j);
	report(j, true);
	pthread_mutex_lock(&lock);
}

static void *helper(void *unused)
{
	pid_t thread = gettid();

	pthread_mutex_lock(&lock);
	do {
		while (!TAILQ_EMPTY(&queued))
			run_first(thread);
	} while (wait_for(&job_queued, IDLE_MS) || !TAILQ_EMPTY(&queued));
	spare--;
	pthread_mutex_unlock(&lock);
	return unused;
}

static bool add_helper(void)
{
	pthread_attr_t attr;
	pthread_t thread;
	int err;

	pthread_attr_init(&attr);
	pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&attr, STACK_SIZE);
	err = pthread_create(&thread, &attr, helper, nullptr);
	pthread_attr_destroy(&attr);
	return !err;
}

/* ---- event loop ---- */

static void take_over(void)
{
	loop_thread = gettid();
	helped_until_ms = loop_now() + HELPED_MS;
	turn_ends_ms = 0;
	resume_loop();
}

int pipe_jobs_begin(void (*resume)(void))
{
	loop_thread = gettid();
	resume_loop = resume;
	standby_begin(take_over);
	wakeup.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	return wakeup.fd < 0 ? -errno : loop_watch(&wakeup, EPOLLIN);
}

static struct pipe_job *new_job(int fd, struct pipe_call call, pipe_done_fn *done, void *of)
{
	struct pipe_job *j = must(malloc(sizeof(*j)));

	*j = (struct pipe_job){.call = call, .done = done, .of = of};
	j->call.fd = fd;
	j->call.opened = -1;
	return j;
}

static struct pipe_job *submit(struct pipe_job *j)
{
	pthread_mutex_lock(&lock);
	j->state = JOB_QUEUED;
	TAILQ_INSERT_TAIL(&queued, j, entry);
	if (!spare && !add_helper())
		run_first(gettid()); /* the system is out of threads, so take the risk of sleeping */
	else if (!spare)
		spare++;
	spare--;
	pthread_mutex_unlock(&lock);
	pthread_cond_signal(&job_queued);
	return j;
}

struct pipe_job *pipe_job_start(int fd, struct pipe_call call, pipe_done_fn *done, void *of)
{
	return submit(new_job(fcntl(fd, F_DUPFD_CLOEXEC, 0), call, done, of));
}

struct pipe_job *pipe_job_close(int fd, pipe_done_fn *done, void *of)
{
	return submit(new_job(fd, (struct pipe_call){0}, done, of));
}

struct pipe_job *pipe_job_direct(int fd, struct pipe_call call, pipe_done_fn *done, void *of)
{
	struct pipe_job *j = new_job(fd, call, done, of);

	j->state = JOB_DIRECT;
	j->borrows_fd = true;
	TAILQ_INSERT_TAIL(&direct, j, entry);
	return j;
}

/* Give a direct job that has not begun to a helper thread. */
static void delegate(struct pipe_job *j)
{
	bool is_waiting;

	pthread_mutex_lock(&lock);
	is_waiting = j->state == JOB_DIRECT;
	pthread_mutex_unlock(&lock);
	if (!is_waiting)
		return;
	TAILQ_REMOVE(&direct, j, entry);
	submit(j);
}

void pipe_job_release(struct pipe_job *j, int fd)
{
	bool is_in_use;

	pthread_mutex_lock(&lock);
	is_in_use = j && j->borrows_fd && j->call.fd == fd && j->state != JOB_FINISHED;
	if (is_in_use)
		j->borrows_fd = false;
	pthread_mutex_unlock(&lock);
	if (is_in_use)
		delegate(j);
	else
		pipe_job_close(fd, nullptr, nullptr);
}

void pipe_job_abandon(struct pipe_job *j)
{
	j->done = nullptr;
}

static void conclude(struct pipe_job *j)
{
	if (j->done)
		j->done(j->of, &j->call);
	if (j->call.opened >= 0)
		pipe_job_close(j->call.opened, nullptr, nullptr);
	bytes_free(&j->call.data);
	free(j);
}

static void run_directly(struct pipe_job *j)
{
	TAILQ_REMOVE(&direct, j, entry);
	j->state = JOB_RUNNING;
	j->thread = loop_thread;
	if (!standby_guard(run, j)) {
		j->call.has_slept = true;
		report(j, false);
		standby_retire();
	}
	conclude(j);
}

void pipe_jobs_run(void)
{
	struct pipe_job *j;

	while ((j = TAILQ_FIRST(&direct))) {
		const int64_t now_ms = loop_now();

		turn_ends_ms = turn_ends_ms ?: now_ms + TURN_MS;
		if (now_ms > turn_ends_ms)
			return;
		if (now_ms >= helped_until_ms && standby_is_ready())
			run_directly(j);
		else
			delegate(j);
	}
}

int64_t pipe_jobs_turn(int64_t now_ms)
{
	turn_ends_ms = 0;
	return TAILQ_EMPTY(&direct) ? INT64_MAX : now_ms;
}

static void finish(struct pipe_job *j)
{
	pthread_mutex_lock(&lock);
	TAILQ_REMOVE(&finished, j, entry);
	pthread_mutex_unlock(&lock);
	if (j->inode)
		LIST_REMOVE(j, of_stuck);
	conclude(j);
}

static struct pipe_job *first_finished(void)
{
	struct pipe_job *j;

	pthread_mutex_lock(&lock);
	j = TAILQ_FIRST(&finished);
	pthread_mutex_unlock(&lock);
	return j;
}

static void finish_all(void *of, uint32_t events)
{
	struct pipe_job *j;
	eventfd_t count;

	eventfd_read(wakeup.fd, &count);
	while ((j = first_finished()))
		finish(j);
}

/* A thread that only waits for a CPU is not stuck, so a busy node causes no false failures. */
bool pipe_job_wait(struct pipe_job *j)
{
	bool is_finished;

	delegate(j);
	pthread_mutex_lock(&lock);
	while (j->state != JOB_FINISHED && j->checks < STUCK_CHECKS)
		if (!wait_for(&job_finished, CHECK_MS) && j->state == JOB_RUNNING)
			j->checks = procfs_stat(j->thread).state == 'D' ? j->checks + 1 : 0;
	is_finished = j->state == JOB_FINISHED;
	pthread_mutex_unlock(&lock);
	if (is_finished)
		finish(j);
	return is_finished;
}

static void take_results(void *of, struct pipe_call *c)
{
	*(struct pipe_call *)of = *c;
	c->data = (struct bytes){0};
	c->opened = -1;
}

ssize_t pipe_job_run(int fd, struct pipe_call *c)
{
	struct pipe_job *j = pipe_job_start(fd, *c, take_results, c);
	struct stat st;

	*c = (struct pipe_call){.opened = -1, .result = -EBUSY};
	if (pipe_job_wait(j))
		return c->result;
	pipe_job_abandon(j);
	if (fstat(fd, &st) == 0 && st.st_ino) {
		j->device = st.st_dev;
		j->inode = st.st_ino;
		LIST_INSERT_HEAD(&stuck, j, of_stuck);
	}
	return c->result;
}

static bool has_stuck_job(int fd)
{
	const struct pipe_job *j;
	bool has = false;
	struct stat st;

	if (LIST_EMPTY(&stuck) || fstat(fd, &st) < 0)
		return false;
	pthread_mutex_lock(&lock);
	LIST_FOREACH(j, &stuck, of_stuck)
		has = has || (j->device == st.st_dev && j->inode == st.st_ino && j->state == JOB_RUNNING &&
			      procfs_stat(j->thread).state == 'D');
	pthread_mutex_unlock(&lock);
	return has;
}

ssize_t pipe_job_try(int fd, struct pipe_call *c)
{
	return has_stuck_job(fd) ? -EBUSY : pipe_job_run(fd, c);
}
