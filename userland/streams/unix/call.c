// SPDX-License-Identifier: GPL-2.0
/* Connects relayed clients to local listening sockets. */
#include "userland/streams/unix/call.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/listener_make.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/edits.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/requests.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/call_order.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/listen/backlog.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/pipe/session.h"
#include "userland/streams/unix/route.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/io/identity.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"

#define POLL_MS	  10 /* polling interval; there is no event for space in a backlog */
#define THREADS	  64 /* maximum threads that wait for file servers */
#define PROCESSES 64 /* maximum processes whose mount namespaces are searched for the socket */

/* ---- connecting to the listening socket ---- */

/* Open a process's root directory. Return -ESRCH if the process is exiting. */
static int root_of(int pid)
{
	char dir[64];
	int fd;

	snprintf(dir, sizeof(dir), "/proc/%d/root", pid);
	fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 ? -ESRCH : fd;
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
	FILE *f = app_open_processes(app);
	int pid = 0;

	if (f && fscanf(f, "%d", &pid) != 1)
		pid = 0;
	if (f)
		fclose(f);
	return pid;
}

/* Unless the caller may wait, return -EREMOTE instead of looking at a file server. */
static int open_file(const char *app, const struct caller *c, bool may_wait)
{
	char path[STREAMS_NAME_MAX + 1] = "";
	FILE *f = app_open_processes(app);
	int fd = -ESRCH, pid;
	struct stat st;

	memcpy(path, c->name.text, c->name.len);
	for (int i = 0; f && fd < 0 && fd != -EREMOTE && i < PROCESSES && fscanf(f, "%d", &pid) == 1; i++) {
		fd = may_wait || !path_is_remote_for(pid, path) ? open_seen_by(pid, path, c) : -EREMOTE;
		if (fd >= 0 && (fstat(fd, &st) < 0 || !S_ISSOCK(st.st_mode))) {
			close(fd);
			fd = -ENOTSOCK;
		}
	}
	if (f)
		fclose(f);
	return fd;
}

int call_open_file(const char *app, const struct caller *c)
{
	return open_file(app, c, false);
}

struct target {
	const struct caller *caller;
	const struct sockaddr_un *to;
	socklen_t len;
	int client; /* the socket to connect, or -1 for a new one */
};

/* A sender of datagrams needs a name that replies can reach, which dgram/sender_name.h provides. */
static int name_client(int fd, const struct caller *c)
{
	if (!c->from.name.len || c->name.type == SOCK_DGRAM)
		return 0;
	identity_restore();
	if (unix_bind_name_only(fd, &c->from.name) == -EADDRINUSE)
		alias_bind(fd, &c->from.name);
	return identity_take(c->uid, c->gid, c->groups, c->n_groups);
}

/* Return the fd or -errno. */
static int make_client(void *caller)
{
	const struct caller *c = caller;
	_close_ int fd = socket(AF_UNIX, (int)c->name.type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	return fd < 0 || name_client(fd, c) < 0 ? -errno : take_fd(fd);
}

/* Return the connected fd or -errno. */
static int connect_to(void *target)
{
	const struct target *t = target;
	_close_ int fd = t->client < 0 ? make_client((void *)t->caller)
				       : fcntl(t->client, F_DUPFD_CLOEXEC, 0);

	prctl(PR_SET_PDEATHSIG,
	      SIGKILL); /* this child keeps all descriptors open while it waits for a file server */
	return fd < 0 || connect(fd, (const struct sockaddr *)t->to, t->len) < 0 ? -errno : take_fd(fd);
}

/*
 * Connect to a local application, or else to a program on this node or to the listening socket held for it. The kernel checks
 * the path's permissions. Return the fd or -errno, which is -ESRCH if the application does not run here. Only a thread
 * passes a `client`, and only a thread waits for a file server.
 */
static int connect_socket(const char *app, const struct caller *c, int client)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	struct target t = {c, &to, sizeof(to), client};
	_close_ int file = -1;

	if (!*app || !*c->name.text) { /* abstract names do not depend on the mount namespace */
		memcpy(to.sun_path, c->name.text, c->name.len);
		t.len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + c->name.len);
	} else if ((file = open_file(app, c, client >= 0)) < 0) {
		return file;
	} else {
		snprintf(to.sun_path, sizeof(to.sun_path), "/proc/self/fd/%d", file);
	}
	return as_user(c->uid, c->gid, c->groups, c->n_groups, connect_to, &t);
}

/* ---- sockets on file servers, for which the event loop must not wait ---- */

struct attempt {
	char app[STREAMS_APP_MAX];
	struct caller caller;
	int client, result;
	_Atomic int users; /* the call, and the thread until it has the result */
};

static _Atomic int threads;

void call_leave_attempt(struct attempt *a)
{
	if (!a || --a->users)
		return;
	close_fd(&a->client);
	close_fd(&a->result);
	free(a);
}

static void *run_attempt(void *attempt)
{
	struct attempt *a = attempt;

	a->result = connect_socket(a->app, &a->caller, a->client);
	call_leave_attempt(a);
	threads--;
	return nullptr;
}

static struct attempt *start_attempt(const char *app, const struct caller *c)
{
	struct attempt *a = must(calloc(1, sizeof(*a)));
	pthread_t thread;

	snprintf(a->app, sizeof(a->app), "%s", app);
	a->caller = *c;
	a->result = a->client = as_user(c->uid, c->gid, c->groups, c->n_groups, make_client, &a->caller);
	a->users = 1;
	if (a->client < 0)
		return a;
	a->result = -EAGAIN;
	a->users++;
	threads++;
	if (pthread_create(&thread, nullptr, run_attempt, a) == 0) {
		pthread_detach(thread);
	} else {
		a->users--;
		threads--;
	}
	return a;
}

int call_socket(const char *app, const struct caller *c, struct attempt **attempt)
{
	_free_ char *path = name_as_text(&c->name);
	int fd;

	if (!*attempt && !path_is_remote(path) && (fd = connect_socket(app, c, -1)) != -EREMOTE)
		return fd;
	if (!*attempt && threads < THREADS)
		*attempt = start_attempt(app, c);
	if (!*attempt || (*attempt)->users > 1)
		return -EAGAIN;
	fd = take_fd((*attempt)->result);
	call_leave_attempt(take_ptr(*attempt));
	return fd;
}

/* ---- outgoing calls ---- */

char *name_as_text(const struct streams_name *name)
{
	char *text = must(calloc(1, name->len + 1));

	memcpy(text, name->text, name->len);
	if (name->len && !*text)
		*text = '@';
	return text;
}

struct endpoint *call_begin(int fd, struct caller *c, const char *client_app, const char *server_app,
			    const char *server_node)
{
	struct endpoint *h = endpoint_new(ENDPOINT_FLOWS, fd, endpoint_new_id(), false);
	struct stat st = {};

	h->caller = c;
	h->is_original = true;
	endpoint_set_app(h, client_app);
	endpoint_set_peer(h, server_app);
	snprintf(h->node, sizeof(h->node), "%s", h->peer && *h->peer->node ? h->peer->node : server_node);
	h->address = name_as_text(&c->name);
	fstat(fd, &st); /* the socket has the server's owner */
	h->in_author = (struct user){st.st_uid, st.st_gid};
	h->out_author = (struct user){c->uid, c->gid};
	if (c->name.type == SOCK_DGRAM)
		return h;
	endpoint_claim(h);
	call_order_add(h);
	return h;
}

/* ---- incoming calls ---- */

/* A call that cannot be completed yet. It is queued here, because ssi-streams cannot block in connect(). */
struct call {
	TAILQ_ENTRY(call) entry;
	struct carrier *by;
	uint64_t id;
	struct greeting greeting;
	struct caller caller;
	struct attempt *attempt; /* NULL unless the socket is on a file server */
};

static TAILQ_HEAD(call_queue, call) calls = TAILQ_HEAD_INITIALIZER(calls);

/* A target that is only being prepared has processes too, but it has another file at the socket's path. */
static bool runs_here(const char *server, bool netd_says_so)
{
	struct app *app;

	if (!call_process(server))
		return false;
	app = app_get(server);
	app->here |= netd_says_so;
	return app->here;
}

/*
 * The clients on the target node connect directly as soon as the socket is there. Their earlier calls must enter that
 * backlog first, so they wait on the target node.
 */
static int connect_migrating_server(struct call *call)
{
	const char *server = call->greeting.server;
	const struct streams_name *name = &call->caller.name;
	const struct app *app = app_find(server);

	if (name->type == SOCK_DGRAM || name->type == CALLER_PIPE)
		return -EAGAIN;
	if (call->by->is_local && listener_is_lent(server, name))
		return call_socket("", &call->caller, &call->attempt);
	return app && !call->attempt && !strcmp(app->target, call->by->node) ? -ESRCH : -EAGAIN;
}

/* Return the connected fd, or -errno. -EAGAIN also means that the server's application is being dumped or restored. */
static int connect_server(struct call *call)
{
	const char *server = call->greeting.server;
	int fd;

	if (!*server && requests_mode == STREAMS_STAY)
		return -ECONNREFUSED;
	if (supervisor_is_known(server))
		return connect_migrating_server(call);
	if (*server && !runs_here(server, call->greeting.is_directed))
		return -ESRCH;
	if (call->caller.name.type == CALLER_PIPE)
		return session_find_pipe(&call->caller);
	fd = call_socket(server, &call->caller, &call->attempt);
	if ((fd == -ENOENT || fd == -ENOTSOCK || fd == -ECONNREFUSED) &&
	    call->caller.name.type != SOCK_DGRAM && edits_follow_rename(server, &call->caller.name))
		fd = call_socket(server, &call->caller, &call->attempt);
	return call->caller.name.type == SOCK_DGRAM
		       ? dgrams_open(server, &call->caller, call->by->is_local, fd)
		       : fd;
}

static struct endpoint *make_callee(const struct call *call, int fd)
{
	const struct caller *c = &call->caller;
	struct endpoint *h = endpoint_new(ENDPOINT_FLOWS, fd, call->id, call->greeting.side);
	struct ucred server = {};

	endpoint_set_app(h, call->greeting.server);
	h->address = name_as_text(&c->name);
	h->is_callee = h->is_original = true;
	if (c->name.type == SOCK_DGRAM) {
		endpoint_dgrams(h, memcpy(must(malloc(sizeof(*c))), c, sizeof(*c)));
		h->reaches = true;
		h->in_author = (struct user){c->from.uid, c->from.gid};
		return h;
	}
	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &server, &(socklen_t){sizeof(server)});
	h->in_author = (struct user){c->uid, c->gid};
	h->out_author = (struct user){server.uid, server.gid};
	endpoint_claim(h);
	if (call->by)
		backlog_note_call(&c->name, call->by->node);
	return h;
}

/* Return the application that is about to take the socket from its home to the caller's node, or NULL. */
static const char *leaving_server(const struct call *call)
{
	char key[OWN_SOCKETS_KEY];
	const uint32_t inode =
		entry_socket(json_object_get(json_object_get(view_of(requests_node), "names"),
					     app_unix_sockets_format_name_key(&call->caller.name, key)));
	struct app *app;

	if (!inode || call->attempt || call->caller.name.type == SOCK_DGRAM)
		return nullptr;
	LIST_FOREACH(app, &apps, entry)
		if (!strcmp(app->target, call->by->node) && supervisor_is_known(app->name) &&
		    app_has_socket(app, inode))
			return app->name;
	return nullptr;
}

/* Return false if the call must be tried again. The caller may have migrated and called again meanwhile. */
static bool complete(struct call *call)
{
	const bool is_pipe = call->caller.name.type == CALLER_PIPE;
	const char *departed = *call->greeting.server ? nullptr
			       : is_pipe	      ? session_departed_app(&call->caller)
						      : listener_departed_app(&call->caller.name) ?: leaving_server(call);
	struct endpoint *h = endpoint_find(call->id, call->greeting.side);
	const int fd = h || departed ? -1 : endpoints_n < ENDPOINTS_MAX ? connect_server(call) : -EMFILE;

	if (h || fd >= 0)
		route_meet(call->by,
			   h
				   ?: is_pipe ? session_accept(fd, call->id)
					      : make_callee(call, fd),
			   &call->greeting);
	else if (departed)
		route_answer(call->by, call->id, &call->greeting, FRAME_RECALL, departed);
	else if (fd != -EAGAIN)
		route_answer(call->by, call->id, &call->greeting, fd == -ESRCH ? FRAME_UNKNOWN : FRAME_GONE,
			     "");
	return fd != -EAGAIN;
}

/* Is an earlier call queued for the same socket? */
static bool has_earlier_call(const struct call *call)
{
	const struct call *c = TAILQ_PREV(call, call_queue, entry);

	while (c && (strcmp(c->greeting.server, call->greeting.server) ||
		     memcmp(&c->caller.name, &call->caller.name, sizeof(c->caller.name))))
		c = TAILQ_PREV(c, call_queue, entry);
	return c;
}

static void drop_call(struct call *call)
{
	TAILQ_REMOVE(&calls, call, entry);
	call_leave_attempt(call->attempt);
	free(call);
}

/* The calls of one socket keep their order, and a server that does not accept delays only its own clients. */
static void try_call(struct call *call)
{
	if (!has_earlier_call(call) && complete(call))
		drop_call(call);
}

int call_take(struct carrier *c, const struct frame *f, const struct greeting *g)
{
	struct call *call = must(calloc(1, sizeof(*call)));

	if (!g->side || caller_read(f->data + GREETING_SIZE, f->len - GREETING_SIZE, &call->caller) < 0) {
		free(call);
		return -EPROTO;
	}
	call->by = c;
	call->id = f->number;
	call->greeting = *g;
	TAILQ_INSERT_TAIL(&calls, call, entry);
	try_call(call);
	return 0;
}

void call_forget(const struct carrier *c)
{
	for (struct call *call = TAILQ_FIRST(&calls), *next; call; call = next) {
		next = TAILQ_NEXT(call, entry);
		if (call->by == c)
			drop_call(call);
	}
}

bool call_is_queued(const struct carrier *c)
{
	const struct call *call = TAILQ_FIRST(&calls);

	while (call && call->by != c)
		call = TAILQ_NEXT(call, entry);
	return call;
}

bool call_recall(const char *app, const struct streams_name *name, int accepted)
{
	_free_ char *address = name_as_text(name);
	struct endpoint *h = nullptr;
	struct stat st;
	ino_t peer;

	if (fstat(accepted, &st) < 0 || unix_peer(st.st_ino, &peer) < 0)
		return false;
	while ((h = endpoint_next_with_inode((uint32_t)peer, h)) &&
	       !(h->is_callee && endpoint_flows(h->state)))
		;
	if (!h || h->orphan) /* the data that has arrived is all that remains of an orphan */
		return false;
	if (h->address &&
	    strcmp(h->address, address)) /* the client's node would repeat the name from before a rename */
		return false;
	route_depart(h, FRAME_RECALL, app);
	return true;
}

/* ---- the calls for a server that arrives on this node ---- */

constexpr int BATCHES = 256; /* each needs a child, for which the event loop waits */

struct batch {
	int listener; /* its backlog must be empty, unless this is -1 */
	size_t n;
	struct endpoint *clients[SOMAXCONN];
	int fds[SOMAXCONN];
};

static bool has_same_user(const struct caller *a, const struct caller *b)
{
	return a->uid == b->uid && a->gid == b->gid && a->n_groups == b->n_groups &&
	       !memcmp(a->groups, b->groups, a->n_groups * sizeof(*a->groups));
}

/* Return the number of connections, or -EAGAIN. One child makes all of them, so that hardly any new client gets between them. */
static int connect_batch(void *batch)
{
	struct batch *b = batch;
	const struct streams_name *name = &b->clients[0]->caller->name;
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	struct target t = {nullptr, &to, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + name->len), -1};
	size_t n;

	memcpy(to.sun_path, name->text, name->len);
	if (poll(&(struct pollfd){b->listener, POLLIN}, 1, 0) != 0)
		return -EAGAIN;
	for (n = 0; n < b->n; n++) {
		t.caller = b->clients[n]->caller;
		if ((b->fds[n] = connect_to(&t)) < 0)
			break;
	}
	return (int)n;
}

/* The two endpoints then greet each other as after a reconnect. */
static void complete_locally(struct endpoint *client, int fd)
{
	struct call call = {.id = client->id, .greeting.side = true, .caller = *client->caller};

	memcpy(call.greeting.server, client->peer->name, sizeof(call.greeting.server));
	memcpy(make_callee(&call, fd)->node, requests_node, sizeof(requests_node));
	memcpy(client->node, requests_node, sizeof(client->node));
	client->is_called = true;
	endpoint_due(client);
}

/* Insert the first calls that have the same user. The result is that of connect_batch(). */
static int insert_batch(const char *server, const struct streams_name *name, struct batch *b)
{
	struct endpoint *h = call_order_next_waiting(server, name, nullptr);
	const struct caller *c = h ? h->caller : nullptr;
	int n;

	for (b->n = 0;
	     h && b->n < SOMAXCONN && endpoints_n + b->n < ENDPOINTS_MAX && has_same_user(c, h->caller);
	     h = call_order_next_waiting(server, name, h))
		b->clients[b->n++] = h;
	n = b->n ? as_user(c->uid, c->gid, c->groups, c->n_groups, connect_batch, b) : 0;
	for (int i = 0; i < n; i++)
		complete_locally(b->clients[i], b->fds[i]);
	return n;
}

bool call_insert_waiting(const char *server, const struct streams_name *name, int listener)
{
	_free_ struct batch *b = must(calloc(1, sizeof(*b)));
	int n = 1;

	for (int i = 0; i < BATCHES && n > 0; i++) {
		b->listener = i ? -1 : listener;
		n = insert_batch(server, name, b);
	}
	return n != -EAGAIN;
}

int64_t call_turn(int64_t now_ms)
{
	static int64_t look_ms;

	if (TAILQ_EMPTY(&calls))
		return INT64_MAX;
	if (now_ms < look_ms)
		return look_ms;
	look_ms = now_ms + POLL_MS;
	for (struct call *call = TAILQ_FIRST(&calls), *next; call; call = next) {
		next = TAILQ_NEXT(call, entry);
		try_call(call);
	}
	return now_ms;
}
