// SPDX-License-Identifier: GPL-2.0
/* System calls on pipes. */
#include "userland/streams/unix/pipe/pipe_io.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/write_all.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/pipe/scratch.h"

#define READ_MAX (64 << 10)

constexpr size_t COPY_MAX = 4096; /* copying more costs more than a splice() */
constexpr int PREPEND_ATTEMPTS = 100;
constexpr int PREPEND_PAUSE_US = 500;
constexpr size_t MARK_SIZE =
	4096; /* reading a whole page frees its buffer, so that the pipe can shrink again */

/* ---- operations that do not need the mutex ---- */

bool pipe_is(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode);
}

enum pipe_way pipe_way(int end)
{
	return (fcntl(end, F_GETFL) & O_ACCMODE) == O_WRONLY ? PIPE_WRITTEN : PIPE_READ;
}

static int open_end(int end, int flags)
{
	int fd;

	fd = open(fd_path(end).text, flags | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

char *pipe_name(int end)
{
	char name[PATH_MAX];
	ssize_t n;

	n = readlink(fd_path(end).text, name, sizeof(name));
	return n > 0 && *name == '/' ? must(strndup(name, (size_t)n)) : nullptr;
}

int pipe_path(int end)
{
	return open_end(end, O_PATH);
}

bool pipe_is_path(int fd)
{
	return fcntl(fd, F_GETFL) & O_PATH;
}

int pipe_events(int end)
{
	struct pollfd p = {.fd = end, .events = POLLOUT};

	return poll(&p, 1, 0) > 0 ? p.revents : 0;
}

bool pipe_has_reader(int fd)
{
	return open_sockets_pipe_flags(fd, OPEN_PIPE_READER) & OPEN_PIPE_READER;
}

void pipe_describe(int end, struct saved_state *p)
{
	struct stat st = {};

	fstat(end, &st);
	p->peer_party.user = (struct user){st.st_uid, st.st_gid};
}

/* No program has the new pipe yet, so the write cannot sleep. */
int pipe_make(const struct saved_state *p, int pair[2])
{
	struct pipe_call fill = {.data = p->pipe == PIPE_READ ? p->unread
					 : p->out.messages    ? (struct bytes){}
							      : p->out.kept};
	int ends[2], err;

	if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) < 0)
		return -errno;
	fill.fd = ends[1];
	err = fchown(ends[0], p->peer_party.user.uid, p->peer_party.user.gid) < 0 ? -EPERM
	      : pipe_write_all(&fill) < 0					  ? -ENOBUFS
										  : 0;
	if (err < 0) {
		close(ends[0]);
		close(ends[1]);
		return err;
	}
	fchmod(ends[0], 0666); /* the program may reopen /dev/stdout as another user than the owner */
	pair[0] = ends[p->pipe == PIPE_WRITTEN];
	pair[1] = ends[p->pipe != PIPE_WRITTEN];
	return 0;
}

/* ---- data transfer ---- */

/* Return false if the pipe has less. */
static bool discard(int fd, size_t len)
{
	char buf[COPY_MAX];
	ssize_t n = len > COPY_MAX ? splice(fd, nullptr, scratch_null(), nullptr, len, SPLICE_F_NONBLOCK) : 0;

	for (len -= (size_t)MAX(n, 0); len; len -= (size_t)n)
		if ((n = read(fd, buf, MIN(len, sizeof(buf)))) <= 0)
			return false;
	return true;
}

ssize_t pipe_discard(struct pipe_call *c)
{
	discard(c->fd, c->skip);
	return 0;
}

ssize_t pipe_read_bytes(struct pipe_call *c)
{
	const size_t len = MIN(c->len, READ_MAX);
	ssize_t n;

	pipe_discard(c);
	n = read(c->fd, bytes_reserve(&c->data, len), len);
	if (n < 0)
		return -errno;
	c->data.len += (size_t)n;
	return n;
}

/* Copy what follows the first `known` bytes through the empty pipe `via`. `out` must be empty. Return 0 or -errno. */
static int copy_through(int from, const int via[2], size_t known, struct bytes *out)
{
	const ssize_t n = tee(from, via[1], INT_MAX, SPLICE_F_NONBLOCK);
	size_t skipped, len;

	if (n <= 0)
		return !n || errno == EAGAIN ? 0 : -errno;
	skipped = known >= (size_t)n ? (size_t)n : known > COPY_MAX ? known : 0;
	len = (size_t)n - skipped;
	if (!discard(via[0], skipped) || (len && read_exactly(via[0], bytes_reserve(out, len), len) < 0))
		return -EIO;
	out->len = len;
	if (len && !skipped)
		bytes_drop(out, known);
	return 0;
}

/* The same through a new pipe that takes everything. */
static int copy_contents(int from, size_t known, struct bytes *out)
{
	int via[2], err;

	if (pipe2(via, O_NONBLOCK | O_CLOEXEC) < 0)
		return -errno;
	fcntl(via[1], F_SETPIPE_SZ, fcntl(from, F_GETPIPE_SZ));
	err = copy_through(from, via, known, out);
	close(via[0]);
	close(via[1]);
	return err;
}

ssize_t pipe_peek(struct pipe_call *c)
{
	const int *via;
	int err;

	pipe_discard(c);
	via = scratch_pipe(SCRATCH_WINDOW);
	err = via ? copy_through(c->fd, via, c->len, &c->data) : -errno;
	if (err < 0)
		scratch_close(SCRATCH_WINDOW);
	return err ?: 1;
}

/* The hangup is tested first, because nothing can be written after it. */
ssize_t pipe_peek_all(struct pipe_call *c)
{
	const bool has_ended = pipe_events(c->fd) & POLLHUP;

	pipe_discard(c);
	return copy_contents(c->fd, c->len, &c->data) ?: !has_ended;
}

/* The kernel never spreads an atomic write over two of a pipe's buffers, and a pipe of one page takes one buffer. */
ssize_t pipe_read_writes(struct pipe_call *c)
{
	const int *one = scratch_pipe(SCRATCH_ONE_BUFFER);
	char buf[PIPE_BUF];
	ssize_t n = 1, left = 0;

	if (!one)
		return -errno;
	while (!left && c->data.len < c->len &&
	       (n = splice(c->fd, nullptr, one[1], nullptr, READ_MAX, SPLICE_F_NONBLOCK)) > 0)
		for (left = n; left && (n = read(one[0], buf, sizeof(buf))) > 0; left -= n)
			messages_add(&c->data, buf, (size_t)n);
	if (left)
		scratch_close(SCRATCH_ONE_BUFFER);
	return c->data.len ? (ssize_t)c->data.len : n ? -EAGAIN : 0;
}

/* The new end is opened first, so that it reports the hangup of any writer that comes during the reads. */
ssize_t pipe_read_inlet(struct pipe_call *c)
{
	const bool has_hangup = pipe_events(c->fd) & POLLHUP;
	_close_ int fresh = has_hangup ? open_end(c->fd, O_RDONLY) : -1;
	const ssize_t n = pipe_read_writes(c);

	if (!n && !has_hangup && pipe_events(c->fd) & POLLHUP)
		return pipe_read_inlet(c);
	if (!n && fresh >= 0)
		c->opened = take_fd(fresh);
	return n;
}

/* A pipe has one buffer for each page, and each becomes a message. */
ssize_t pipe_read_queued(struct pipe_call *c)
{
	int queued = 0;

	ioctl(c->fd, FIONREAD, &queued);
	c->len = (size_t)(queued + fcntl(c->fd, F_GETPIPE_SZ) / PIPE_BUF * MESSAGE_HEAD);
	return pipe_read_inlet(c);
}

ssize_t pipe_find_writer(struct pipe_call *c)
{
	_close_ int copied = -1, copy = -1;
	int ends[2];

	if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) < 0)
		return -errno;
	copied = ends[0];
	copy = ends[1];
	return tee(c->fd, copy, 1, SPLICE_F_NONBLOCK) || pipe_events(c->fd) & POLLHUP;
}

ssize_t pipe_write_bytes(struct pipe_call *c)
{
	ssize_t n = write(c->fd, c->data.data, c->data.len);

	return n < 0 ? -errno : n;
}

/* A write of at most PIPE_BUF bytes is atomic, so there are no short writes. */
ssize_t pipe_write_messages(struct pipe_call *c)
{
	const struct bytes *b = &c->data;
	size_t at = 0, len;
	int end = c->fd;

	if (pipe_is_path(end)) {
		end = open_end(end, O_WRONLY);
		if (end == -ENXIO)
			usleep(READER_POLL_US);
		if (end < 0)
			return end;
		c->opened = end;
	}
	while ((len = messages_first(b->data + at, b->len - at)) > MESSAGE_HEAD && len <= b->len - at) {
		if (at && len > MESSAGE_HEAD + PIPE_BUF) /* the caller checks only the first message */
			break;
		if (write(end, b->data + at + MESSAGE_HEAD, len - MESSAGE_HEAD) < 0)
			return at ? (ssize_t)at : -errno;
		at += len;
	}
	return (ssize_t)at;
}

/* A reader that this thread wakes must not preempt it. */
static void set_urgent(bool is_urgent)
{
	sched_setscheduler(0, is_urgent ? SCHED_FIFO : SCHED_OTHER,
			   &(struct sched_param){.sched_priority = is_urgent});
}

ssize_t pipe_write_and_close(struct pipe_call *c)
{
	ssize_t n;

	set_urgent(true);
	n = pipe_write_messages(c);
	if (n == (ssize_t)c->data.len)
		close(take_fd(c->opened));
	set_urgent(false);
	return n;
}

ssize_t pipe_pause(struct pipe_call *c)
{
	return usleep((useconds_t)c->len);
}

static bool write_enlarging(int fd, const char *data, size_t len)
{
	for (size_t at = 0; at < len;) {
		const ssize_t n = write(fd, data + at, len - at);

		if (n > 0)
			at += (size_t)n;
		else if (errno != EAGAIN || fcntl(fd, F_SETPIPE_SZ, 2 * fcntl(fd, F_GETPIPE_SZ)) < 0)
			return false;
	}
	return true;
}

ssize_t pipe_write_all(struct pipe_call *c)
{
	const struct bytes *b = &c->data;
	const size_t head = c->flags ? MESSAGE_HEAD : 0;

	for (size_t at = 0, len; at < b->len; at += len) {
		len = c->flags ? messages_first(b->data + at, b->len - at) : b->len;
		if (len < head || len > b->len - at ||
		    !write_enlarging(c->fd, b->data + at + head, len - head))
			return -EPIPE;
	}
	return (ssize_t)b->len;
}

ssize_t pipe_append(struct pipe_call *c)
{
	_close_ int end = open_end(c->fd, O_WRONLY);

	return pipe_write_all(&(struct pipe_call){.fd = end, .flags = true, .data = c->data});
}

/* One read takes all data, because it holds the pipe's mutex throughout. Return the pipe's size. */
static size_t take_contents(int fd, struct bytes *to)
{
	const size_t size = (size_t)fcntl(fd, F_GETPIPE_SZ);
	char *room = must(calloc(1, size));
	ssize_t n;

	bytes_add(to, room, size);
	free(room);
	to->len -= size;
	n = read(fd, to->data + to->len, size); /* it wakes the writers, so nothing slow may follow */
	to->len += (size_t)MAX(n, 0);
	return size;
}

/* Move the pipe's contents to the end of `all`, and write that in one call. Return the number of bytes written. */
static size_t refill(int fd, struct bytes *all)
{
	const size_t size = take_contents(fd, all);
	ssize_t n;

	if (all->len > size)
		fcntl(fd, F_SETPIPE_SZ, (int)all->len);
	n = write(fd, all->data, all->len);
	return (size_t)MAX(n, 0);
}

/*
 * `all` starts with a random mark, which shows whether another writer was first. If so, empty the pipe again, append the data of
 * the others to `all`, and return false.
 */
static bool write_first(int fd, struct bytes *all)
{
	const size_t written = refill(fd, all);
	_cleanup_(bytes_free) struct bytes got = {};
	char head[MARK_SIZE];
	const ssize_t n = read(fd, head, MARK_SIZE);
	const char *own;

	if (written == all->len && n == (ssize_t)MARK_SIZE && !memcmp(head, all->data, MARK_SIZE))
		return true;
	bytes_add(&got, head, (size_t)MAX(n, 0));
	take_contents(fd, &got);
	own = written ? memmem(got.data, got.len, all->data, MIN(written, MARK_SIZE)) : nullptr;
	if (own && (size_t)(own - got.data) + written <= got.len) {
		bytes_add(all, got.data, (size_t)(own - got.data));
		bytes_drop(&got, (size_t)(own - got.data) + written);
	}
	bytes_add(all, got.data, got.len);
	return false;
}

/* After a failure, a busy writer gets time to block again. */
static bool insert(int fd, struct bytes *all, int size)
{
	bool is_done;

	set_urgent(true);
	for (int i = 0; !(is_done = write_first(fd, all)) && i < PREPEND_ATTEMPTS; i++) {
		fcntl(fd, F_SETPIPE_SZ, size);
		usleep(PREPEND_PAUSE_US);
	}
	set_urgent(false);
	return is_done;
}

ssize_t pipe_prepend(struct pipe_call *c)
{
	_close_ int both = open_end(c->fd, O_RDWR);
	_cleanup_(bytes_free) struct bytes all = {};
	const int size = fcntl(both, F_GETPIPE_SZ);
	char mark[MARK_SIZE] = "";
	bool is_done;

	if (both < 0 || !c->data.len)
		return MIN(both, 0);
	getrandom(mark, sizeof(mark), 0);
	bytes_add(&all, mark, sizeof(mark));
	bytes_add(&all, c->data.data, c->data.len);
	is_done = insert(both, &all, size) ||
		  write_enlarging(both, all.data + MARK_SIZE, all.len - MARK_SIZE);
	fcntl(both, F_SETPIPE_SZ, size); /* the kernel refuses to shrink a pipe below its contents */
	return is_done ? 0 : -EPIPE;
}

static ssize_t run_count(struct pipe_call *c)
{
	int unread = 0;

	return ioctl(c->fd, FIONREAD, &unread) < 0 ? -errno : unread;
}

/* Return true if this changes the setting. */
static bool signal_reads(int fd, bool is_on)
{
	const int flags = fcntl(fd, F_GETFL);

	return !!(flags & O_ASYNC) != is_on && (!is_on || fcntl(fd, F_SETOWN, getpid()) == 0) &&
	       fcntl(fd, F_SETFL, flags ^ O_ASYNC) == 0;
}

ssize_t pipe_count_and_watch(struct pipe_call *c)
{
	const ssize_t unread = run_count(c);

	if (unread < (ssize_t)c->len)
		signal_reads(c->fd, false);
	else if (unread && signal_reads(c->fd, true))
		return run_count(c);
	return unread;
}

ssize_t pipe_wake_reader(struct pipe_call *c)
{
	ssize_t unread;

	set_urgent(true);
	unread = run_count(c);
	if (unread > 0 && (size_t)unread == c->len)
		close(open_end(c->fd, O_WRONLY));
	set_urgent(false);
	return unread;
}

/* ---- operations that wait for a helper thread ---- */

static ssize_t run_open(struct pipe_call *c)
{
	int fd = open_end(c->fd, c->flags);

	c->opened = fd < 0 ? -1 : fd;
	return fd;
}

int pipe_reopen(int end, enum pipe_way way, bool both)
{
	struct pipe_call c = {.run = run_open,
			      .flags = both		     ? O_RDWR
				       : way == PIPE_WRITTEN ? O_WRONLY
							     : O_RDONLY};

	return (int)pipe_job_try(end, &c);
}

static ssize_t run_peek(struct pipe_call *c)
{
	_close_ int from = open_end(c->fd, O_RDONLY);

	return from < 0 ? from : copy_contents(from, 0, &c->data);
}

int pipe_unread(int end, struct bytes *out)
{
	struct pipe_call c = {.run = run_peek};
	int err = (int)pipe_job_try(end, &c);

	bytes_add(out, c.data.data, c.data.len);
	bytes_free(&c.data);
	return err;
}

bool pipe_drained(int end)
{
	return pipe_job_try(end, &(struct pipe_call){.run = run_count}) == 0;
}

bool pipe_is_locked(int end)
{
	return pipe_job_try(end, &(struct pipe_call){.run = run_count}) == -EBUSY;
}

static ssize_t run_size(struct pipe_call *c)
{
	_close_ int end = open_end(c->fd, O_RDONLY);

	return fcntl(end, F_GETPIPE_SZ);
}

size_t pipe_size(int fd)
{
	const ssize_t size = pipe_job_try(fd, &(struct pipe_call){.run = run_size});

	return (size_t)MAX(size, 0);
}

static ssize_t run_shrink(struct pipe_call *c)
{
	_close_ int end = open_end(c->fd, O_RDONLY);

	return fcntl(end, F_GETPIPE_SZ) == c->flags ? fcntl(end, F_SETPIPE_SZ, (int)c->len) : 0;
}

bool pipe_shrink(int fd, size_t from, size_t to)
{
	return pipe_job_try(fd, &(struct pipe_call){.run = run_shrink, .flags = (int)from, .len = to}) >= 0;
}

bool pipe_has_writer(int end)
{
	return pipe_job_try(end, &(struct pipe_call){.run = pipe_find_writer}) != 0;
}
