// SPDX-License-Identifier: GPL-2.0
/* Connects relayed clients to local listening sockets and tracks when they are accepted. */
#include "userland/streams/unix/call.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/io/identity.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/requests.h"

#define POLL_MS	  10  /* polling interval; there is no event for accept() */
#define PROCESSES 64  /* maximum processes whose mount namespaces are searched for the socket */
#define LEAVES_MS 200 /* an application that migrates away has no process left here after this time */

/* ---- connecting to the listening socket ---- */

static FILE *processes_of(const char *app)
{
	char procs[PATH_MAX];

	snprintf(procs, sizeof(procs), "%.3000s/ssi.slice/%s/cgroup.procs", cgroup_root() ?: "",
		 app_scope(app).name);
	return fopen(procs, "re");
}

/* Open a process's root directory. Return -ESRCH if the process is exiting. */
static int root_of(int pid)
{
	char dir[64];
	int fd;

	snprintf(dir, sizeof(dir), "/proc/%d/root", pid);
	fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 ? -ESRCH : fd;
}

static bool runs_here(const char *app)
{
	FILE *f = processes_of(app);
	int root = -1, pid;

	while (f && root < 0 && fscanf(f, "%d", &pid) == 1)
		root = root_of(pid);
	if (f)
		fclose(f);
	if (root >= 0)
		close(root);
	return root >= 0;
}

/*
 * Open a path relative to a process's root, and return the fd or -errno. The lookup uses the client's
 * credentials, because the application could have placed a symlink there to a socket that only directory
 * permissions protect.
 */
static int open_seen_by(int pid, const char *path, const struct caller *c)
{
	const struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
	_close_ int root = root_of(pid);
	int fd;

	if (root < 0)
		return root;
	fd = identity_take(c->uid, c->gid, c->groups, c->n_groups);
	if (!fd) {
		fd = (int)syscall(SYS_openat2, root, path, &how, sizeof(how));
		fd = fd < 0 ? -errno : fd;
	}
	identity_restore();
	return fd;
}

int call_process(const char *app)
{
	FILE *f = processes_of(app);
	int pid = 0;

	if (f && fscanf(f, "%d", &pid) != 1)
		pid = 0;
	if (f)
		fclose(f);
	return pid;
}

/* Return -ESRCH if the application does not run on this node. */
static int open_socket_file(const char *app, const char *path, const struct caller *c)
{
	FILE *f = processes_of(app);
	int fd = -ESRCH, pid;
	struct stat st;

	for (int i = 0; f && fd < 0 && i < PROCESSES && fscanf(f, "%d", &pid) == 1; i++) {
		fd = open_seen_by(pid, path, c);
		if (fd >= 0 && (fstat(fd, &st) < 0 || !S_ISSOCK(st.st_mode))) {
			close(fd);
			fd = -ENOTSOCK;
		}
	}
	if (f)
		fclose(f);
	return fd;
}

struct target {
	const struct sockaddr_un *to;
	socklen_t len;
	int type;
};

/* Return the connected fd or -errno. */
static int connect_to(void *target)
{
	const struct target *t = target;
	_close_ int fd = socket(AF_UNIX, t->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	return fd < 0 || connect(fd, (const struct sockaddr *)t->to, t->len) < 0 ? -errno : take_fd(fd);
}

static int connect_as(const struct caller *c, const struct sockaddr_un *to, socklen_t len)
{
	struct target t = {to, len, (int)c->name.type};

	return as_user(c->uid, c->gid, c->groups, c->n_groups, connect_to, &t);
}

/*
 * Connect to a program on this node, or to the listening socket held for it. The kernel checks the path's
 * permissions.
 */
static int connect_home(const struct caller *c)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};

	memcpy(to.sun_path, c->name.text, c->name.len);
	return connect_as(c, &to, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + c->name.len));
}

int call_socket(const char *app, const struct caller *c)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	char path[STREAMS_NAME_MAX + 1] = "";
	_close_ int file = -1;

	memcpy(path, c->name.text, c->name.len);
	if (!*path)
		return connect_home(c); /* abstract names do not depend on the mount namespace */
	file = open_socket_file(app, path, c);
	if (file < 0)
		return file;
	snprintf(to.sun_path, sizeof(to.sun_path), "/proc/self/fd/%d", file);
	return connect_as(c, &to, sizeof(to));
}

/* ---- incoming calls ---- */

/* A call that found the backlog full. It is queued here, because ssi-streams cannot block in connect(). */
struct call {
	TAILQ_ENTRY(call) entry;
	struct carrier *by;
	uint64_t number;
	struct caller caller;
};

static TAILQ_HEAD(call_queue, call) calls = TAILQ_HEAD_INITIALIZER(calls);

static struct caller *copy_of(const struct caller *c)
{
	struct caller *copy = must(malloc(sizeof(*copy)));

	*copy = *c;
	return copy;
}

static int connect_endpoint(const struct carrier *c, uint64_t number, const struct caller *caller,
			    struct endpoint **out)
{
	bool dgrams = caller->name.type == SOCK_DGRAM;
	int fd = c->at_home ? connect_home(caller)
		 : dgrams   ? dgrams_open(c->app->name, caller, c->home == requests_home)
			    : call_socket(c->app->name, caller);

	if (fd < 0)
		return fd;
	*out = endpoint_new(c->app->name, c->at_home ? ENDPOINT_HOME : ENDPOINT_APP, fd, c->home, number, 0);
	memcpy((*out)->node, c->node, sizeof(c->node)); /* needed for later queries to netd */
	(*out)->reaches = dgrams;
	endpoint_dgrams(*out, dgrams ? copy_of(caller) : nullptr);
	return 0;
}

int call_app(struct carrier *c, const struct frame *f, struct endpoint **out)
{
	struct call *call = must(calloc(1, sizeof(*call)));
	int err = caller_read(f->data, f->len, &call->caller);

	*out = nullptr;
	err = err ?: connect_endpoint(c, f->number, &call->caller, out);
	if (err != -EAGAIN) {
		free(call);
		return err;
	}
	call->by = c;
	call->number = f->number;
	TAILQ_INSERT_TAIL(&calls, call, entry);
	return 0;
}

static void drop_call(struct call *call)
{
	TAILQ_REMOVE(&calls, call, entry);
	free(call);
}

void call_forget(const struct carrier *c)
{
	for (struct call *call = TAILQ_FIRST(&calls), *next; call; call = next) {
		next = TAILQ_NEXT(call, entry);
		if (call->by == c)
			drop_call(call);
	}
}

/* Is an earlier call queued for the same socket? */
static bool has_earlier_call(const struct call *call)
{
	const struct call *c = TAILQ_PREV(call, call_queue, entry);

	while (c && (c->by->app != call->by->app ||
		     memcmp(&c->caller.name, &call->caller.name, sizeof(c->caller.name))))
		c = TAILQ_PREV(c, call_queue, entry);
	return c;
}

/*
 * Retry the queued calls in order per socket, so that a server that does not accept delays only its own
 * clients.
 */
static void retry_calls(void)
{
	for (struct call *call = TAILQ_FIRST(&calls), *next; call; call = next) {
		struct carrier *by = call->by;
		uint64_t number = call->number;
		struct endpoint *h = nullptr;
		int err = has_earlier_call(call) ? -EAGAIN : connect_endpoint(by, number, &call->caller, &h);

		next = TAILQ_NEXT(call, entry);
		/* -ESRCH: the application migrated, and the home node will follow it */
		if (err == -EAGAIN || err == -ESRCH)
			continue;
		drop_call(call);
		carrier_called(by, number, h);
	}
}

/* ---- detecting accept() ---- */

static struct endpoint_queue waiting = TAILQ_HEAD_INITIALIZER(waiting);
static int64_t look_ms;

/*
 * A hangup means that the application has accepted the connection or never will. The exception is a hangup
 * caused by a migration, after which the home node repeats the call. If the client has gone, ssi-streams
 * itself shuts down both directions, and the client's data remains queued until the application accepts the
 * connection.
 */
static bool is_over(struct endpoint *h)
{
	if (!h->hung_up || !endpoint_drained(h))
		return false;
	if (h->out.base || h->out.kept.len) /* the application has written data, so it has accepted */
		return true;
	if (!h->hung_up_ms)
		h->hung_up_ms = loop_now();
	return loop_now() - h->hung_up_ms >= LEAVES_MS && runs_here(h->app->name);
}

static bool check_accepted(struct endpoint *h)
{
	bool over = is_over(h);
	struct stat st;
	ino_t peer;

	if (!h->inode && !over && fstat(h->watch.fd, &st) == 0 && unix_peer(st.st_ino, &peer) == 0)
		endpoint_name(h, (uint32_t)peer);
	return h->inode || over;
}

bool call_accepted(struct endpoint *h)
{
	if (check_accepted(h))
		return true;
	endpoint_wait(h, &waiting);
	return false;
}

void call_check_accepted(const struct app *app)
{
	struct endpoint *h;

	LIST_FOREACH(h, &app->endpoints, of_app)
		if (h->state == ENDPOINT_APP)
			check_accepted(h);
}

/* Return the fd among `all` that is the other end of a call to the application, or NULL. */
static int *find_connection(const struct endpoint *h, struct accepted *all, size_t n)
{
	struct stat st;
	ino_t peer;

	if (h->inode || h->caller || h->dgrams || h->pipe ||
	    (h->state != ENDPOINT_APP && h->state != ENDPOINT_STILL) || fstat(h->watch.fd, &st) < 0 ||
	    unix_peer(st.st_ino, &peer) < 0)
		return nullptr;
	for (size_t i = 0; i < n; i++)
		if (all[i].inode == peer)
			return &all[i].fd;
	return nullptr;
}

void call_drop_unaccepted(struct app *app, struct accepted *all, size_t n)
{
	for (struct endpoint *h = app && n ? LIST_FIRST(&app->endpoints) : nullptr, *next; h; h = next) {
		int *fd = find_connection(h, all, n);

		next = LIST_NEXT(h, of_app);
		if (!fd)
			continue;
		close(take_fd_of(fd));
		endpoint_free(h);
	}
}

int64_t call_turn(int64_t now_ms)
{
	if (TAILQ_EMPTY(&waiting) && TAILQ_EMPTY(&calls))
		return INT64_MAX;
	if (now_ms < look_ms)
		return look_ms;
	look_ms = now_ms + POLL_MS;
	endpoints_due(&waiting);
	retry_calls();
	return now_ms;
}
