// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the unread data of the application's pseudoterminals. CRIU misses a partly typed line and the
 * output of a program that has exited. It echoes and converts the rest a second time, and an aborted dump
 * leaves the terminal empty and non-blocking.
 *
 * The data is therefore read before CRIU sees it. It is put back at once, for targets that know only CRIU's
 * copy, and again after CRIU has consumed it.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>
#include <termios.h>
#include <unistd.h>

#include "ckpt/events/parts.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/json/json_fields.h"

#define PTMX	      makedev(5, 2)
#define SLAVE_MAJOR   136
#define BUFFER	      4096 /* size of the line discipline's buffer */
#define END_OF_INPUT  4	   /* ^D */
#define QUOTE	      22   /* ^V */
#define SMALL_WRITE   256
#define LARGEST_WRITE 1792  /* TTY_BUFFER_PAGE; such a buffer holds two writes */
#define READS_MAX     32768 /* more than a terminal holds; an outside process may keep writing */
#define WRITE_TRIES   10000
#define WRITE_STEP_US 100

/* ---- reading and writing a terminal without processing ---- */

static bool is_readable(int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};

	return poll(&p, 1, 0) > 0 && p.revents & POLLIN;
}

/* Appends the result of each read to `list`. In canonical mode that is a line, and "" is an end of file. */
static void drain(int fd, json_t *list)
{
	char data[BUFFER];
	ssize_t n;

	for (int i = 0; i < READS_MAX && is_readable(fd) && (n = read(fd, data, sizeof(data))) >= 0; i++) {
		json_array_append_new(list, saved_state_encode_bytes(data, (size_t)n));
		if (!n && isatty(fd) != 1)
			break; /* the terminal has been hung up */
	}
}

/*
 * An emptied terminal keeps its last buffer, which reduces its capacity. Small writes replace it by a small
 * one.
 */
static void release_last_buffer(int master, int slave)
{
	char filler[SMALL_WRITE];

	memset(filler, ' ', sizeof(filler));
	for (int sent = 0; sent <= 2 * LARGEST_WRITE; sent += SMALL_WRITE)
		if (write(master, filler, sizeof(filler)) < 0)
			break;
	drain(slave, nullptr);
}

/*
 * Returns {"lines", "rest", "output"}: complete lines, further input, and the data that the master would
 * read.
 */
static json_t *take(int master, int slave)
{
	json_t *lines = json_array(), *rest = json_array(), *output = json_array();
	int packets = 0, off = 0;
	struct termios mode, raw;

	is_readable(slave); /* completes the processing of recent input, with its echo */
	if (tcgetattr(slave, &mode) == 0) {
		raw = mode;
		/* Unprocessed input is echoed when the program gets it. */
		raw.c_lflag &= ~(tcflag_t)(ECHO | ECHONL);
		raw.c_cc[VMIN] = 1;
		raw.c_cc[VTIME] = 0;
		if (mode.c_lflag & ICANON && tcsetattr(slave, TCSANOW, &raw) == 0)
			drain(slave, lines);
		raw.c_lflag &= ~(tcflag_t)ICANON;
		tcsetattr(slave, TCSANOW, &raw);
		drain(slave, rest);
		if (json_array_size(lines) + json_array_size(rest) > 1)
			release_last_buffer(master, slave);
		tcsetattr(slave, TCSANOW, &mode);
	}
	if (ioctl(master, TIOCGPKT, &packets) == 0 && packets)
		ioctl(master, TIOCPKT, &off);
	drain(master, output);
	if (packets)
		ioctl(master, TIOCPKT, &packets);
	return json_pack("{so so so}", "lines", lines, "rest", rest, "output", output);
}

struct typing {
	int master, slave;
	struct termios mode; /* the program's */
	size_t room;	     /* in the line discipline */
};

/* TIOCSTI is synchronous, so the mode can be changed back at once. It drops what exceeds the buffer. */
static int type_byte(const struct typing *t, unsigned char byte)
{
	return ioctl(t->slave, TIOCSTI, &byte) < 0 ? -errno : 0;
}

static int type_text(const struct typing *t, const unsigned char *text, size_t len, bool line)
{
	bool newline = line && len && text[len - 1] == '\n';
	int err = 0;

	for (size_t i = 0; !err && i < len - newline; i++)
		err = (t->mode.c_lflag & ICANON ? type_byte(t, QUOTE) : 0) ?: type_byte(t, text[i]);
	return err || !line ? err : type_byte(t, newline ? '\n' : END_OF_INPUT);
}

/*
 * The capacity of a terminal depends on the sizes of the writes, and everything must fit again. The kernel
 * allocates buffers until it has passed a limit, so small ones come first and the largest possible one last.
 */
static int write_compactly(int fd, const unsigned char *data, size_t len)
{
	for (int tries = 0; len && tries < WRITE_TRIES;) {
		size_t part = len > 2 * LARGEST_WRITE ? SMALL_WRITE
			      : len > LARGEST_WRITE   ? LARGEST_WRITE
						      : len;
		ssize_t n = write(fd, data, part);

		if (n < 0 && errno != EAGAIN)
			return -errno;
		if (n > 0) {
			data += n;
			len -= (size_t)n;
		} else {
			tries++;
			usleep(WRITE_STEP_US); /* the line discipline takes its share asynchronously */
		}
	}
	return len ? -ENOSPC : 0;
}

static int write_items(int fd, json_t *list)
{
	_free_ unsigned char *all = nullptr;
	size_t total = 0, size = 0;
	int flags = fcntl(fd, F_GETFL), err;

	for (size_t i = 0, len; i < json_array_size(list); i++) {
		_free_ unsigned char *text = saved_state_decode_bytes(json_array_get(list, i), &len);

		if (!text)
			return -EPROTO;
		all = grow(all, &size, total, len + 1);
		memcpy(all + total, text, len);
		total += len;
	}
	fcntl(fd, F_SETFL, flags | O_NONBLOCK);
	err = write_compactly(fd, all, total);
	fcntl(fd, F_SETFL, flags);
	return err;
}

/* Types the items that fit into the line discipline, and removes them from `list`. */
static int type_items(struct typing *t, json_t *list, bool lines)
{
	int err = 0;

	for (size_t len; !err && json_array_size(list); json_array_remove(list, 0)) {
		_free_ unsigned char *text = saved_state_decode_bytes(json_array_get(list, 0), &len);
		size_t needs = len + (lines && (!len || (text && text[len - 1] != '\n')));

		if (!text || needs > t->room)
			break;
		t->room -= needs;
		err = type_text(t, text, len, lines);
	}
	return err;
}

/*
 * Input beyond the line discipline had not been processed yet, so it goes to the master in the program's
 * mode.
 */
static int put_input(struct typing *t, json_t *data)
{
	json_t *left = json_copy(json_object_get(data, "lines"));
	int err = type_items(t, left, true);
	bool full = json_array_size(left);

	json_array_extend(left, json_object_get(data, "rest"));
	if (!err && !full)
		err = type_items(t, left, false);
	tcsetattr(t->slave, TCSANOW, &t->mode);
	err = err ?: write_items(t->master, left);
	json_decref(left);
	return err;
}

static int put(int master, int slave, json_t *data)
{
	struct typing t = {.master = master, .slave = slave, .room = BUFFER - 1};
	struct termios plain;
	int err;

	if (tcgetattr(slave, &t.mode) < 0)
		return -errno;
	plain = t.mode;
	plain.c_iflag = plain.c_oflag = 0;
	plain.c_lflag = (t.mode.c_lflag & (ICANON | EXTPROC)) | IEXTEN;
	memset(plain.c_cc, _POSIX_VDISABLE, sizeof(plain.c_cc));
	plain.c_cc[VEOF] = END_OF_INPUT;
	plain.c_cc[VLNEXT] = QUOTE;
	tcsetattr(slave, TCSANOW, &plain);
	tcflow(slave, TCOON);
	err = write_items(slave, json_object_get(data, "output"));
	return put_input(&t, data) ?: err;
}

static int open_slave(int master)
{
	return ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
}

static bool is_empty(json_t *data)
{
	return !json_array_size(json_object_get(data, "lines")) &&
	       !json_array_size(json_object_get(data, "rest")) &&
	       !json_array_size(json_object_get(data, "output"));
}

/* Replaces the contents of the terminal that `data` names. */
static int refill(json_t *data)
{
	const struct ckpt_process_fd f = {.pid = nested_pid_outer((pid_t)field_int(data, "pid")),
					  .fd = (int)field_int(data, "fd")};
	_close_ int master = fds_dup_from_process(&f), slave = master < 0 ? -1 : open_slave(master);

	if (slave < 0)
		return master < 0 ? master : -errno;
	json_decref(take(master, slave));
	return put(master, slave, data);
}

/* ---- the application's terminals ---- */

static struct {
	struct end {
		pid_t pid;
		int fd;
		int flags;
		unsigned int number;
		bool master;
	} *list;
	size_t n, size;
} ends;
static json_t *taken; /* array of the results of take() that are not empty */

static void note_end(void *arg, const struct ckpt_process_fd *f)
{
	struct end e = {f->pid, f->fd, 0, minor(f->st.st_rdev), f->st.st_rdev == PTMX};
	_close_ int fd = -1;

	if (!S_ISCHR(f->st.st_mode) || (!e.master && major(f->st.st_rdev) != SLAVE_MAJOR))
		return;
	fd = fds_dup_from_process(f);
	if (fd < 0 || (e.master && ioctl(fd, TIOCGPTN, &e.number) < 0))
		return;
	e.flags = fcntl(fd, F_GETFL);
	ends.list = grow(ends.list, &ends.size, ends.n * sizeof(e), sizeof(e));
	ends.list[ends.n++] = e;
}

/* Sorts the ends of each terminal together, masters first. */
static int by_terminal(const void *a, const void *b)
{
	const struct end *x = a, *y = b;

	return x->number != y->number ? (x->number > y->number) - (x->number < y->number)
				      : y->master - x->master;
}

void pty_unread_data_record_fd_if_pty(const struct ckpt_process_fd *f)
{
	note_end(nullptr, f);
}

/* Closing a slave that nobody else has opened yet would hang up the master, so that case is left alone. */
static void take_terminal(const struct end *e, bool slave_open)
{
	_close_ int master = fds_dup_from_process(&(struct ckpt_process_fd){.pid = e->pid, .fd = e->fd});
	_close_ int slave = master >= 0 && (slave_open || is_readable(master)) ? open_slave(master) : -1;
	json_t *data = slave < 0 ? nullptr : take(master, slave);

	if (!is_empty(data)) {
		json_object_update_new(data,
				       json_pack("{si si}", "pid", nested_pid_inner(e->pid), "fd", e->fd));
		json_array_append(taken, data);
		put(master, slave,
		    data); /* pty_unread_data_add_to_saved_state() repeats this and reports errors */
	}
	json_decref(data);
}

void pty_unread_data_read_from_terminals(const pid_t *pids)
{
	if (!ends.n)
		return;
	ends.n = 0;
	fds_for_each(pids, note_end, nullptr);
	qsort(ends.list, ends.n, sizeof(*ends.list), by_terminal);
	taken = json_array();
	for (size_t first = 0, last; first < ends.n; first = last + 1) {
		for (last = first;
		     last + 1 < ends.n && ends.list[last + 1].number == ends.list[first].number;)
			last++;
		if (ends.list[first].master)
			take_terminal(&ends.list[first], !ends.list[last].master);
	}
}

int pty_unread_data_add_to_saved_state(json_t *saved)
{
	int err;

	if (json_array_size(taken))
		json_object_set(saved, "terminals", taken);
	err = pty_unread_data_restore(saved);
	for (size_t i = 0; i < ends.n; i++) {
		_close_ int fd = fds_dup_from_process(
			&(struct ckpt_process_fd){.pid = ends.list[i].pid, .fd = ends.list[i].fd});

		if (fd >= 0)
			fcntl(fd, F_SETFL, ends.list[i].flags);
		if (fd >= 0 && ends.list[i].flags & O_ASYNC)
			fasync_enable_with_fd_number(fd, ends.list[i].fd);
	}
	return err;
}

void pty_unread_data_patch_images(int dir, json_t *saved)
{
	if (json_object_get(saved, "terminals"))
		unlinkat(dir, "tty-data.img", 0);
}

int pty_unread_data_restore(json_t *saved)
{
	json_t *all = json_object_get(saved, "terminals");
	int err = 0;

	for (size_t i = 0; !err && i < json_array_size(all); i++)
		err = refill(json_array_get(all, i));
	return err;
}
