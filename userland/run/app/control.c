// SPDX-License-Identifier: GPL-2.0
/*
 * The supervisor's socket and its connections. A lock file reserves the application's name on this node,
 * so the socket of a killed supervisor is replaced but that of a running one never is.
 */
#include "userland/run/app/control.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/run.h"

#define HELLO_MS   5000
#define MAX_CONNS  8
#define LOCK_TRIES 50 /* 100 ms each; the previous supervisor may be about to exit */

struct conn {
	unsigned int serial; /* 0: unused slot */
	struct jsonline line;
	struct watch w;
};

static const struct supervisor_handlers *handlers;
static struct conn conns[MAX_CONNS];
static unsigned int last_serial;
static struct watch listener = {.fd = -1};
static int lock_fd = -1;

/* ---- Connections ---- */

static void conn_close(struct conn *c)
{
	unsigned int serial = c->serial;

	loop_unwatch(&c->w);
	jsonline_close(&c->line);
	c->serial = 0;
	handlers->closed(serial);
}

bool supervisor_has_client(void)
{
	for (int i = 0; i < MAX_CONNS; i++)
		if (conns[i].serial)
			return true;
	return false;
}

void supervisor_hold_requests(bool on)
{
	listener.events = on ? 0 : POLLIN;
	for (int i = 0; i < MAX_CONNS; i++)
		conns[i].w.events = listener.events;
}

static void conn_send(struct conn *c, json_t *obj)
{
	int err = jsonline_send(&c->line, obj, nullptr, 0);

	if (err == -EMSGSIZE) {
		json_auto_t *error = error_new(KIND_FAILED, "request less data", "the reply is too long");

		json_object_set(error, "id", json_object_get(obj, "id"));
		err = jsonline_send(&c->line, error, nullptr, 0);
	}
	if (err < 0)
		conn_close(c);
}

static struct conn *conn_find(unsigned int serial)
{
	for (int i = 0; i < MAX_CONNS; i++)
		if (serial && conns[i].serial == serial)
			return &conns[i];
	return nullptr;
}

void supervisor_event(json_t *event)
{
	json_t *line = json_pack("{so}", "event", event);

	for (int i = 0; i < MAX_CONNS; i++)
		if (conns[i].serial)
			conn_send(&conns[i], line);
	json_decref(line);
}

void supervisor_ok(struct supervisor_request rq, json_t *fields)
{
	struct conn *c = conn_find(rq.conn);
	json_t *line;

	if (!fields)
		fields = json_object();
	json_object_set_new(fields, "state", json_string(run_state_name(run.state)));
	json_object_set_new(fields, "data_node", json_string(run.opts.data_node));
	json_object_set(fields, DEFAULT_HOSTNAME, json_object_get(run.opts.settings, DEFAULT_HOSTNAME));
	line = json_pack("{sI so}", "id", rq.id, "ok", fields);
	if (rq.conn == SUPERVISOR_SELF)
		handlers->own_reply(line);
	if (c)
		conn_send(c, line);
	json_decref(line);
}

void supervisor_refuse(struct supervisor_request rq, enum error_kind kind, const char *remedy,
		       const char *fmt, ...)
{
	struct conn *c = conn_find(rq.conn);
	char text[4096];
	json_t *line;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	line = error_new(kind, remedy, text);
	json_object_set_new(line, "id", json_integer(rq.id));
	if (rq.conn == SUPERVISOR_SELF)
		handlers->own_reply(line);
	if (c)
		conn_send(c, line);
	json_decref(line);
}

/* ---- Incoming requests ---- */

/* Merges a request that was too long for a line from the file `fd`, and closes the file. */
static void add_rest(json_t *line, int fd)
{
	json_t *rest = json_loadfd(fd, 0, nullptr);

	json_object_update(line, rest);
	json_decref(rest);
	close(fd);
}

static void conn_line(struct conn *c, json_t *line)
{
	struct supervisor_request rq = {c->serial, field_int(line, "id")};
	/* Take an fd only if the request announces one. A queued fd may belong to the next line. */
	int fd = field_true(line, "fd") ? jsonline_take_fd(&c->line) : -1;

	if (fd >= 0 && field_true(line, "rest")) {
		add_rest(line, fd);
		fd = field_true(line, "both") ? jsonline_take_fd(&c->line) : -1;
	}
	handlers->request(rq, line, fd);
}

static void conn_event(struct watch *w, short revents)
{
	struct conn *c = w->arg;
	unsigned int serial = c->serial;
	ssize_t n = jsonline_fill(&c->line);
	json_t *line;
	int r = 0;

	while (n > 0 && c->serial == serial && (r = jsonline_next(&c->line, &line)) > 0) {
		conn_line(c, line);
		json_decref(line);
	}
	if (c->serial == serial && (r < 0 || n == 0 || (n < 0 && n != -EAGAIN)))
		conn_close(c);
}

static void accept_one(struct watch *w, short revents)
{
	int fd = accept4(w->fd, nullptr, nullptr, SOCK_CLOEXEC);
	struct conn *c = nullptr;
	json_t *hello;

	for (int i = 0; i < MAX_CONNS && !c; i++)
		if (!conns[i].serial)
			c = &conns[i];
	if (fd < 0 || !c) {
		if (fd >= 0)
			close(fd);
		return;
	}
	jsonline_init(&c->line, fd);
	c->serial = ++last_serial;
	c->w = (struct watch){.fd = fd, .events = POLLIN, .fn = conn_event, .arg = c};
	loop_watch(&c->w);
	hello = handlers->hello();
	conn_send(c, hello);
	json_decref(hello);
}

/* ---- Listening socket ---- */

/* A holder removes the file before it releases the lock, so a lock on a removed file reserves nothing. */
static int try_lock(const char *path)
{
	for (;;) {
		_close_ int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
		struct stat st;

		if (fd < 0)
			return -errno;
		if (flock(fd, LOCK_EX | LOCK_NB) < 0)
			return -EADDRINUSE;
		if (fstat(fd, &st) < 0 || st.st_nlink)
			return take_fd(fd);
	}
}

/* Returns the locked file, which lists the data directories of this supervisor only, or -errno. */
static int lock_name(int tries)
{
	char path[128];
	int fd, err;

	mkdir(SUPERVISOR_LOCKS, 0700);
	snprintf(path, sizeof(path), SUPERVISOR_LOCKS "/%s", run.opts.name);
	while ((fd = try_lock(path)) == -EADDRINUSE && tries-- > 0)
		usleep(100000);
	err = fd < 0 ? 0 : data_dirs_note(fd, run.opts.data);
	if (err) {
		unlink(path);
		close(fd);
	}
	return err ?: fd;
}

static void release_name(void)
{
	char path[128];

	snprintf(path, sizeof(path), SUPERVISOR_LOCKS "/%s", run.opts.name);
	if (lock_fd >= 0) {
		unlink(path);
		close(lock_fd);
	}
	lock_fd = -1;
}

static void socket_path(char *path, size_t size, const char *prefix)
{
	snprintf(path, size, SUPERVISOR_DIR "/%s%s", prefix, run.opts.name);
}

/*
 * Binds and listens under a temporary name, so that the socket accepts connections as soon as it is
 * visible.
 */
static int open_socket(void)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	char path[sizeof(sa.sun_path)];
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), err;

	if (fd < 0)
		return -errno;
	socket_path(sa.sun_path, sizeof(sa.sun_path), ".");
	socket_path(path, sizeof(path), "");
	unlink(sa.sun_path);
	if (bind(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 && chmod(sa.sun_path, 0600) == 0 &&
	    listen(fd, MAX_CONNS) == 0 && rename(sa.sun_path, path) == 0)
		return fd;
	err = -errno;
	unlink(sa.sun_path);
	close(fd);
	return err;
}

bool supervisor_meets_shadow(bool discards)
{
	json_auto_t *request = REQUEST(discard), *line = nullptr;
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_cleanup_(jsonline_close) struct jsonline to;
	json_t *hello;

	socket_path(sa.sun_path, sizeof(sa.sun_path), "");
	jsonline_init(&to, socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
	if (connect(to.fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 ||
	    poll(&(struct pollfd){to.fd, POLLIN}, 1, HELLO_MS) <= 0 || jsonline_recv(&to, &line) <= 0)
		return false;
	hello = json_object_get(line, "hello");
	if (!field_equals(hello, "state", "waiting") ||
	    !field_true(json_object_get(hello, "shadow"), "keeps"))
		return false;
	if (discards && jsonline_send(&to, request, nullptr, 0) == 0)
		poll(&(struct pollfd){to.fd, POLLRDHUP}, 1, HELLO_MS);
	return true;
}

/* netd discards a shadow as soon as its application has ended. A start that is bound to fail leaves the shadow alone. */
static int lock_after_shadow(void)
{
	const bool is_shadow = supervisor_meets_shadow(false);
	const int fd = lock_name(is_shadow ? LOCK_TRIES : 1);

	return is_shadow && fd == -EADDRINUSE ? -EEXIST : fd;
}

int supervisor_listen(const struct supervisor_handlers *h)
{
	int fd;

	handlers = h;
	mkdir(RUN_DIR, 0755);
	mkdir(SUPERVISOR_DIR, 0700);
	lock_fd = lock_name(run.opts.supervisor || run.opts.remote ? LOCK_TRIES : 0);
	if (lock_fd == -EADDRINUSE)
		lock_fd = lock_after_shadow();
	if (lock_fd == -EEXIST) {
		log_err("%s: an application with this name is already running on another node; choose "
			"another name with --name",
			run.opts.name);
		return lock_fd;
	}
	if (lock_fd == -EADDRINUSE) {
		log_err("%s: an application with this name already has a supervisor on this node; choose "
			"another name with --name",
			run.opts.name);
		return lock_fd;
	}
	fd = lock_fd < 0 ? lock_fd : open_socket();
	if (fd < 0) {
		log_err("cannot listen in " SUPERVISOR_DIR ": %s; check its permissions and free space",
			strerror(-fd));
		release_name();
		return fd;
	}
	listener = (struct watch){.fd = fd, .events = POLLIN, .fn = accept_one};
	loop_watch(&listener);
	return 0;
}

void supervisor_note_data(char *const *dirs)
{
	data_dirs_note(lock_fd, dirs);
}

void supervisor_close(void)
{
	char path[128];

	for (int i = 0; i < MAX_CONNS; i++)
		if (conns[i].serial)
			conn_close(&conns[i]);
	if (listener.fd < 0)
		return;
	socket_path(path, sizeof(path), "");
	unlink(path);
	loop_unwatch(&listener);
	close(listener.fd);
	listener.fd = -1;
	release_name();
}
