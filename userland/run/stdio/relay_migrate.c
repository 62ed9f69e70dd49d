// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates in-flight stdio data from the application's pipes and the relay's buffers. The source node
 * writes it next to the images, and the target node reads it back.
 */
#include "userland/run/stdio/relay_int.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/system/history.h"

void relay_leave(void)
{
	for (int i = 0; i < 3; i++) {
		relay_watch_close(&io.app[i]);
		if (io.opath[i] >= 0)
			close(io.opath[i]);
		io.opath[i] = -1;
		if (i > 0)
			io.chans[i].eof = false;
	}
}

/* Copies the contents of a pipe without consuming them, because the migration may be aborted. */
static ssize_t peek_pipe(int i, char **out, int *size)
{
	_close_ int from = -1;
	_close_ int r = -1;
	_close_ int w = -1;
	ssize_t n, got = 0;
	int p[2];

	from = open(fd_path(io.opath[i]).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (from < 0 || pipe2(p, O_NONBLOCK | O_CLOEXEC) < 0)
		return -errno;
	r = p[0];
	w = p[1];
	*size = fcntl(from, F_GETPIPE_SZ);
	if (*size > 0)
		fcntl(w, F_SETPIPE_SZ, *size);
	n = tee(from, w, INT_MAX, SPLICE_F_NONBLOCK);
	if (n <= 0)
		return n == 0 || errno == EAGAIN ? 0 : -errno;
	*out = must(malloc((size_t)n));
	while (got < n) {
		ssize_t part = read(r, *out + got, (size_t)(n - got));

		if (part <= 0)
			return -EIO;
		got += part;
	}
	return got;
}

static int write_file(const char *dir, const char *name, const char *a, size_t a_len, const char *b,
		      size_t b_len)
{
	char path[PATH_MAX];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || (a_len && write(fd, a, a_len) != (ssize_t)a_len) ||
	    (b_len && write(fd, b, b_len) != (ssize_t)b_len))
		return -EIO;
	return 0;
}

static const char *const names[] = {"stdin", "stdout", "stderr"};

/*
 * Writes a channel's data in stream order: for stdin, the pipe contents and then our buffer; for stdout and
 * stderr, the reverse. Our buffer is not exported if the user is on this node. "at" is the stream offset of
 * the file's end for stdin, and of its start otherwise.
 */
static json_t *export_chan(const char *dir, int i)
{
	struct chan *c = &io.chans[i];
	bool take = io.user != RELAY_REAL;
	size_t own = take ? c->len : 0;
	uint64_t at = c->base + (take == (i == 0) ? c->len : 0);
	_free_ char *unread = nullptr;
	int size = 0;
	ssize_t n = peek_pipe(i, &unread, &size);
	bool end = i == 0 && (io.app[0].fd < 0 || (take && c->eof));
	int err;

	if (n < 0)
		return nullptr;
	err = i == 0 ? write_file(dir, names[i], unread, (size_t)n, c->buf, own)
		     : write_file(dir, names[i], c->buf, own, unread, (size_t)n);
	return err < 0 ? nullptr
		       : json_pack("{s:I s:b s:b s:i}", "at", (json_int_t)at, "closed", c->closed, "end", end,
				   "pipe", size);
}

json_t *relay_export(const char *dir)
{
	json_t *state = json_object();

	relay_prepare_user(); /* flush buffered output to the log first */
	for (int i = 0; i < 3; i++) {
		json_t *chan = export_chan(dir, i);

		if (!chan) {
			json_decref(state);
			return nullptr;
		}
		json_object_set_new(state, names[i], chan);
	}
	json_object_set_new(state, "logged", json_boolean(io.logged));
	json_object_set_new(state, "rewound", json_boolean(io.rewound));
	json_object_set_new(state, "gap", json_boolean(io.gap));
	json_object_set_new(state, "signals", json_integer((json_int_t)io.signals.arrived));
	json_object_set_new(state, "notes", relay_notes_export());
	json_object_set_new(state, "history", history_export());
	return state;
}

static int read_file(const char *dir, const char *name, char **out, size_t *len)
{
	char path[PATH_MAX];
	_close_ int fd = -1;
	struct stat st;
	ssize_t n = 1;

	*len = 0;
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	*out = malloc((size_t)st.st_size + 1);
	if (!*out)
		return -ENOMEM;
	while (n > 0 && *len < (size_t)st.st_size)
		if ((n = read(fd, *out + *len, (size_t)st.st_size - *len)) > 0)
			*len += (size_t)n;
	return *len == (size_t)st.st_size ? 0 : -EIO;
}

static struct {
	char *data;
	size_t len;
} loaded[3];

void relay_unload(void)
{
	for (int i = 0; i < 3; i++)
		free(take_ptr(loaded[i].data));
}

int relay_load(const char *dir, json_t *state)
{
	int err = 0;

	relay_unload();
	for (int i = 0; !err && i < 3; i++)
		if (i == 0 || !field_true(json_object_get(state, names[i]), "closed"))
			err = read_file(dir, names[i], &loaded[i].data, &loaded[i].len);
	return err;
}

/*
 * Writes data back into the pipe of channel `i` and returns the number of bytes written. `size` is the
 * pipe's previous capacity, increased only for data that fits nowhere else. Otherwise a slow reader's pipe
 * would grow with every migration.
 */
static size_t fill_pipe(int i, const char *data, size_t len, size_t size)
{
	_close_ int fd = -1;
	size_t done = 0;

	fd = open(fd_path(io.opath[i]).text, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return 0;
	if (size > CHAN_SIZE)
		fcntl(fd, F_SETPIPE_SZ, (int)size);
	while (done < len) {
		ssize_t n = write(fd, data + done, len - done);

		if (n <= 0)
			break;
		done += (size_t)n;
	}
	return done;
}

static int import_stdin(const char *data, size_t len, uint64_t at, size_t pipe, bool home)
{
	struct chan *c = &io.chans[0];
	_free_ char *kept = nullptr; /* current buffer contents, which follow the imported data */
	size_t done, left, room, keeps;

	if (home && io.rewound)
		relay_rewind_input(at);
	if (home && relay_ack_offset(c, at) < 0)
		return -EPROTO;
	keeps = home ? c->len : 0;
	kept = keeps ? must(malloc(keeps)) : nullptr;
	if (keeps)
		memcpy(kept, c->buf, keeps);
	room = sizeof(c->buf) - keeps;
	done = fill_pipe(0, data, len, len > room && len - room > pipe ? len - room : pipe);
	left = len - done;
	c->base = at - left;
	c->len = 0;
	chan_add(c, data + done, left < room ? left : room);
	if (left > room)
		return -ENOBUFS;
	if (keeps)
		chan_add(c, kept, keeps);
	return 0;
}

static int import_output(int i, const char *data, size_t len, uint64_t at, size_t pipe, bool home)
{
	struct chan *c = &io.chans[i];
	uint64_t have = c->base + c->len;
	size_t part;

	if (home && io.rewound && have > at + len)
		return 0;
	if (home && (at > have || have - at > len))
		return -EPROTO;
	if (home) {
		data += have - at;
		len -= (size_t)(have - at);
	} else {
		c->base = at;
		c->len = 0;
	}
	part = len < chan_room(c) ? len : chan_room(c);
	chan_add(c, data, part);
	len -= part;
	return fill_pipe(i, data + part, len, len > pipe ? len : pipe) == len ? 0 : -ENOBUFS;
}

static int import_chan(int i, json_t *state, bool home)
{
	uint64_t at = (uint64_t)field_int(state, "at");
	size_t pipe = (size_t)field_int(state, "pipe");
	bool closed = field_true(state, "closed");
	struct chan *c = &io.chans[i];
	int err;

	c->sent = 0;
	if (i > 0 && (closed || c->closed)) { /* the channel has no reader */
		c->closed = true;
		return 0;
	}
	err = i == 0 ? import_stdin(loaded[i].data, loaded[i].len, at, pipe, home)
		     : import_output(i, loaded[i].data, loaded[i].len, at, pipe, home);
	if (i == 0) { /* even if stdin is closed, the data already received stays readable */
		c->closed |= closed;
		c->eof |= (!home || closed) && field_true(state, "end");
	}
	return err;
}

/* After a migration back to the user's node, delivers the signals that did not reach the previous node. */
static void deliver_pending_signals(json_t *arrived)
{
	struct signals left;

	if (arrived)
		relay_signals_arrived((uint64_t)json_integer_value(arrived));
	left = io.signals;
	relay_signals_arrived(left.arrived + (uint64_t)left.n);
	for (int i = 0; i < left.n; i++)
		io.events->signalled(left.sig[i]);
}

int relay_import(json_t *state, bool from_shadow)
{
	bool home = io.user == RELAY_REAL; /* migrating back to the user's node */
	int err = 0;

	io.rewound = from_shadow || field_true(state, "rewound");
	for (int i = 0; i < 3; i++) {
		int r = import_chan(i, json_object_get(state, names[i]), home);

		if (r < 0)
			err = r;
		io.gap |= r < 0 && i > 0;
	}
	relay_unload();
	io.gap |= field_true(state, "gap");
	io.logged = !home && field_true(state, "logged");
	history_import(json_object_get(state, "history"));
	relay_notes_import(json_object_get(state, "notes"));
	if (!home) {
		io.signals.arrived = (uint64_t)field_int(state, "signals");
		return err;
	}
	relay_stream_close(false);
	io.app_away = io.rewound = false;
	deliver_pending_signals(json_object_get(state, "signals"));
	return err;
}
