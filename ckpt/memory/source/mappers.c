// SPDX-License-Identifier: GPL-2.0
/* See mappers.h. */
#include "ckpt/memory/source/mappers.h"

#include <linux/userfaultfd.h>
#include <poll.h>
#include <pthread.h>
#include <search.h>
#include <string.h>
#include <sys/epoll.h>

#include "ckpt/memory/source/keeper.h"
#include "ckpt/memory/source/protect.h"
#include "ckpt/memory/source/tracker_int.h"
#include "ckpt/processes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/parallel.h"
#include "userland/lib/util/vector.h"

#define EVENTS                                                                           \
	(UFFD_FEATURE_EVENT_FORK | UFFD_FEATURE_EVENT_UNMAP | UFFD_FEATURE_EVENT_REMAP | \
	 UFFD_FEATURE_EVENT_REMOVE)

#define FORKS_MAX	256 /* between two rounds; each may leave a dead process whose memory is kept */
#define FORK_LIMIT_MS	1000
#define FORK_STEP_NS	100000 /* it grows with the age of the fork */
#define NEWEST_CHILDREN 4

/* The kernel reports a fork() before the child has a PID. */
struct pending_fork {
	pid_t parent;
	int uffd;
	int64_t at_ms;
};

/* The lock protects all of these, and makes reading an event and handling it one step. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct write_tracked_mm *mappers; /* the thread only adds to its head */
static void *by_pid;
static VECTOR(struct pending_fork) forks;
static unsigned int recent_forks;
static bool is_lost;
static int sources = -1;

static void unlock(pthread_mutex_t **mutex)
{
	pthread_mutex_unlock(*mutex);
}

#define HOLD_LOCK() \
	_cleanup_(unlock) pthread_mutex_t *held __attribute__((unused)) = (pthread_mutex_lock(&lock), &lock)

/* ---- the table; the caller holds the lock ---- */

static struct write_tracked_mm *lookup(pid_t pid)
{
	struct write_tracked_mm **m = tfind(&pid, &by_pid, tracker_compare_pids);

	return m ? *m : nullptr;
}

static void close_mapper(struct write_tracked_mm *m)
{
	address_space_release_reference(m->keeper);
	close_fd(&m->pagemap);
	close_fd(&m->maps);
}

/* The mapper gets `uffd` only after a success. */
static struct write_tracked_mm *add_mapper(struct write_tracked_mm fresh, int uffd)
{
	_free_ struct write_tracked_mm *m = memcpy(must(malloc(sizeof(*m))), &fresh, sizeof(*m));

	if (epoll_ctl(sources, EPOLL_CTL_ADD, uffd, &(struct epoll_event){EPOLLIN, {.ptr = m}}) < 0)
		return nullptr;
	m->uffd = uffd;
	m->next = mappers;
	must(tsearch(m, &by_pid, tracker_compare_pids));
	return mappers = take_ptr(m);
}

/* The kernel walks all mappings of the process to find the shared ones. */
static struct registered_views find_registered(int maps, int pagemap)
{
	struct shared_mappings_iterator list = {maps};
	struct registered_views found = {0};

	while (shared_mappings_next(&list)) {
		if (!pagemap_is_uffd_registered(pagemap, list.map.start))
			continue;
		found.bytes += list.map.end - list.map.start;
		found.one = list.map.start;
	}
	return found;
}

/* ---- forks; the caller holds the lock ---- */

/* The files are opened before the keeper's, so an exec in between shows as an address space that has ended. */
static bool adopt_child(pid_t pid, int uffd)
{
	struct write_tracked_mm fresh = {
		.pid = pid, .pagemap = pagemap_open(pid), .maps = proc_maps_open(pid)};

	fresh.registered = find_registered(fresh.maps, fresh.pagemap);
	if (fresh.registered.bytes && !tracker_is_vfork_child(pid)) {
		fresh.keeper = address_space_hold_reference(pid);
		if (add_mapper(fresh, uffd))
			return true;
	}
	close_mapper(&fresh);
	return false;
}

/* The newest children come last. */
static bool find_child(const struct pending_fork *f)
{
	pid_t newest[NEWEST_CHILDREN] = {0}, pid;
	_procfs_ struct procfs children = {0};
	char name[48];

	snprintf(name, sizeof(name), "task/%d/children", f->parent);
	children = procfs_open(f->parent, name);
	for (size_t n = 0; children.file && fscanf(children.file, "%d", &pid) == 1; n++)
		newest[n % NEWEST_CHILDREN] = pid;
	for (size_t i = 0; i < NEWEST_CHILDREN; i++)
		if (newest[i] && !lookup(newest[i]) && adopt_child(newest[i], f->uffd))
			return true;
	return false;
}

/* Closing the userfaultfd ends the child's tracking. A round attaches to the child if it still exists. */
static void give_up(int uffd)
{
	close(uffd);
	is_lost = true;
}

/* `parent` selects the forks that cannot wait any longer; -1 selects all. */
static void resolve_forks(pid_t parent)
{
	for (size_t i = forks.n; i--;) {
		const struct pending_fork *f = &forks.at[i];

		if (!find_child(f)) {
			if (parent != -1 && parent != f->parent && monotonic_ms() - f->at_ms < FORK_LIMIT_MS)
				continue;
			give_up(f->uffd);
		}
		forks.at[i] = forks.at[--forks.n];
	}
}

/* The children of concurrent forks by two threads could be taken for each other. */
static void note_fork(pid_t parent, int uffd)
{
	resolve_forks(parent);
	if (++recent_forks > FORKS_MAX || procfs_stat(parent).threads != 1)
		give_up(uffd);
	else
		vector_push(forks, (struct pending_fork){parent, uffd, monotonic_ms()});
}

/* ---- the thread ---- */

/* Returns the time until the next look for children, in ns, or 0. */
static long handle_event(void)
{
	HOLD_LOCK();
	struct epoll_event source;
	struct uffd_msg event;
	const struct write_tracked_mm *m = epoll_wait(sources, &source, 1, 0) == 1 ? source.data.ptr
										   : nullptr;

	if (!m || read(m->uffd, &event, sizeof(event)) < 0)
		resolve_forks(0);
	else if (event.event == UFFD_EVENT_FORK)
		note_fork(m->pid, (int)event.arg.fork.ufd);
	else
		is_lost = true;
	return forks.n ? FORK_STEP_NS * (1 + (monotonic_ms() - vector_last(forks)->at_ms) % FORK_LIMIT_MS)
		       : 0;
}

static void *read_events(void *unused)
{
	pthread_setschedparam(pthread_self(), SCHED_RR,
			      &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
	for (;;) {
		const struct timespec step = {0, handle_event()};

		ppoll(&(struct pollfd){.fd = sources, .events = POLLIN}, 1, step.tv_nsec ? &step : nullptr,
		      nullptr);
	}
	return unused;
}

static bool start_thread(void)
{
	static bool started;
	pthread_t thread;

	if (sources < 0)
		sources = epoll_create1(EPOLL_CLOEXEC);
	return started = started ||
			 (sources >= 0 && pthread_create(&thread, nullptr, read_events, nullptr) == 0);
}

/* ---- the rounds ---- */

const struct write_tracked_mm *tracked_mm_find_by_pid(pid_t pid)
{
	HOLD_LOCK();

	if (!lookup(pid))
		resolve_forks(0);
	return lookup(pid);
}

static const struct write_tracked_mm *add_attached(struct write_tracked_mm *fresh, int uffd)
{
	HOLD_LOCK();

	if (lookup(fresh->pid))
		return nullptr;
	fresh->keeper = address_space_hold_reference(fresh->pid);
	return add_mapper(*fresh, uffd);
}

/* The lock is free while the process stops, because it may be waiting for the thread. */
const struct write_tracked_mm *tracked_mm_start_tracking_process(pid_t pid)
{
	struct write_tracked_mm fresh = {
		.pid = pid, .pagemap = pagemap_open(pid), .maps = proc_maps_open(pid)};
	const struct write_tracked_mm *m = nullptr;
	_close_ int uffd = -1;

	if (fresh.pagemap >= 0 && start_thread() &&
	    write_protect_create_uffds_in_process(pid, EVENTS, &fresh.uffd, 1))
		m = add_attached(&fresh, uffd = fresh.uffd);
	if (m)
		take_fd(uffd);
	else
		close_mapper(&fresh);
	return m;
}

static struct write_tracked_mm *first_mapper(void)
{
	HOLD_LOCK();

	return mappers;
}

bool tracked_mm_any_exist(void)
{
	return first_mapper();
}

bool tracked_mm_has_main_thread_exited(pid_t pid)
{
	const struct procfs_stat stat = procfs_stat(pid);

	return stat.state == 'Z' && stat.threads > 1;
}

/* A process that has called exec has no registered view, and neither has one whose registrations have failed. */
static bool is_current(const struct write_tracked_mm *m)
{
	_close_ int pagemap = pagemap_open(m->pid);

	return pagemap >= 0 &&
	       ((m->registered.bytes && pagemap_is_uffd_registered(pagemap, m->registered.one)) ||
		find_registered(m->maps, pagemap).bytes);
}

static void remove_mapper(struct write_tracked_mm *m)
{
	HOLD_LOCK();
	struct write_tracked_mm **link = &mappers;

	while (*link != m)
		link = &(*link)->next;
	*link = m->next;
	tdelete(m, &by_pid, tracker_compare_pids);
	is_lost |= !pagemap_is_address_space_alive(m->pagemap); /* it had no keeper */
	epoll_ctl(sources, EPOLL_CTL_DEL, m->uffd, nullptr);
	close(m->uffd);
	close_mapper(m);
	free(m);
}

static void reset_fork_count(void)
{
	HOLD_LOCK();

	recent_forks = 0;
}

static void renew_busy_keepers(void)
{
	HOLD_LOCK();

	for (struct write_tracked_mm *m = mappers; m; m = m->next)
		m->keeper = address_space_renew_if_busy(m->keeper);
}

struct inspection {
	struct write_tracked_mm *mapper;
	bool has_ended;
};

static void inspect_mapper(void *all, size_t i)
{
	struct inspection *result = (struct inspection *)all + i;
	struct write_tracked_mm *m = result->mapper;
	const bool has_ended = !is_current(m);
	const struct registered_views registered = find_registered(m->maps, m->pagemap);

	/* The kernel withdraws the unread report of an munmap() if it kills the process. */
	if (registered.bytes < m->registered.bytes ||
	    (has_ended && tracked_mm_has_main_thread_exited(m->pid)))
		write_tracking_set_writes_missed();
	m->registered = registered;
	result->has_ended = has_ended;
}

void tracked_mm_scan_and_drop_exited(void (*scan)(const struct write_tracked_mm *m))
{
	VECTOR(struct inspection) all = {0};

	for (struct write_tracked_mm *m = first_mapper(); m; m = m->next)
		vector_push(all, (struct inspection){m});
	parallel_for(all.n, inspect_mapper, all.at);
	vector_each(result, all) {
		if (!result->has_ended)
			continue;
		scan(result->mapper);
		remove_mapper(result->mapper);
	}
	vector_free(all);
	reset_fork_count();
	renew_busy_keepers();
}

void tracked_mm_resolve_all_pending_forks(void)
{
	HOLD_LOCK();

	resolve_forks(-1);
}

/* ---- the flag ---- */

void write_tracking_set_writes_missed(void)
{
	HOLD_LOCK();

	is_lost = true;
}

bool write_tracking_has_missed_writes(void)
{
	HOLD_LOCK();

	return is_lost;
}

bool write_tracking_test_and_clear_writes_missed(void)
{
	HOLD_LOCK();
	const bool was_lost = is_lost;

	is_lost = false;
	return was_lost;
}
