// SPDX-License-Identifier: GPL-2.0
/* Serves the page faults and tracks the mapping changes of one address space, using userfaultfd(2). */
#include "ckpt/memory/lazy_space.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "ckpt/memory/lazy.h"
#include "ckpt/memory/pagemap.h"

#define FAULT_AROUND   16 /* maximum pages copied per fault */
#define COPY_BATCH     64 /* pages per background copy */
#define WORD	       64 /* bits */
#define EVENTS_AT_ONCE 64

/*
 * Retry limits for unserved faults: FAST_RETRIES retries without delay, then with a pause up to MAX_RETRIES
 * in total.
 */
#define FAST_RETRIES 64
#define MAX_RETRIES  164

/*
 * Address bit for displaced runs. A run is parked there when another mapping takes its place before we
 * learn where it went.
 */
#define PARKED (1ULL << 63)

struct lazy_run {
	uint64_t start, pages, offset;
	size_t bit;	   /* bitmap index of its first page */
	int fd;		   /* pages file; never closed, because forked children may need it */
	bool empty;	   /* mapped, but with no image pages and no bitmap bits */
	unsigned int came; /* value of lazy_space.known when the run was moved here */
};

static uint64_t end_of(const struct lazy_run *r)
{
	return r->start + r->pages * PAGEMAP_PAGE;
}

/* ---- missing pages ---- */

static bool is_missing(const struct lazy_space *s, const struct lazy_run *r, uint64_t page)
{
	size_t bit = r->bit + page;

	return !r->empty && s->missing[bit / WORD] >> bit % WORD & 1;
}

static void mark_present(struct lazy_space *s, const struct lazy_run *r, uint64_t page, uint64_t n)
{
	for (; !r->empty && n--; page++) {
		s->left -= is_missing(s, r, page);
		s->missing[(r->bit + page) / WORD] &= ~(1ULL << (r->bit + page) % WORD);
	}
}

/* Returns the index of the first run that ends after this address. */
static size_t find(const struct lazy_space *s, uint64_t address)
{
	size_t low = 0, high = s->n;

	while (low < high) {
		size_t mid = (low + high) / 2;

		if (end_of(&s->run[mid]) <= address)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

/* Marks a range as no longer missing, because the program freed it or its pages are present. */
static void mark_range_present(struct lazy_space *s, uint64_t start, uint64_t end)
{
	for (size_t i = find(s, start); i < s->n && s->run[i].start < end; i++) {
		const struct lazy_run *r = &s->run[i];
		uint64_t from = start > r->start ? start : r->start, to = end < end_of(r) ? end : end_of(r);

		mark_present(s, r, (from - r->start) / PAGEMAP_PAGE, (to - from) / PAGEMAP_PAGE);
	}
}

/* ---- pending events ---- */

/*
 * Probes for unread events. From a mapping change until we read its event, the kernel fails every request
 * with EAGAIN. UFFDIO_CONTINUE is not valid for anonymous memory, so the probe has no side effect. ENOENT
 * means that no registered mapping is at the address.
 */
static int probe_events(const struct lazy_space *s, uint64_t address)
{
	struct uffdio_continue c = {.range = {address, PAGEMAP_PAGE}};

	return ioctl(s->uffd, UFFDIO_CONTINUE, &c) < 0 ? errno : 0;
}

static int drop(struct lazy_space *s, uint64_t start, uint64_t end);

/*
 * Called when the kernel has accepted a request, so no event is pending. Any event that we still expected
 * belongs to a thread that was killed.
 */
static void events_drained(struct lazy_space *s)
{
	s->known++;
	s->in_vain = 0;
	memset(s->left_behind, 0, sizeof(s->left_behind));
	if (s->n && s->run[s->n - 1].start >= PARKED)
		drop(s, PARKED, UINT64_MAX);
}

/*
 * mremap() of locked memory faults in the new range before it sends its event, and the kernel rejects our
 * requests until that event is read, which deadlocks. If retries make no progress for a while, assume this
 * case and leave the fault to the kernel.
 */
static bool is_stuck(const struct lazy_space *s)
{
	return s->in_vain >= MAX_RETRIES;
}

static void back_off(struct lazy_space *s)
{
	if (++s->in_vain > FAST_RETRIES && !is_stuck(s))
		usleep(1000);
}

/* ---- copying ------------------------------------------------------------------------------- */

/* Returns the number of pages handled, or -errno. */
static int64_t copy(int uffd, uint64_t to, const void *from, size_t n)
{
	for (bool gone = false;;) {
		struct uffdio_copy c = {.dst = to, .src = (uintptr_t)from, .len = n * PAGEMAP_PAGE};

		if (ioctl(uffd, UFFDIO_COPY, &c) == 0)
			return (int64_t)n;
		if (c.copy > 0)
			return c.copy / (int64_t)PAGEMAP_PAGE;
		switch (errno) {
		case EEXIST: /* the page is already present */
			return 1;
		case ENOENT:
			/*
			 * The range spans several mappings or none. It may also have been moved during the
			 * call, in which case the next attempt returns EAGAIN.
			 */
			if (gone)
				return 1;
			gone = n == 1;
			n = 1;
			continue;
		case ENOSPC:
			return -ESRCH;
		case ENOMEM: /* cgroup memory limit; the kernel will reclaim or OOM-kill */
			return -EAGAIN;
		default:
			return -errno;
		}
	}
}

/* Copies up to n consecutive missing pages of a run, starting at `page`. */
static int copy_missing(struct lazy_space *s, const struct lazy_run *r, uint64_t page, size_t n)
{
	static _Alignas(PAGEMAP_PAGE) char buffer[COPY_BATCH * PAGEMAP_PAGE];
	off_t offset = (off_t)(r->offset + page * PAGEMAP_PAGE);
	size_t found = 0;
	int64_t done;

	while (found < n && page + found < r->pages && is_missing(s, r, page + found))
		found++;
	if (pread(r->fd, buffer, found * PAGEMAP_PAGE, offset) != (ssize_t)(found * PAGEMAP_PAGE))
		return -EIO;
	done = copy(s->uffd, r->start + page * PAGEMAP_PAGE, buffer, found);
	if (done < 0)
		return (int)done;
	mark_present(s, r, page, (uint64_t)done);
	if (!s->shares) /* free the image pages so that memory is not used twice */
		fallocate(r->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset,
			  (off_t)done * (off_t)PAGEMAP_PAGE);
	events_drained(s);
	return 0;
}

/* Serves a fault on a page that is in no image. */
static int map_zero_page(struct lazy_space *s, struct uffdio_range *page)
{
	struct uffdio_zeropage zero = {.range = *page};

	if (ioctl(s->uffd, UFFDIO_ZEROPAGE, &zero) == 0) {
		events_drained(s);
		return 0;
	}
	if (errno == ESRCH || errno == ENOSPC)
		return -ESRCH;
	return errno == EAGAIN && is_stuck(s) && ioctl(s->uffd, UFFDIO_UNREGISTER, page) == 0 ? 0 : -EAGAIN;
}

/*
 * Returns -EAGAIN if other events must be read first or the page is already present. The faulting thread
 * then stays blocked until wake().
 */
static int fault(struct lazy_space *s, uint64_t address)
{
	struct uffdio_range page = {.start = address & ~(PAGEMAP_PAGE - 1), .len = PAGEMAP_PAGE};
	size_t i = find(s, address);
	const struct lazy_run *r = &s->run[i];
	uint64_t at = i < s->n && r->start <= address ? (address - r->start) / PAGEMAP_PAGE : 0;
	bool ours = i < s->n && r->start <= address && is_missing(s, r, at);
	int err;

	if (!ours)
		err = map_zero_page(s, &page);
	else
		err = s->vain.end ? -EAGAIN : copy_missing(s, r, at, FAULT_AROUND);
	if (err != -EAGAIN)
		return err;
	if (!s->vain.end || page.start < s->vain.start)
		s->vain.start = page.start;
	if (page.start + page.len > s->vain.end)
		s->vain.end = page.start + page.len;
	return -EAGAIN;
}

/*
 * Wakes the threads whose faults could not be served, so that they retry. Call it only after draining the
 * events: the kernel delivers faults before mapping changes, so a few threads that keep faulting could
 * starve those events forever.
 */
static void wake(struct lazy_space *s)
{
	struct uffdio_range range = {s->vain.start, s->vain.end - s->vain.start};

	if (!s->vain.end)
		return;
	back_off(s);
	ioctl(s->uffd, UFFDIO_WAKE, &range);
	s->vain = (struct lazy_range){0};
}

/* ---- mapping changes ---- */

static int by_start(const void *a, const void *b)
{
	const struct lazy_run *x = a, *y = b;

	return (x->start > y->start) - (x->start < y->start);
}

/* Splits the run that contains `address`, if any. The caller has allocated space for one more run. */
static void split(struct lazy_space *s, uint64_t address)
{
	size_t i = find(s, address);
	struct lazy_run *r = &s->run[i], *rest = r + 1;
	uint64_t pages;

	if (i == s->n || r->start >= address)
		return;
	memmove(rest, r, (s->n - i) * sizeof(*r));
	s->n++;
	pages = (address - r->start) / PAGEMAP_PAGE;
	r->pages = pages;
	rest->start = address;
	rest->pages -= pages;
	rest->offset += pages * PAGEMAP_PAGE;
	rest->bit += pages;
}

/* Splits runs so that indices `*first` up to but excluding `*last` cover exactly the given range. */
static int cut_out(struct lazy_space *s, uint64_t start, uint64_t end, size_t *first, size_t *last)
{
	struct lazy_run *more = realloc(s->run, (s->n + 2) * sizeof(*more));

	if (!more)
		return -ENOMEM;
	s->run = more;
	split(s, start);
	split(s, end);
	*first = find(s, start);
	for (*last = *first; *last < s->n && s->run[*last].start < end; ++*last)
		;
	return 0;
}

static int drop(struct lazy_space *s, uint64_t start, uint64_t end)
{
	size_t first, last;
	int err;

	mark_range_present(s, start, end);
	err = cut_out(s, start, end, &first, &last);
	if (err)
		return err;
	memmove(&s->run[first], &s->run[last], (s->n - last) * sizeof(*s->run));
	s->n -= last - first;
	return 0;
}

static bool has_runs(const struct lazy_space *s, uint64_t start, uint64_t end)
{
	size_t i = find(s, start);

	return i < s->n && s->run[i].start < end;
}

static int shift(struct lazy_space *s, uint64_t from, uint64_t to, uint64_t len)
{
	size_t first, last;
	int err = cut_out(s, from, from + len, &first, &last);

	if (err)
		return err;
	for (; first < last; first++) {
		s->run[first].start += to - from;
		s->run[first].came = s->known;
	}
	qsort(s->run, s->n, sizeof(*s->run), by_start);
	return 0;
}

/*
 * Threads report their changes after making them, in any order. An mremap() may therefore fill a range for
 * which a move or unmap event arrives later; that event refers to the previous occupant. To recognise this
 * we track all mappings, even those without pages. Each mremap() also sends two events, the move and then
 * the unmap of the old range, which may have been reused in between.
 *
 * The kernel does not report everything:
 * - Growth of a mapping. Pages moved into only the grown part before we learn that it is free
 *   are lost.
 * - Before Linux 6.15, an mremap() that moves to a fixed address and shrinks reports the old
 *   length. Missing pages just after the new range are lost.
 * - MADV_GUARD_INSTALL. A guard on a missing page disappears when that page is copied.
 */
static void expect_unmap(struct lazy_space *s, uint64_t start, uint64_t end)
{
	s->left_behind[s->n_left_behind++ % LAZY_LEFT_BEHIND] = (struct lazy_range){start, end};
}

static bool is_expected(struct lazy_space *s, uint64_t start, uint64_t end)
{
	for (size_t i = 0; i < LAZY_LEFT_BEHIND; i++) {
		struct lazy_range *p = &s->left_behind[i];

		if (p->end != end || p->start != start)
			continue;
		*p = (struct lazy_range){0};
		return true;
	}
	return false;
}

/*
 * Finds the runs that an event refers to. If another mapping has taken their place they are parked under
 * PARKED, and the rest of the range is parked with them.
 */
static int locate(struct lazy_space *s, uint64_t start, uint64_t end, uint64_t *at)
{
	size_t i, last;
	int err;

	*at = start;
	if (!has_runs(s, start | PARKED, end | PARKED))
		return 0;
	*at |= PARKED;
	err = cut_out(s, start, end, &i, &last);
	if (err)
		return err;
	for (; i < last; i++)
		if (s->run[i].came != s->known)
			s->run[i].start |= PARKED;
	qsort(s->run, s->n, sizeof(*s->run), by_start);
	return 0;
}

static int handle_remap(struct lazy_space *s, uint64_t from, uint64_t to, uint64_t len)
{
	uint64_t at;
	int err = locate(s, from, from + len, &at);

	if (!err && has_runs(s, to, to + len))
		err = drop(s, to | PARKED, (to + len) | PARKED) ?: shift(s, to, to | PARKED, len);
	return err ?: shift(s, at, to, len);
}

/* Also applies the move to children whose fork event arrived first, if the move happened before the fork. */
static int handle_remap_with_children(struct lazy_space *s, uint64_t from, uint64_t to, uint64_t len)
{
	int err = handle_remap(s, from, to, len);

	expect_unmap(s, from, from + len);
	for (struct lazy_space *c = s->next; !err && c; c = c->next)
		if (c->parent == s && probe_events(c, from) == ENOENT)
			err = handle_remap(c, from, to, len);
	return err;
}

static int handle_unmap(struct lazy_space *s, uint64_t start, uint64_t end)
{
	uint64_t at;

	if (is_expected(s, start, end))
		return 0;
	return locate(s, start, end, &at) ?: drop(s, at, at + (end - start));
}

/*
 * Returns true while the parent's threads may still report changes from before the fork. Until then, the
 * child's missing pages are unknown.
 */
static bool awaits_parent_events(struct lazy_space *s)
{
	if (!s->parent)
		return false;
	if (probe_events(s->parent, 0) == EAGAIN && !is_stuck(s)) {
		back_off(s);
		return true;
	}
	s->parent = NULL;
	s->in_vain = 0;
	return false;
}

/*
 * The child is listed after its parent, because most children exit or exec before background copying
 * reaches them.
 */
static int handle_fork(struct lazy_space *s, int uffd)
{
	struct lazy_space *child = malloc(sizeof(*child));
	size_t bits = s->words * sizeof(*s->missing), runs = s->n * sizeof(*s->run);

	if (child) {
		*child = *s;
		child->run = malloc(runs + 1);
		child->missing = malloc(bits);
	}
	if (!child || !child->run || !child->missing) {
		close(uffd);
		return -ENOMEM;
	}
	memcpy(child->run, s->run, runs);
	memcpy(child->missing, s->missing, bits);
	child->uffd = uffd;
	child->parent = s;
	child->shares = s->shares = true;
	child->vain = (struct lazy_range){0};
	memset(child->left_behind, 0, sizeof(child->left_behind));
	child->next = s->next;
	s->next = child;
	return 0;
}

static int event(struct lazy_space *s, const struct uffd_msg *m)
{
	if (m->event == UFFD_EVENT_PAGEFAULT)
		return fault(s, m->arg.pagefault.address);
	s->in_vain = 0;
	switch (m->event) {
	case UFFD_EVENT_UNMAP:
		return handle_unmap(s, m->arg.remove.start, m->arg.remove.end);
	case UFFD_EVENT_REMOVE:
		mark_range_present(s, m->arg.remove.start, m->arg.remove.end);
		return 0;
	case UFFD_EVENT_REMAP:
		return handle_remap_with_children(s, m->arg.remap.from, m->arg.remap.to, m->arg.remap.len);
	case UFFD_EVENT_FORK:
		return handle_fork(s, (int)m->arg.fork.ufd);
	default:
		return -EPROTO;
	}
}

/* Handles one event. Returns 1 if there is none, and -EAGAIN if a fault could not be served. */
static int read_event(struct lazy_space *s)
{
	struct uffd_msg m;
	ssize_t n;

	do
		n = read(s->uffd, &m, sizeof(m));
	while (n < 0 && errno == EINTR);
	if (n < 0)
		return errno == EAGAIN ? 1 : -errno;
	return n == sizeof(m) ? event(s, &m) : -EPROTO;
}

int lazy_space_events(struct lazy_space *s)
{
	int err = 0;

	if (awaits_parent_events(s))
		return 0;
	/* Limit the batch so that constantly faulting threads cannot starve other processes. */
	for (int i = 0; !err && i < EVENTS_AT_ONCE; i++)
		do
			err = read_event(s);
		while (err == -EAGAIN); /* bounded, because each such thread stays blocked */
	wake(s);
	return err < 0 ? err : 0;
}

/* ---- background copying ---- */

int lazy_space_fill(struct lazy_space *s)
{
	if (awaits_parent_events(s))
		return -EAGAIN;
	for (size_t i = find(s, s->fill_at); i < s->n && s->run[i].start < PARKED; i++) {
		const struct lazy_run *r = &s->run[i];
		uint64_t page = s->fill_at > r->start ? (s->fill_at - r->start) / PAGEMAP_PAGE : 0;

		for (; !r->empty && page < r->pages; page++) {
			if (!is_missing(s, r, page))
				continue;
			s->fill_at = r->start + page * PAGEMAP_PAGE;
			return copy_missing(s, r, page, COPY_BATCH);
		}
	}
	if (s->fill_at) {
		s->fill_at = 0; /* rescan: a mapping may have moved below the cursor */
		return 0;
	}
	/*
	 * Only parked runs remain. If no event is pending, the thread that moved them was killed and they
	 * are not needed.
	 */
	return probe_events(s, 0) == EAGAIN ? -EAGAIN : drop(s, PARKED, UINT64_MAX);
}

/* ---- creation and destruction ---- */

static int load_runs(struct lazy_space *s, const struct pagemap *m, int dir)
{
	int fd[PAGEMAP_ROUNDS];
	size_t pages = 0;

	memset(fd, -1, sizeof(fd));
	for (size_t i = 0; i < m->n; i++)
		pages += m->run[i].empty ? 0 : m->run[i].pages;
	s->words = pages / WORD + 1;
	s->missing = calloc(s->words, sizeof(*s->missing));
	s->run = calloc(m->n + 1, sizeof(*s->run));
	if (!s->run || !s->missing)
		return -ENOMEM;
	for (size_t i = 0, bit = 0; i < m->n; i++) {
		const struct pagemap_run *r = &m->run[i];

		if (r->lazy && fd[r->round] < 0)
			fd[r->round] = pagemap_pages(m, dir, r->round);
		if (r->lazy && fd[r->round] < 0)
			return fd[r->round];
		s->run[s->n++] =
			(struct lazy_run){r->start, r->pages, r->offset, bit, fd[r->round], r->empty};
		s->left += r->lazy ? r->pages : 0;
		for (uint64_t k = 0; !r->empty && k < r->pages; k++, bit++)
			s->missing[bit / WORD] |= (uint64_t)r->lazy << bit % WORD;
	}
	return 0;
}

struct lazy_space *lazy_space_new(int dir, int pid, int uffd)
{
	struct lazy_space *s = calloc(1, sizeof(*s));
	struct pagemap m;
	int err;

	if (!s) {
		close(uffd);
		return NULL;
	}
	s->uffd = uffd;
	s->known = 1; /* differs from the initial `came` of every run */
	err = pagemap_load(&m, dir, CKPT_LAZY_RUNS, pid);
	if (!err) {
		err = load_runs(s, &m, dir);
		pagemap_free(&m);
	}
	if (!err)
		return s;
	lazy_space_free(s);
	errno = -err;
	return NULL;
}

void lazy_space_free(struct lazy_space *s)
{
	for (struct lazy_space *c = s->next; c; c = c->next)
		if (c->parent == s)
			c->parent = NULL;
	close(s->uffd);
	free(s->run);
	free(s->missing);
	free(s);
}
