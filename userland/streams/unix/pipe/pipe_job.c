// SPDX-License-Identifier: GPL-2.0
/* The pool of helper threads for system calls on pipes. */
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

#define STACK_SIZE   (256 << 10)
#define IDLE_MS	     10000 /* an idle thread exits after this time */
#define CHECK_MS     5
#define STUCK_CHECKS 10 /* a job is stuck after this many consecutive checks in uninterruptible sleep */

enum job_state { JOB_QUEUED, JOB_RUNNING, JOB_FINISHED };

struct pipe_job {
	TAILQ_ENTRY(pipe_job) entry; /* in `queued` or `finished` */
	enum job_state state;
	pid_t thread; /* valid in JOB_RUNNING */
	int checks;   /* see STUCK_CHECKS */
	struct pipe_call call;
	pipe_done_fn *done;
	void *of;
	LIST_ENTRY(pipe_job) of_stuck; /* valid if `inode` is not 0 */
	dev_t device;
	ino_t inode;
};

TAILQ_HEAD(job_queue, pipe_job);

static void finish_all(void *of, uint32_t events);

/* The lock protects the queues, `spare`, and the `state` and `thread` of each job. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t job_queued = PTHREAD_COND_INITIALIZER, job_finished = PTHREAD_COND_INITIALIZER;
static struct job_queue queued = TAILQ_HEAD_INITIALIZER(queued), finished = TAILQ_HEAD_INITIALIZER(finished);
static int spare; /* the number of idle threads minus the number of queued jobs */
static struct watch wakeup = {.fd = -1, .ready = finish_all};
/* The jobs that pipe_job_run() has abandoned. Only the event loop uses the list. */
static LIST_HEAD(, pipe_job) stuck = LIST_HEAD_INITIALIZER(stuck);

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

/* The caller holds the lock, which is released while the job runs. */
static void run_first(pid_t thread)
{
	struct pipe_job *j = TAILQ_FIRST(&queued);

	TAILQ_REMOVE(&queued, j, entry);
	j->state = JOB_RUNNING;
	j->thread = thread;
	pthread_mutex_unlock(&lock);
	if (j->call.run)
		j->call.result = j->call.run(&j->call);
	close_fd(&j->call.fd);
	pthread_mutex_lock(&lock);
	j->state = JOB_FINISHED;
	TAILQ_INSERT_TAIL(&finished, j, entry);
	spare++;
	pthread_mutex_unlock(&lock); /* the event loop needs the lock as soon as it wakes up */
	pthread_cond_signal(&job_finished);
	eventfd_write(wakeup.fd, 1);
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

int pipe_jobs_begin(void)
{
	wakeup.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	return wakeup.fd < 0 ? -errno : loop_watch(&wakeup, EPOLLIN);
}

static struct pipe_job *submit(int fd, struct pipe_call call, pipe_done_fn *done, void *of)
{
	struct pipe_job *j = must(malloc(sizeof(*j)));

	*j = (struct pipe_job){.state = JOB_QUEUED, .call = call, .done = done, .of = of};
	j->call.fd = fd;
	j->call.opened = -1;
	pthread_mutex_lock(&lock);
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
	return submit(fcntl(fd, F_DUPFD_CLOEXEC, 0), call, done, of);
}

struct pipe_job *pipe_job_close(int fd, pipe_done_fn *done, void *of)
{
	return submit(fd, (struct pipe_call){0}, done, of);
}

void pipe_job_abandon(struct pipe_job *j)
{
	j->done = nullptr;
}

static void finish(struct pipe_job *j)
{
	pthread_mutex_lock(&lock);
	TAILQ_REMOVE(&finished, j, entry);
	pthread_mutex_unlock(&lock);
	if (j->inode)
		LIST_REMOVE(j, of_stuck);
	if (j->done)
		j->done(j->of, &j->call);
	if (j->call.opened >= 0)
		pipe_job_close(j->call.opened, nullptr, nullptr);
	bytes_free(&j->call.data);
	free(j);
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
