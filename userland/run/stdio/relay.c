// SPDX-License-Identifier: GPL-2.0
/*
 * Local ends of the stdio relay. Channel 0 flows from the user to the application, and channels 1 and 2
 * flow back. `in` means into this process and `out` means out of it.
 */
#include "userland/run/stdio/relay_int.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/run/system/history.h"
#include "userland/run/system/logfile.h"

#define TTY_RETRY_MS 500

struct io io = {.opath = {-1, -1, -1}};

static struct watch real[3];
static bool is_tty[3];
static ino_t inodes[3], of_user[3]; /* of_user[i] is 0 if the channel is relayed */
static bool tty_wait, no_input, one_output, begun;
static struct timer tty_timer;

/* ---- Channels ---- */

void chan_drop(struct chan *c, size_t n)
{
	memmove(c->buf, c->buf + n, c->len - n);
	c->len -= n;
	c->base += n;
	c->sent = c->sent > n ? c->sent - n : 0;
}

void chan_clear(struct chan *c)
{
	chan_drop(c, c->len);
}

static bool is_lost(const struct chan *c)
{
	return c->closed || c->hung_up;
}

size_t chan_room(const struct chan *c)
{
	if (is_lost(c))
		return CHUNK;
	return c->len < CHAN_SIZE ? CHAN_SIZE - c->len : 0;
}

void chan_add(struct chan *c, const char *data, size_t n)
{
	if (is_lost(c)) {
		c->base += n;
		return;
	}
	memcpy(c->buf + c->len, data, n);
	c->len += n;
	c->is_cut = false;
}

size_t chan_next_piece(int i, size_t from, size_t most)
{
	const struct chan *c = &io.chans[i];
	const size_t size = MIN(c->len - from, most), tail = MIN(size, PIPE_BUF);
	const bool is_cut = size < c->len - from || (c->is_cut && io.app[i].fd >= 0);
	const char *start = c->buf + from, *end;

	if (!i || !is_cut)
		return size;
	end = memrchr(start + size - tail, '\n', tail);
	return end ? (size_t)(end + 1 - start) : size < PIPE_BUF ? 0 : size;
}

/* ---- File descriptors ---- */

void relay_watch_close(struct watch *w)
{
	if (w->fd < 0)
		return;
	loop_unwatch(w);
	close(w->fd);
	w->fd = -1;
}

/* Closes channel `i` because it has no reader. The application's next write fails, as with a plain pipe. */
static void chan_close(int i)
{
	io.chans[i].closed = true;
	chan_clear(&io.chans[i]);
	if (i == 1 || i == 2)
		relay_watch_close(&io.app[i]);
}

/*
 * Handles the loss of the user's fd. If it was a terminal, output is discarded and the application gets no
 * SIGPIPE, as after a hangup.
 */
static void real_gone(int i)
{
	if (is_tty[i]) {
		io.chans[i].hung_up = true;
		chan_clear(&io.chans[i]);
	} else {
		chan_close(i);
	}
	relay_watch_close(&real[i]);
}

static void source_read(int i, struct watch *w)
{
	struct chan *c = &io.chans[i];
	char scratch[CHUNK];
	size_t room = chan_room(c);
	char *to = is_lost(c) ? scratch : c->buf + c->len;
	ssize_t n = read(w->fd, to, MIN(room, CHUNK));
	int unread = 0;

	c->is_cut = i && n == (ssize_t)MIN(room, CHUNK) && ioctl(w->fd, FIONREAD, &unread) == 0 && unread;
	if (n > 0) {
		if (is_lost(c))
			c->base += (uint64_t)n;
		else
			c->len += (size_t)n;
		return;
	}
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n < 0 && errno == EIO && w == &real[0] && tcgetpgrp(w->fd) >= 0 &&
	    tcgetpgrp(w->fd) != getpgrp()) {
		tty_wait = true; /* we are in a background process group */
		loop_timer(&tty_timer, TTY_RETRY_MS);
		return;
	}
	c->eof = true;
	relay_watch_close(w);
}

static void sink_write(int i, struct watch *w)
{
	struct chan *c = &io.chans[i];
	ssize_t n = write(w->fd, c->buf, chan_next_piece(i, 0, PIPE_BUF));

	if (n > 0)
		chan_drop(c, (size_t)n);
	else if (n < 0 && errno != EAGAIN && errno != EINTR) {
		if (w == &real[i]) {
			if (errno != EPIPE && !is_tty[i]) /* a reader that has left wants no more */
				io.write_error = errno;
			real_gone(i);
			return;
		}
		chan_close(i);
		relay_watch_close(w);
	}
}

static int index_in(const struct watch of[3], const struct watch *w)
{
	return w == &of[0] ? 0 : w == &of[1] ? 1 : 2;
}

static void real_event(struct watch *w, short revents)
{
	int i = index_in(real, w);

	if (i == 0)
		source_read(0, w);
	else if (revents & POLLOUT)
		sink_write(i, w);
	else if (revents & (POLLERR | POLLHUP | POLLNVAL))
		real_gone(i);
}

static void app_event(struct watch *w, short revents)
{
	int i = index_in(io.app, w);

	if (i > 0)
		source_read(i, w);
	else if (revents & (POLLOUT | POLLERR)) /* a full pipe without readers reports only POLLERR */
		sink_write(0, w);
}

static void on_tty_retry(struct timer *t)
{
	tty_wait = false;
}

/* Reopens fd `i` if possible, so that O_NONBLOCK does not affect other users of the open file description. */
static int real_fd(int i)
{
	struct stat st;
	int fd = -1, mode = i == 0 ? O_RDONLY : O_WRONLY;

	if (fstat(i, &st) < 0)
		return -1;
	if (S_ISFIFO(st.st_mode) || S_ISCHR(st.st_mode))
		fd = open(fd_path(i).text, mode | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	return fd >= 0 ? fd : fcntl(i, F_DUPFD_CLOEXEC, 3);
}

static bool is_null(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && S_ISCHR(st.st_mode) && st.st_rdev == makedev(1, 3);
}

static bool is_same_file(int a, int b)
{
	struct stat one, other;

	return fstat(a, &one) == 0 && fstat(b, &other) == 0 && one.st_dev == other.st_dev &&
	       one.st_ino == other.st_ino;
}

void relay_init(enum relay_user user, const struct relay_events *ev)
{
	io.events = ev;
	io.user = user;
	tty_timer.fn = on_tty_retry;
	for (int i = 0; i < 3; i++) {
		io.app[i] = (struct watch){.fd = -1, .fn = app_event};
		real[i] = (struct watch){.fd = -1, .fn = real_event};
		if (user != RELAY_REAL)
			continue;
		real[i].fd = real_fd(i);
		is_tty[i] = isatty(i);
		if (real[i].fd >= 0)
			loop_watch(&real[i]);
		else if (i == 0)
			io.chans[0].eof = true;
		else
			io.chans[i].closed = true;
	}
	if (user == RELAY_LOG)
		io.chans[0].eof = true;
	no_input = user == RELAY_LOG || (user == RELAY_REAL && is_null(0));
	one_output = user == RELAY_LOG || (user == RELAY_REAL && is_same_file(1, 2));
}

bool relay_one_output(void)
{
	return one_output;
}

void relay_set_one_output(void)
{
	one_output = true;
}

void relay_join_outputs(int child[3])
{
	if (one_output)
		dup3(child[1], child[2], O_CLOEXEC);
}

bool relay_no_input(void)
{
	return no_input;
}

void relay_set_no_input(void)
{
	no_input = true;
}

int relay_pipes(uid_t uid, gid_t gid, int child[3])
{
	for (int i = 0; i < 3; i++) {
		struct stat st;
		int p[2], own;

		if (pipe2(p, O_CLOEXEC) < 0)
			return -errno;
		own = i == 0 ? p[1] : p[0];
		child[i] = i == 0 ? p[0] : p[1];
		fcntl(own, F_SETFL, O_NONBLOCK);
		if (fchown(own, uid, gid) < 0 || fstat(own, &st) < 0)
			return -errno;
		inodes[i] = st.st_ino;
		if (io.opath[i] >= 0)
			close(io.opath[i]);
		io.opath[i] = open(fd_path(own).text, O_PATH | O_CLOEXEC);
		relay_watch_close(&io.app[i]);
		io.app[i].fd = own;
		loop_watch(&io.app[i]);
	}
	return 0;
}

/*
 * Accepts only anonymous pipes. A FIFO is in the user's mount namespace, where a migration would not find
 * it.
 */
static bool can_pass_directly(int fd)
{
	struct statfs fs;

	return io.user == RELAY_REAL && fstatfs(fd, &fs) == 0 && fs.f_type == PIPEFS_MAGIC;
}

/*
 * Lets another user open /dev/stdout and its like, in the direction that the descriptor has. Only a process that
 * can inspect a holder of the pipe can open it at all.
 */
static void allow_reopening(int fd, uid_t uid)
{
	struct stat st;

	if (uid && fstat(fd, &st) == 0 && uid != st.st_uid)
		fchmod(fd, st.st_mode | (fd == 0 ? S_IRGRP | S_IROTH : S_IWGRP | S_IWOTH));
}

/* Drops our copy of the fd, so that the other end notices when the application closes it. */
static void release_std_fd(int fd)
{
	_close_ int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (null >= 0)
		dup2(null, fd);
}

bool relay_passed_stderr(void)
{
	return begun && can_pass_directly(2) && real[2].fd < 0;
}

void relay_release_stderr(void)
{
	release_std_fd(2);
}

/* Records each pipe only once, because stdout and stderr may be the same pipe. */
static void note_inode(int i, int pipe)
{
	struct stat st;
	bool had = false;

	for (int k = 0; k < i && fstat(pipe, &st) == 0; k++)
		had |= of_user[k] == st.st_ino;
	of_user[i] = had || fstat(pipe, &st) < 0 ? 0 : st.st_ino;
}

void relay_direct(uid_t uid, int child[3])
{
	for (int i = 0; i < 3; i++) {
		int own = can_pass_directly(i) ? fcntl(i, F_DUPFD_CLOEXEC, 3) : -1;

		if (own < 0)
			continue;
		allow_reopening(i, uid);
		note_inode(i, own);
		close(child[i]);
		child[i] = own;
		relay_watch_close(&real[i]);
		if (i < 2)
			release_std_fd(i);
		io.chans[i].eof |= i == 0;
	}
}

void relay_begin(void)
{
	begun = true;
}

void relay_inodes(ino_t ino[3])
{
	memcpy(ino, inodes, sizeof(inodes));
}

void relay_user_inodes(ino_t ino[3])
{
	for (int i = 0; i < 3; i++)
		ino[i] = of_user[i] ?: inodes[i];
}

void relay_stream_user(int fd)
{
	io.user = RELAY_AWAY;
	relay_stream_open(fd);
}

void relay_stream_app(int fd)
{
	io.app_away = true;
	if (fd >= 0) /* otherwise netd provides the stream, as after a loss */
		relay_stream_open(fd);
}

void relay_attach(void)
{
	io.app_away = io.adopts = true;
}

bool relay_ends(void)
{
	return io.app_away && io.exiting;
}

void relay_stream_gone(int status)
{
	relay_stream_close(false);
	io.app_away = io.exiting = true;
	io.exit_status = status;
}

void relay_user_log(void)
{
	relay_stream_close(false);
	if (io.user == RELAY_AWAY) {
		io.logged = true;
		io.chans[0].closed = true; /* input is no longer read, even if the user reconnects */
	}
	io.user = RELAY_LOG;
	io.chans[0].eof = true;
}

void relay_freeze(bool on)
{
	io.frozen = on;
	relay_stream_greet();
}

/* ---- Work before each poll ---- */

void relay_prepare_user(void)
{
	real[0].events = begun && !io.chans[0].eof && !io.chans[0].closed && !tty_wait &&
					 chan_room(&io.chans[0])
				 ? POLLIN
				 : 0;
	for (int i = 1; i < 3; i++) {
		if (io.user == RELAY_LOG && io.chans[i].len) {
			io.gap |= !logfile_write(io.chans[i].buf, io.chans[i].len);
			history_write(io.chans[i].buf, io.chans[i].len);
			chan_clear(&io.chans[i]);
		}
		real[i].events = chan_next_piece(i, 0, PIPE_BUF) ? POLLOUT : 0;
		real[i].always = io.user == RELAY_REAL;
	}
}

static void prepare_app(void)
{
	for (int i = 1; i < 3; i++) {
		if (io.chans[i].closed)
			relay_watch_close(&io.app[i]);
		io.app[i].events = chan_room(&io.chans[i]) && !io.frozen ? POLLIN : 0;
		io.app[i].always = io.app[i].events;
	}
	io.app[0].events = io.chans[0].len && !io.frozen ? POLLOUT : 0;
	if (io.chans[0].eof && io.chans[0].len == 0 && !io.frozen)
		relay_watch_close(&io.app[0]);
}

bool relay_output_over(void)
{
	for (int i = 1; i < 3; i++)
		if (io.chans[i].len || io.app[i].fd >= 0)
			return false;
	return true;
}

const char *relay_output_lost(void)
{
	if (io.user != RELAY_REAL)
		return io.user == RELAY_LOG && io.gap && logfile_is_of_job() ? LOGFILE_JOB_LOSS : nullptr;
	if (io.write_error)
		return strerror(io.write_error);
	if (io.input_gap)
		return "a failover has lost a part of the input; read the input from a file instead";
	return io.gap ? "part of it could not be relayed; see `netctl logs`" : nullptr;
}

void relay_prepare(void)
{
	relay_prepare_user();
	prepare_app();
	relay_stream_prepare();
	/*
	 * With a remote user, the relay instead finishes when the peer has received the exit status and
	 * closes the stream.
	 */
	if (!io.exiting || io.user == RELAY_AWAY || !relay_output_over())
		return;
	io.exiting = false;
	if (io.app_away)
		io.events->exited(io.exit_status);
	else if (io.finish_done)
		io.finish_done();
}

void relay_finish(int status, void (*done)(void))
{
	io.exiting = true;
	io.exit_status = status;
	io.finish_done = done;
}
