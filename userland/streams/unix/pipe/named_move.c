// SPDX-License-Identifier: GPL-2.0
/*
 * A reader takes the unread data and the far endpoints of all sessions along, and a writer takes one session. The saved state is:
 *   MAGIC | the saved endpoints | the unread data | a JSON object | the be32 length of that object
 *
 * The object has the description of named_pipe.h, with "path", "home", "reads", "hangup", "size" and "ends", the offsets at which
 * the endpoints end. "size" is missing if the reader does not have the pipe open.
 */
#include "userland/streams/unix/pipe/named_move.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/write_all.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/arrival.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/handover.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/session.h"

#define MAGIC "SSIFIFO1"
constexpr size_t MAGIC_SIZE = sizeof(MAGIC) - 1;
constexpr int64_t RESUME_MS = 300; /* until then, a reader may not have repeated its open() */
constexpr size_t FILE_MAX = 16 * SAVED_STATE_PART_MAX;

/* ---- the source ---- */

struct saving {
	struct named_pipe *pipe;
	const char *app;
	int end; /* -1 if the application does not have the pipe open */
	int file;
	json_t *ends;
};

static int note_end(const struct saving *s, int err)
{
	json_array_append_new(s->ends, json_integer(lseek(s->file, 0, SEEK_CUR)));
	return err;
}

/* Create a session between the frozen application and `own`, the end that replaces the application's. */
static int split(const struct saving *s, enum pipe_way way, int own)
{
	const bool reads = way == PIPE_READ;
	struct saved_state saved = {.id = endpoint_new_id(),
				    .epoch = 1,
				    .side = reads,
				    .pipe = way,
				    .in = {.closed = !reads, .messages = true},
				    .out = {.closed = reads, .messages = true}};
	_cleanup_(bytes_free) struct bytes text = {};
	struct endpoint *h;

	if (own < 0)
		return -EBUSY;
	h = endpoint_new(ENDPOINT_TAKEN, own, saved.id, !reads);
	h->pipe = reads ? PIPE_WRITTEN : PIPE_READ;
	h->peer_epoch = saved.epoch;
	endpoint_set_peer(h, s->app);
	session_attach(s->pipe, h);
	if (reads) {
		s->pipe->session = h;
	} else {
		endpoint_set_app(h, s->pipe->reader);
		memcpy(saved.peer, s->pipe->reader, sizeof(saved.peer));
	}
	memcpy(saved.node, requests_node, sizeof(saved.node));
	memcpy(saved.address, s->pipe->path, sizeof(saved.address));
	pipe_describe(s->end, &saved);
	return note_end(s, saved_state_write(&text, &saved) ?: write_all(s->file, text.data, text.len));
}

/* The endpoint of a frozen writer remains only if that writer leaves and the reader stays. */
static int save_far_end(const struct saving *s, struct endpoint *h)
{
	const bool is_undecided = h->state == ENDPOINT_TAKEN;
	const int err = note_end(s, handover_save(h, s->app, -1, s->file));

	if (is_undecided)
		endpoint_become(h, ENDPOINT_TAKEN);
	h->is_saved = is_undecided;
	return err;
}

/* The pipe becomes an inlet. Its unread data stays in it until the outcome is known. */
static int take_reader(const struct saving *s)
{
	struct named_pipe *p = s->pipe;
	int err = 0;

	if (p->move != NAMED_SETTLED || (p->is_inlet && p->is_read && strcmp(p->reader, s->app)))
		return -EBUSY; /* it has another reader */
	named_pipe_each_endpoint(h, p) if (h->state == ENDPOINT_MADE ||
					   h->state == ENDPOINT_LENT) return -EINPROGRESS;
	if (!retained_settle(p) || (p->retained.is_write_end && !retained_begin(p, 0)))
		return -EBUSY;
	inlet_close(p);
	p->is_inlet = false;
	p->is_read |= s->end >= 0 || p->retained.fd >= 0 || named_pipe_next(p, nullptr);
	p->move = NAMED_LEAVES;
	snprintf(p->reader, sizeof(p->reader), "%s", s->app);
	named_pipe_each_endpoint(h, p) if (h->pipe == PIPE_READ) err = err ?: save_far_end(s, h);
	if (s->end < 0) /* the writers wait in open() until the outcome is known */
		return err ?: p->retained.fd < 0 ? 0 : pipe_unread(p->retained.fd, &p->unread);
	p->has_hangup = pipe_events(s->end) & POLLHUP;
	p->fd = pipe_reopen(s->end, PIPE_READ, false);
	err = err ?: p->fd < 0 ? -EBUSY : pipe_unread(s->end, &p->unread);
	if (err || p->has_hangup || !pipe_has_writer(p->fd))
		return err;
	return split(s, PIPE_READ, fcntl(p->fd, F_DUPFD_CLOEXEC, 0));
}

/* The writer takes the session along, with all that the inlet holds. A new session serves the writers that stay. */
static int take_session(const struct saving *s)
{
	struct endpoint *h = s->pipe->session ?: session_begin(s->pipe);
	int err;

	if (!h || !endpoint_pipe_read_last(h))
		return -EBUSY;
	err = note_end(s, handover_save(h, s->app, s->end, s->file));
	h->out.end = true;
	session_begin(s->pipe);
	return err;
}

static int take_writer(const struct saving *s)
{
	struct named_pipe *p = s->pipe;
	int own;

	if (p->is_inlet) {
		p->is_read = p->fd >= 0;
		return p->is_read ? take_session(s) : 0;
	}
	own = pipe_reopen(s->end, PIPE_WRITTEN, false);
	p->is_read = own != -ENXIO;
	return p->is_read ? split(s, PIPE_WRITTEN, own) : 0;
}

static int save(struct saving *s, bool reads)
{
	struct named_pipe *p = s->pipe;
	json_auto_t *ends = s->ends = json_array(), *all = nullptr;
	_free_ char *text = nullptr;
	int err = lseek(s->file, 0, SEEK_SET) < 0 ? -errno : write_all(s->file, MAGIC, MAGIC_SIZE);

	err = err ?: reads ? take_reader(s) : take_writer(s);
	if (err)
		return err;
	all = named_pipe_describe(p);
	json_object_update_new(all,
			       json_pack("{ss ss sb sb sO}", "path", p->is_gone ? "" : p->path, "home",
					 p->home, "reads", reads, "hangup", p->has_hangup, "ends", ends));
	if (reads && s->end >= 0)
		json_object_set_new(all, "size", json_integer((json_int_t)pipe_size(s->end)));
	text = must(json_dumps(all, JSON_COMPACT));
	return write_all(s->file, p->unread.data, p->unread.len)
		       ?: write_all(s->file, text, strlen(text))
		       ?: write_all(s->file, &(uint32_t){htobe32((uint32_t)strlen(text))}, sizeof(uint32_t));
}

/* Return NULL for an anonymous pipe, and for the writer of one whose reader cannot follow it, such as a per-node service. */
static struct named_pipe *discover(const char *app, int end, bool reads)
{
	_free_ char *path = pipe_name(end);
	json_auto_t *utf8 = path && strlen(path) <= STREAMS_NAME_MAX ? json_string(path) : nullptr;
	struct named_pipe *p;
	struct stat st;

	if (!path || fstat(end, &st) < 0)
		return nullptr;
	p = named_pipe_new(end, utf8 && st.st_nlink ? path : "", away_app_home_of(app), app,
			   call_process(app));
	if (!reads && st.st_nlink && !p->is_offered && !path_is_remote(path))
		named_pipe_free(take_ptr(p));
	return p;
}

/* An application that has both ends is the reader, unless the pipe has another. */
static bool is_reader(const struct streams_request *rq, const struct named_pipe *p, int end)
{
	const int access = fcntl(end, F_GETFL) & O_ACCMODE;

	if (rq->op != STREAMS_TAKE)
		return rq->op == STREAMS_TAKE_READ;
	return access == O_RDONLY || (access == O_RDWR && !(p && p->is_inlet && p->is_read));
}

int named_move_take(const struct streams_request *rq, int end, int file)
{
	struct named_pipe *p = named_pipe_find(pipe_file_of(end));
	const bool reads = is_reader(rq, p, end);
	const char *home = away_app_home_of(rq->app);

	p = p ?: discover(rq->app, end, reads);
	if (!p || (!reads && (p->move != NAMED_SETTLED || strcmp(p->home, home))))
		return -ENOTSUP;
	snprintf(p->home, sizeof(p->home), "%s", home);
	p->id = p->id ?: named_pipe_new_id(p);
	p->needed_ms = loop_now();
	p->is_taken |= !strcmp(p->reader, rq->app);
	named_pipe_check_path(p);
	return save(&(struct saving){p, rq->app, end, file}, reads);
}

int named_move_claim(const char *app, int file, bool is_creator)
{
	struct named_pipe *p = named_pipe_note_unread(file, app);

	if (!p || !p->id || !p->is_offered || p->is_gone || strcmp(p->home, away_app_home_of(app)))
		return -ENOTSUP;
	if (!is_creator || p->is_inlet || p->move != NAMED_SETTLED ||
	    (strcmp(p->reader, app) && pipe_has_reader(file)))
		return 0;
	p->is_claimed = true;
	snprintf(p->reader, sizeof(p->reader), "%s", app);
	return 0;
}

/* Another program may have become the reader since the last scan. */
static bool is_closed_pipe_of(const struct named_pipe *p, const char *app)
{
	if (!p->id || p->is_inlet || p->is_gone || !p->is_offered || p->is_taken ||
	    p->move != NAMED_SETTLED || strcmp(p->reader, app))
		return false;
	_close_ int file = named_pipe_open(p);

	return file >= 0 && (p->retained.fd >= 0 || !pipe_has_reader(file));
}

int named_move_take_closed(const char *app, int file)
{
	struct named_pipe *p = LIST_FIRST(&named_pipes);

	while (p && !is_closed_pipe_of(p, app))
		p = LIST_NEXT(p, entry);
	if (!p)
		return -ENODATA;
	p->reopens |= p->is_read;
	return save(&(struct saving){p, app, -1, file}, true);
}

/* ---- the target ---- */

struct saved_pipe {
	struct bytes text;
	json_t *all;
	size_t unread_at, unread_end;
};

static void saved_pipe_free(struct saved_pipe *s)
{
	free(s->text.data);
	json_decref(s->all);
}

bool named_move_has_saved(int file)
{
	char magic[MAGIC_SIZE];

	return pread(file, magic, sizeof(magic), 0) == sizeof(magic) && !memcmp(magic, MAGIC, sizeof(magic));
}

static int load(int file, struct saved_pipe *s)
{
	struct stat st;
	uint32_t len;
	json_t *end;
	size_t i;

	if (fstat(file, &st) < 0 || (size_t)st.st_size > FILE_MAX ||
	    (size_t)st.st_size < MAGIC_SIZE + sizeof(len))
		return -EPROTO;
	s->text = (struct bytes){must(malloc((size_t)st.st_size)), (size_t)st.st_size - sizeof(len)};
	if (pread(file, s->text.data, (size_t)st.st_size, 0) != st.st_size)
		return -EIO;
	memcpy(&len, s->text.data + s->text.len, sizeof(len));
	if (be32toh(len) > s->text.len - MAGIC_SIZE)
		return -EPROTO;
	s->unread_end = s->text.len - be32toh(len);
	s->unread_at = MAGIC_SIZE;
	s->all = json_loadb(s->text.data + s->unread_end, be32toh(len), 0, nullptr);
	json_array_foreach(json_object_get(s->all, "ends"), i, end)
	{
		if ((size_t)json_integer_value(end) < s->unread_at ||
		    (size_t)json_integer_value(end) > s->unread_end)
			return -EPROTO;
		s->unread_at = (size_t)json_integer_value(end);
	}
	return field_int(s->all, "id") > 0 ? 0 : -EPROTO;
}

/* Return 0, -ENOENT after the last endpoint, or -EPROTO. Always free `out`. */
static int load_endpoint(const struct saved_pipe *s, size_t i, enum pipe_way way, struct saved_state *out)
{
	json_t *ends = json_object_get(s->all, "ends");
	const size_t from = i ? (size_t)json_integer_value(json_array_get(ends, i - 1)) : MAGIC_SIZE,
		     to = (size_t)json_integer_value(json_array_get(ends, i));

	if (i >= json_array_size(ends))
		return -ENOENT;
	return saved_state_read(s->text.data + from, to - from, out) ?: out->pipe == way ? 0 : -EPROTO;
}

/* The application must get the file from its own mount namespace; otherwise CRIU could not dump it again. */
static int open_for(const struct named_pipe *p, pid_t pid)
{
	_close_ int file = *p->path ? pipe_path_open(pid, p->path) : named_pipe_open(p);

	return pipe_file_equals(pipe_file_of(file), p->file) ? take_fd(file) : -ESTALE;
}

/* Return the file at the path, unless it is in use as another pipe. */
static struct named_pipe *provide(const struct saved_pipe *s, const char *app, pid_t pid)
{
	const char *path = field_text(s->all, "path"), *home = field_text(s->all, "home");
	const bool has_reader = field_true(s->all, "reads") && field_true(s->all, "read");
	struct named_pipe *p = !has_reader && named_pipe_is_nodes_own(pid, path, home)
				       ? nullptr
				       : named_pipe_provide(path, home, s->all, app, pid);

	if (p && p->id != (uint64_t)field_int(s->all, "id") &&
	    ((p->is_read && !p->is_inlet) || named_pipe_next(p, nullptr) ||
	     (!field_true(s->all, "reads") && p->id)))
		return nullptr;
	return p && p->move == NAMED_SETTLED ? p : nullptr;
}

/* An anonymous pipe stands in for one that has lost its path. */
static struct named_pipe *make_nameless(const struct saved_pipe *s)
{
	struct named_pipe *p;
	int ends[2];

	if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) < 0)
		return nullptr;
	close(ends[1]);
	p = named_pipe_new(ends[0], "", field_text(s->all, "home"), "", 0);
	p->fd = ends[0];
	return p;
}

/* Return the number of bytes that the endpoints on the file have buffered. */
static size_t count_buffered(const struct named_pipe *p)
{
	size_t n = 0;

	named_pipe_each_endpoint(h, p) n += h->in.waits.len + h->out.kept.len;
	return n;
}

static bool lacks_data(const struct saved_pipe *s, const struct named_pipe *p)
{
	const size_t n = json_array_size(json_object_get(s->all, "ends"));
	_free_ struct saved_state *ends = must(calloc(n + 1, sizeof(*ends)));
	bool lacks;

	for (size_t i = 0; i < n; i++)
		load_endpoint(s, i, PIPE_READ, &ends[i]);
	lacks = sessions_lack_data(p, ends, n);
	for (size_t i = 0; i < n; i++)
		saved_state_free(&ends[i]);
	return lacks;
}

/*
 * The writers stay relayed, and the reader gets a new file, if one of them keeps the inlet locked, if their older data is still in
 * flight, or if the inlet could not hold all data.
 */
static struct named_pipe *provide_for_reader(const struct saved_pipe *s, const char *app, pid_t pid)
{
	struct named_pipe *p = *field_text(s->all, "path") ? provide(s, app, pid) : make_nameless(s);
	const size_t own = (size_t)field_int(s->all, "size");
	size_t size;

	if (!p || !p->is_inlet || p->fd < 0 || !named_pipe_next(p, nullptr) || path_is_remote(p->path))
		return p;
	if (*p->path && (pipe_is_locked(p->fd) || lacks_data(s, p)))
		return named_pipe_replace(p, s->all, app, pid);
	if (s->unread_end == s->unread_at && !count_buffered(p))
		return p;
	size = pipe_size(p->fd);
	return s->unread_end + count_buffered(p) + 2 * SESSION_WINDOW + MAX(own, size) <= NAMED_PIPE_SIZE_MAX
		       ? p
		       : named_pipe_replace(p, s->all, app, pid);
}

/* The restore would hang on a locked inlet. A message may need a page of twice its size. */
static bool admits_writer(const struct named_pipe *p, int file, const struct saved_state *saved)
{
	if (p->is_inlet)
		return p->fd < 0 || !pipe_is_locked(p->fd);
	return !sessions_lack_data(p, saved, 1) &&
	       (!saved->out.kept.len ||
		pipe_size(file) + 2 * (saved->out.kept.len + count_buffered(p)) <= NAMED_PIPE_SIZE_MAX);
}

static int restore_far_end(const struct saved_pipe *s, size_t i, struct named_pipe *p, const char *app)
{
	_cleanup_(saved_state_free) struct saved_state saved = {};
	int err = load_endpoint(s, i, PIPE_READ, &saved), fd;

	if (err)
		return err;
	fd = flow_in_over(&saved.in) || !json_object_get(s->all, "size") || (p->reopens && saved.in.end)
		     ? pipe_path(p->fd)
		     : pipe_reopen(p->fd, PIPE_WRITTEN, false);
	if (fd < 0)
		return -EBUSY;
	session_attach(p, arrival_restore_endpoint(app, fd, &saved));
	return 0;
}

static int give_reader(const struct saved_pipe *s, const char *app, pid_t pid)
{
	struct named_pipe *p = LIST_FIRST(&named_pipes);
	int err = 0;

	while (p && (p->move != NAMED_ARRIVES || p->id != (uint64_t)field_int(s->all, "id") ||
		     strcmp(p->reader, app)))
		p = LIST_NEXT(p, entry);
	if (p) /* each of the application's files for the pipe causes a request */
		return open_for(p, pid);
	p = provide_for_reader(s, app, pid);
	if (!p || !inlet_open(p) || pipe_is_locked(p->fd))
		return -EBUSY;
	p->is_inlet |= !p->is_read;
	named_pipe_follow(p, s->all);
	snprintf(p->reader, sizeof(p->reader), "%s", app);
	p->move = NAMED_ARRIVES;
	p->has_hangup = field_true(s->all, "hangup");
	bytes_add(&p->unread, s->text.data + s->unread_at, s->unread_end - s->unread_at);
	for (size_t i = 0; !err; i++)
		err = restore_far_end(s, i, p, app);
	return err == -ENOENT ? open_for(p, pid) : err;
}

/* A writer that cannot have the file gets an anonymous pipe, whose endpoint continues the session. */
static int give_anonymous(const char *app, struct saved_state *saved)
{
	int ends[2];

	saved->out.sends_all = true;
	if (saved->id)
		return arrival_make(app, saved);
	if (pipe2(ends, O_CLOEXEC) < 0)
		return -errno;
	close(ends[0]);
	return ends[1];
}

static int give_writer(const struct saved_pipe *s, const char *app, pid_t pid)
{
	_cleanup_(saved_state_free) struct saved_state saved = {};
	const int err = load_endpoint(s, 0, PIPE_WRITTEN, &saved);
	const struct endpoint *made = err ? nullptr : endpoint_find(saved.id, saved.side);
	_close_ int file = -1;
	struct named_pipe *p;
	int own;

	if (err && err != -ENOENT)
		return err;
	if (made && made->state == ENDPOINT_MADE)
		return endpoint_pipe_at(made, pid);
	p = provide(s, app, pid);
	file = p ? open_for(p, pid) : -1;
	if (file < 0 || !admits_writer(p, file, &saved))
		return give_anonymous(app, &saved);
	if (!p->id) {
		named_pipe_follow(p, s->all);
		p->is_inlet = true;
	}
	p->needed_ms = loop_now();
	if (err && p->is_inlet && !p->session) /* the source has found no reader */
		inlet_refuse(p);
	if (err)
		return take_fd(file);
	own = pipe_path(file); /* a read end would hide the absence of the reader */
	if (own >= 0)
		session_attach(p, arrival_restore_endpoint(app, own, &saved));
	return own < 0 ? own : take_fd(file);
}

int named_move_give(const char *app, pid_t pid, int file)
{
	_cleanup_(saved_pipe_free) struct saved_pipe s = {};

	return load(file, &s)
		       ?: field_true(s.all, "reads") ? give_reader(&s, app, pid)
						     : give_writer(&s, app, pid);
}

/* A read end would admit the writers that wait. Nothing is lost if the path is taken. */
static int give_unread(const struct saved_pipe *s, const char *app, pid_t pid)
{
	struct named_pipe *p = provide(s, app, pid);

	if (!p || (p->is_read && !p->is_inlet))
		return 0;
	p->is_inlet = true;
	named_pipe_follow(p, s->all);
	p->move = NAMED_ARRIVES;
	return 0;
}

int named_move_give_closed(const char *app, int from, int file)
{
	_cleanup_(saved_pipe_free) struct saved_pipe s = {};
	struct ucred who = {};
	const int err = load(file, &s);

	getsockopt(from, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)});
	if (err || !field_true(s.all, "read"))
		return err ?: give_unread(&s, app, who.pid);
	_close_ int given = give_reader(&s, app, who.pid);

	return MIN(given, 0);
}

/* ---- the outcome ---- */

static void finish_leaving(struct named_pipe *p, bool has_left, const char *node)
{
	if (has_left && p->unread.len)
		named_pipe_run(p, pipe_discard, (struct pipe_call){.skip = p->unread.len});
	p->is_inlet = has_left;
	p->is_read &= !has_left || *node;
	p->owns_file |= has_left && p->is_claimed && strcmp(p->home, requests_node);
	p->is_claimed = false;
	if (has_left)
		snprintf(p->node, sizeof(p->node), "%s", node);
}

/* The inlet becomes the pipe. Its writers keep running, so the older data is inserted ahead of theirs. */
static void finish_arriving(struct named_pipe *p)
{
	_cleanup_(bytes_free) struct bytes messages = {};

	p->is_inlet = false;
	memcpy(p->node, requests_node, sizeof(p->node));
	sessions_rejoin(p, &messages);
	for (size_t len; (len = messages_first(messages.data, messages.len)); bytes_drop(&messages, len))
		bytes_add(&p->unread, messages.data + MESSAGE_HEAD, len - MESSAGE_HEAD);
	if (p->unread.len || p->has_hangup)
		named_pipe_add_data(p, pipe_prepend, p->unread);
	p->unread = (struct bytes){};
}

static void decide_reader(struct named_pipe *p, enum streams_op op, const char *node)
{
	const bool is_source = op == STREAMS_STAYS || op == STREAMS_WENT;

	if (p->move != (is_source ? NAMED_LEAVES : NAMED_ARRIVES))
		return;
	if (is_source)
		finish_leaving(p, op == STREAMS_WENT, node);
	else if (op == STREAMS_RUNS)
		finish_arriving(p);
	p->move = NAMED_SETTLED;
	p->has_hangup = false;
	p->needed_ms = loop_now();
	p->refuses_ms = 0;
	bytes_free(&p->unread);
	if (!p->is_inlet && p->is_read && p->reopens)
		retained_begin(p, RESUME_MS);
	if (p->is_inlet && p->is_read)
		inlet_open(p);
	else
		inlet_close(p);
	if (p->is_inlet)
		retained_end(p);
}

/* The writer's session takes over the inlet, or ends if the reader runs here or the inlet's session cannot stop. */
static void finish_writer(struct named_pipe *p, struct endpoint *h)
{
	const bool is_locked = p->session && !endpoint_pipe_settle(p->session);
	const int own = p->is_inlet && !is_locked && !h->out.closed && inlet_open(p)
				? fcntl(p->fd, F_DUPFD_CLOEXEC, 0)
				: -1;
	struct bytes messages = {};

	if (own >= 0) {
		p->is_read = true;
		endpoint_replace_socket(h, own);
		h->is_shut = false;
		session_take_over(p, h);
		return;
	}
	if (is_locked)
		session_follow(p, h);
	h->out.end = true;
	if (!p->is_inlet)
		sessions_rejoin(p, &messages);
	if (messages.len)
		named_pipe_add_data(p, pipe_append, messages);
}

static bool is_arriving_session(const struct endpoint *h)
{
	return h->named && h->pipe == PIPE_WRITTEN && h->is_shut && !h->out.end && endpoint_flows(h->state);
}

void named_move_decide(const char *name, enum streams_op op, const char *node)
{
	const struct app *app = op == STREAMS_RUNS ? app_find(name) : nullptr;
	struct named_pipe *p;

	LIST_FOREACH(p, &named_pipes, entry)
		if (!strcmp(p->reader, name))
			decide_reader(p, op, node);
	for (struct endpoint *h = app ? LIST_FIRST(&app->owned) : nullptr; h; h = LIST_NEXT(h, of_app))
		if (is_arriving_session(h))
			finish_writer(h->named, h);
}
