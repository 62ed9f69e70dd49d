// SPDX-License-Identifier: GPL-2.0
/* Writes the system calls that turn a new child into a worker. This file runs inside CRIU. See script.h. */
#include "ckpt/workers/target/script.h"

#include <linux/rseq.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"

#define FIXED_BYTES	   (64 << 10) /* for the calls and arguments whose number does not depend on the worker */
#define ITEM_BYTES	   (6 * sizeof(struct syscall_script_entry))
#define FDS_IN_MESSAGE	   253
#define MAP_TYPE_DROPPABLE 8
#define NS_PER_US	   1000
#define US_PER_S	   1000000

struct script {
	const struct syscall_script_shared_context *channel;
	const struct worker_description *w;
	const struct worker_identity *is, *was; /* of the worker and of its parent */
	size_t calls_end, data_start;		/* offsets; the arguments fill the memory from its end */
	VECTOR(bool) is_open;			/* the child's fd table at the present call */
	uint32_t lowest_free, socket;
	int outbox[FDS_IN_MESSAGE];
	size_t unsent;
	int err;
	char *error;
};

size_t syscall_script_max_size(const struct worker_description *w,
			       const struct worker_process_snapshot *parent)
{
	const size_t items =
		w->mappings.n + w->descriptors.n + w->entries.n + w->runs.n + parent->vmas.n + parent->fds.n;

	return (FIXED_BYTES + items * ITEM_BYTES) & ~(WORKER_PAGE - 1);
}

/* ---- calls and arguments ---- */

static bool has_room(struct script *s, size_t size)
{
	if (s->data_start - s->calls_end < size && !s->err) {
		snprintf(s->error, CKPT_ERROR_MAX, "the script of process %d is too long", s->is->pid);
		s->err = -E2BIG;
	}
	return !s->err;
}

static void add_call(struct script *s, struct syscall_script_entry call)
{
	if (!has_room(s, sizeof(call)))
		return;
	memcpy(s->channel->memory + s->calls_end, &call, sizeof(call));
	s->calls_end += sizeof(call);
}

#define expect(s, result, number, ...) \
	add_call(s, (struct syscall_script_entry){number, {__VA_ARGS__}, (int64_t)(result)})
#define call(s, number, ...) expect(s, CALL_SUCCEEDS, number, __VA_ARGS__)

/* Returns the address in the child. Without `data`, the memory is only reserved. */
static uint64_t add_data(struct script *s, const void *data, size_t size)
{
	if (!has_room(s, size + 8))
		return 0;
	s->data_start = (s->data_start - size) & ~7UL;
	if (data)
		memcpy(s->channel->memory + s->data_start, data, size);
	return WORKER_SCRIPT + s->data_start;
}

#define argument(s, ...) add_data(s, &(__VA_ARGS__), sizeof(__VA_ARGS__))

/* ---- the fd table ---- */

static void set_open(struct script *s, uint32_t fd, bool is_open)
{
	while (s->is_open.n <= fd)
		vector_push(s->is_open, false);
	s->is_open.at[fd] = is_open;
	if (!is_open && fd < s->lowest_free)
		s->lowest_free = fd;
}

static void close_number(struct script *s, uint32_t fd)
{
	call(s, SYS_close, fd);
	set_open(s, fd, false);
}

static void duplicate(struct script *s, uint32_t from, uint32_t to, bool cloexec)
{
	expect(s, to, SYS_dup3, from, to, cloexec ? O_CLOEXEC : 0);
	set_open(s, to, true);
}

static void renumber(struct script *s, uint32_t from, bool has_cloexec, const struct worker_fd_record *d)
{
	if (from != d->fd) {
		duplicate(s, from, d->fd, d->cloexec);
		close_number(s, from);
	} else if (has_cloexec != !!d->cloexec) {
		call(s, SYS_fcntl, from, F_SETFD, d->cloexec ? FD_CLOEXEC : 0);
	}
}

/* Sends the passed files, and adds the call that receives them. */
static void receive_passed(struct script *s)
{
	FDPASS_BUFFER(control, FDS_IN_MESSAGE);
	struct msghdr sent = {.msg_iov = &(struct iovec){(char[1]){0}, 1}, .msg_iovlen = 1}, received = sent;

	if (!s->unsent)
		return;
	fdpass_put(&sent, control.buf, s->outbox, (int)s->unsent);
	if (!s->err && syscall(SYS_sendmsg, s->channel->socket, &sent, MSG_DONTWAIT | MSG_NOSIGNAL) != 1) {
		s->err = -errno;
		snprintf(s->error, CKPT_ERROR_MAX, "cannot pass its files to process %d: %s", s->is->pid,
			 strerror(errno));
	}
	received.msg_iov = (void *)argument(s, (struct iovec){(void *)add_data(s, nullptr, 1), 1});
	received.msg_controllen = sent.msg_controllen;
	received.msg_control = (void *)add_data(s, nullptr, sent.msg_controllen);
	expect(s, 1, SYS_recvmsg, s->socket, argument(s, received), MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	while (s->unsent)
		close(s->outbox[--s->unsent]);
}

/* Takes an fd or -errno. Returns the number that the file has in the child after receive_passed(). */
static uint32_t pass_file(struct script *s, int fd)
{
	s->err = s->err ?: fd < 0 ? fd : 0;
	if (fd >= 0)
		s->outbox[s->unsent++] = fd;
	if (s->unsent == FDS_IN_MESSAGE)
		receive_passed(s);
	while (s->lowest_free < s->is_open.n && s->is_open.at[s->lowest_free])
		s->lowest_free++;
	set_open(s, s->lowest_free, true);
	return s->lowest_free;
}

static uint32_t receive_file(struct script *s, uint32_t file, uint32_t flags)
{
	const uint32_t fd = pass_file(s, s->err ?: worker_file_opener_open(s->w, file, flags, s->error));

	receive_passed(s);
	return fd;
}

/* ---- descriptors ---- */

static bool keeps_number(const struct worker_fd_record *d)
{
	return d && d->origin == DESCRIPTOR_INHERITED && d->value == d->fd;
}

/* The socket and the renumbered descriptors wait above all others. */
static void arrange_inherited(struct script *s)
{
	const struct worker_fd_record *last = vector_last(s->w->descriptors);
	const struct worker_process_snapshot *parent = &s->channel->parent;
	const uint32_t top = last && last->fd >= worker_snapshot_max_fd_plus_one(parent)
				     ? last->fd + 1
				     : worker_snapshot_max_fd_plus_one(parent);
	uint32_t next = top + 1;

	duplicate(s, s->socket, top, true);
	s->socket = top;
	vector_each(d, s->w->descriptors)
		if (d->origin == DESCRIPTOR_INHERITED && !keeps_number(d))
			duplicate(s, (uint32_t)d->value, next++, true);
	vector_each(f, parent->fds) {
		const struct worker_fd_record *d = worker_find_fd_record(s->w, f->fd);

		if (keeps_number(d))
			renumber(s, f->fd, f->cloexec, d);
		else
			close_number(s, f->fd);
	}
	next = top + 1;
	vector_each(d, s->w->descriptors)
		if (d->origin == DESCRIPTOR_INHERITED && !keeps_number(d))
			renumber(s, next++, true, d);
}

/* Each file arrives at or below its number, so moving the highest one first overwrites none. */
static void receive_own(struct script *s)
{
	const struct worker_description *w = s->w;
	_free_ uint32_t *arrived = must(calloc(w->descriptors.n + 1, sizeof(*arrived)));

	for (size_t i = 0; i < w->descriptors.n && !s->err; i++)
		if (worker_fd_needs_own_open_file(&w->descriptors.at[i]))
			arrived[i] = pass_file(s, worker_create_fd_from_record(w, &w->descriptors.at[i],
									       s->error));
	receive_passed(s);
	for (size_t i = w->descriptors.n; i--;)
		if (worker_fd_needs_own_open_file(&w->descriptors.at[i]))
			renumber(s, arrived[i], true, &w->descriptors.at[i]);
}

/* The child adds the epoll entries itself, because an entry for a signalfd watches the process that adds it. */
static void add_descriptors(struct script *s)
{
	arrange_inherited(s);
	receive_own(s);
	close_number(s, s->socket);
	vector_each(d, s->w->descriptors)
		if (d->origin == DESCRIPTOR_DUPLICATE)
			duplicate(s, (uint32_t)d->value, d->fd, d->cloexec);
	vector_each(e, s->w->entries)
		call(s, SYS_epoll_ctl, e->epoll, EPOLL_CTL_ADD, e->fd,
		     argument(s, (struct epoll_event){e->events, {.u64 = e->data}}));
}

/* ---- memory ---- */

static void unmap_range(struct script *s, uint64_t start, uint64_t end)
{
	struct syscall_script_entry *last =
		(struct syscall_script_entry *)(s->channel->memory + s->calls_end) - 1;

	if (last->number == SYS_munmap && last->arg[0] + last->arg[1] == start)
		last->arg[1] += end - start;
	else
		call(s, SYS_munmap, start, end - start);
}

/* On another kernel than the source's, CRIU has redirected the parent's vDSO to a special mapping, which stays. */
static void unmap_unkept(struct script *s)
{
	const struct worker_mapping_record *first = s->w->mappings.at, *end = vector_end(s->w->mappings);

	vector_each(v, s->channel->parent.vmas) {
		uint64_t at = v->start;

		if (v->is_special || v->start - WORKER_SCRIPT < WORKER_SCRIPT_MAX)
			continue;
		while (first < end && first->end <= v->start)
			first++;
		for (const struct worker_mapping_record *m = first; m < end && m->start < v->end; m++) {
			if (m->origin != ORIGIN_KEPT)
				continue;
			if (at < m->start)
				unmap_range(s, at, m->start);
			at = m->end;
		}
		if (at < v->end)
			unmap_range(s, at, v->end);
	}
}

static void move_special(struct script *s, const struct worker_mapping_record *m)
{
	const uint64_t size = m->end - m->start;
	const struct worker_vma *v = worker_snapshot_find_special_vma(&s->channel->parent, m->offset, size);

	expect(s, m->start, SYS_mremap, v ? v->start : 0, size, size, MREMAP_MAYMOVE | MREMAP_FIXED,
	       m->start);
}

static uint64_t mmap_flags(const struct worker_mapping_record *m)
{
	const uint64_t type = m->flags & VMA_DROPPABLE ? MAP_TYPE_DROPPABLE
			      : m->flags & VMA_SHARED  ? MAP_SHARED
						       : MAP_PRIVATE;

	return type | MAP_FIXED_NOREPLACE | (m->origin == ORIGIN_FILE ? 0 : MAP_ANONYMOUS) |
	       (m->flags & VMA_GROWS_DOWN ? MAP_GROWSDOWN : 0) |
	       (m->flags & VMA_NO_RESERVE ? MAP_NORESERVE : 0);
}

/* Returns the last one of the consecutive mappings of the same file. */
static const struct worker_mapping_record *map_file(struct script *s, const struct worker_mapping_record *m)
{
	const uint32_t fd = receive_file(s, m->file, m->flags & VMA_MAY_WRITE ? O_RDWR : O_RDONLY);

	for (;; m++) {
		expect(s, m->start, SYS_mmap, m->start, m->end - m->start, m->flags & VMA_PROTECTION,
		       mmap_flags(m), fd, m->offset);
		if (m + 1 == vector_end(s->w->mappings) || m[1].origin != ORIGIN_FILE ||
		    m[1].file != m->file || (m[1].flags ^ m->flags) & VMA_MAY_WRITE)
			break;
	}
	close_number(s, fd);
	return m;
}

static void add_mappings(struct script *s)
{
	unmap_unkept(s);
	vector_each(m, s->w->mappings) {
		if (m->origin == ORIGIN_SPECIAL)
			move_special(s, m);
		else if (m->origin == ORIGIN_GROWN) /* the kernel extends a stack when it reads below it */
			call(s, SYS_rt_sigprocmask, SIG_BLOCK, m->start, 0, sizeof(uint64_t));
	}
	vector_each(m, s->w->mappings) {
		const uint64_t size = m->end - m->start, below = m->start - WORKER_PAGE;

		if (m->origin == ORIGIN_EXTENDED)
			expect(s, below, SYS_mremap, below, WORKER_PAGE, WORKER_PAGE + size);
		else if (m->origin == ORIGIN_ANONYMOUS)
			expect(s, m->start, SYS_mmap, m->start, size, m->flags & VMA_PROTECTION,
			       mmap_flags(m), (uint64_t)-1);
		else if (m->origin == ORIGIN_FILE)
			m = map_file(s, m);
	}
	vector_each(r, s->w->runs)
		if (r->kind == RUN_DROPPED)
			call(s, SYS_madvise, r->address, r->pages * WORKER_PAGE, MADV_DONTNEED);
}

static void set_layout(struct script *s)
{
	const uint32_t program = s->w->record->program;
	struct prctl_mm_map map = {
		.exe_fd = program == WORKER_AS_PARENT ? UINT32_MAX : receive_file(s, program, O_RDONLY)};
	size_t words = 0;

	memcpy(&map, s->is->layout, sizeof(s->is->layout));
	while (words < WORKER_AUXV_MAX - 2 && s->is->auxv[words])
		words += 2;
	map.auxv_size = (uint32_t)((words + 2) * sizeof(*s->is->auxv));
	map.auxv = (void *)add_data(s, s->is->auxv, map.auxv_size);
	call(s, SYS_prctl, PR_SET_MM, PR_SET_MM_MAP, argument(s, map), sizeof(map));
	if (program != WORKER_AS_PARENT)
		close_number(s, map.exe_fd);
}

/* ---- the task ---- */

enum limit_phase { LIMITS_RAISED, LIMITS_FINAL };

static void set_limits(struct script *s, enum limit_phase phase)
{
	for (unsigned int i = 0; i < WORKER_LIMIT_COUNT; i++) {
		const struct worker_limit *parent = &s->channel->parent.process.task.limit[i];
		const bool is_own = s->w->record->own_limits >> i & 1;
		struct worker_limit limit = is_own ? s->w->record->task.limit[i] : *parent;

		if (phase == LIMITS_RAISED)
			limit.soft = limit.hard = limit.hard > parent->hard ? limit.hard : parent->hard;
		if (is_own || i == RLIMIT_NOFILE)
			call(s, SYS_prlimit64, 0, i, argument(s, limit));
	}
}

static void enter_directory(struct script *s)
{
	uint32_t fd;

	if (s->w->record->directory == WORKER_AS_PARENT)
		return;
	fd = receive_file(s, s->w->record->directory, O_RDONLY | O_DIRECTORY);
	call(s, SYS_fchdir, fd);
	close_number(s, fd);
}

static void set_task(struct script *s)
{
	const struct worker_thread_context *thread = &s->w->record->thread;
	const struct worker_identity *is = s->is;
	const stack_t stack = {(void *)is->stack, is->stack_size ? (int)is->stack_flags : SS_DISABLE,
			       is->stack_size};

	if (is->session == is->pid)
		call(s, SYS_setsid, 0);
	else if (is->group == is->pid)
		call(s, SYS_setpgid, 0, 0);
	call(s, SYS_prctl, PR_SET_NAME, argument(s, is->name));
	call(s, SYS_set_tid_address, is->tid_address);
	call(s, SYS_set_robust_list, thread->robust_list, thread->robust_size);
	call(s, SYS_sigaltstack, argument(s, stack));
	for (unsigned int i = 0; i < WORKER_SIGNAL_COUNT; i++)
		if (memcmp(is->action[i], s->was->action[i], sizeof(is->action[i])) != 0 &&
		    i + 1 != SIGKILL && i + 1 != SIGSTOP)
			call(s, SYS_rt_sigaction, i + 1, argument(s, is->action[i]), 0, sizeof(uint64_t));
}

static void set_user(struct script *s)
{
	const struct worker_identity *is = s->is;

	if (is->groups != s->was->groups ||
	    memcmp(is->supplementary, s->was->supplementary, sizeof(is->supplementary)) != 0)
		call(s, SYS_setgroups, is->groups, argument(s, is->supplementary));
	if (memcmp(is->gid, s->was->gid, sizeof(is->gid)) != 0)
		call(s, SYS_setresgid, is->gid[0], is->gid[1], is->gid[2]);
	if (memcmp(is->uid, s->was->uid, sizeof(is->uid)) != 0)
		call(s, SYS_setresuid, is->uid[0], is->uid[1], is->uid[2]);
	call(s, SYS_prctl, PR_SET_DUMPABLE, is->dumpable);
}

static struct timeval timeval_of(int64_t ns)
{
	const int64_t us = ns / NS_PER_US + (ns % NS_PER_US > 0);

	return (struct timeval){us / US_PER_S, us % US_PER_S};
}

/* An expired periodic timer starts again when its signal is delivered, but only setitimer() sets its interval. */
static void set_alarm(struct script *s)
{
	const struct worker_task *t = &s->w->record->task;
	const struct itimerval alarm = {timeval_of(t->alarm_interval_ns),
					timeval_of(t->alarm_ns ?: t->alarm_interval_ns)};

	if (t->alarm_ns || t->alarm_interval_ns)
		call(s, SYS_setitimer, ITIMER_REAL, argument(s, alarm));
}

int syscall_script_generate(const struct syscall_script_shared_context *channel,
			    const struct worker_description *w, char error[CKPT_ERROR_MAX])
{
	const struct __ptrace_rseq_configuration *rseq = &channel->rseq;
	struct script s = {channel,
			   w,
			   &w->record->task.is,
			   &channel->parent.process.task.is,
			   SCRIPT_CALLS - WORKER_SCRIPT,
			   channel->size,
			   .socket = (uint32_t)channel->their_socket,
			   .error = error};

	vector_each(f, channel->parent.fds)
		set_open(&s, f->fd, true);
	if (rseq->rseq_abi_pointer) /* the kernel must not write to memory that is replaced */
		call(&s, SYS_rseq, rseq->rseq_abi_pointer, rseq->rseq_abi_size, RSEQ_FLAG_UNREGISTER,
		     rseq->signature);
	set_limits(&s, LIMITS_RAISED);
	add_mappings(&s);
	set_layout(&s);
	enter_directory(&s);
	add_descriptors(&s);
	set_task(&s);
	set_limits(&s, LIMITS_FINAL);
	set_user(&s);
	set_alarm(&s);
	call(&s, CALL_END, 0);
	vector_free(s.is_open);
	return s.err;
}
