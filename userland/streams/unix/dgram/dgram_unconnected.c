// SPDX-License-Identifier: GPL-2.0
/* Relays unconnected UNIX datagrams, with one pair of proxy endpoints per sender. */
#include "userland/streams/unix/dgram/dgram_unconnected.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/arrival.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/dgram/dgram_senders.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/io/identity.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/requests.h"

#define ROUND 64 /* datagrams per call, for fairness */
/*
 * Maximum buffered bytes per sender. It is small because all of it must drain before the application can
 * return to its home node.
 */
#define SENDER_BUFFER_MAX (16 << 10)
#define SENDERS		  1024	 /* maximum concurrent senders per socket */
#define POLL_MS		  10	 /* polling interval for buffer space; there is no event for it */
#define IDLE_POLL_MS	  1000	 /* polling interval while nothing is blocked */
#define IDLE_MS		  120000 /* after this idle time, replies no longer reach a sender */
#define PATH_OFFSET	  offsetof(struct sockaddr_un, sun_path)
#define NOBODY		  65534

/* ---- home node: receiving datagrams ---- */

static bool is_to(const struct endpoint *h, const struct streams_name *name)
{
	return endpoint_is_shared(h) && endpoint_flows(h->state) &&
	       memcmp(&h->dgrams->name, name, sizeof(*name)) == 0;
}

/*
 * Unnamed senders are matched by credentials. An endpoint that still has datagrams without credentials
 * (queued before SO_PASSCRED was set) matches too, since they may be from the same sender and must stay in
 * order. An endpoint of dgrams_expect() has only guessed the credentials, so its first datagram must confirm
 * them.
 */
static bool is_from(const struct endpoint *h, const struct dgram_from *from)
{
	const struct dgram_from *is = &h->dgrams->from;
	bool same_user = is->uid == from->uid && is->gid == from->gid, used = h->out.base || h->out.kept.len;

	if (is->name.len || from->name.len)
		return memcmp(&is->name, &from->name, sizeof(is->name)) == 0 && (used || same_user);
	return same_user || (is->uid == NOBODY && h->out.kept.len);
}

/*
 * Return false if too much data is buffered or the application is about to migrate; all senders then block.
 * At the sender limit, evict the sender that has been idle longest, because any user with write access can
 * create unlimited senders.
 */
static bool has_room(const char *app, const struct streams_name *name)
{
	const struct app *a = app_find(app);
	struct endpoint *h = a ? LIST_FIRST(&a->facing) : nullptr, *silent = nullptr;
	int senders = 0;

	for (; h; h = LIST_NEXT(h, of_peer)) {
		if (!is_to(h, name))
			continue;
		if (h->is_paused || h->out.kept.len > SENDER_BUFFER_MAX)
			return false;
		if (h->out.end)
			continue;
		senders++;
		/*
		 * Also consider senders that do not read their replies, since they are just as easy to
		 * create.
		 */
		if (!h->out.kept.len && (!silent || h->pushed_ms < silent->pushed_ms))
			silent = h;
	}
	if (senders >= SENDERS && silent)
		endpoint_break(silent);
	return senders < SENDERS || silent;
}

/* Does this endpoint still buffer datagrams that were queued before SO_PASSCRED was set? */
static bool is_older(const struct endpoint *h)
{
	return h->dgrams->from.uid == NOBODY && !h->dgrams->from.name.len && h->out.kept.len;
}

/*
 * Find the sender's endpoint. Several may match if the application has briefly been on its home node;
 * prefer the one that may have the sender's older datagrams.
 */
static struct endpoint *find(const char *app, const struct streams_name *name, const struct dgram_from *from)
{
	const struct app *a = app_find(app);
	struct endpoint *h = a ? LIST_FIRST(&a->facing) : nullptr, *found = nullptr;

	for (; h; h = LIST_NEXT(h, of_peer)) {
		if (!is_to(h, name) || h->out.end || !is_from(h, from))
			continue;
		if (is_older(h))
			return h;
		found = found ?: h;
	}
	return found;
}

static struct caller *caller_of(const struct streams_name *name, const struct dgram_from *from, int sock)
{
	struct caller *c = must(calloc(1, sizeof(*c)));
	struct stat st;

	if (fstat(sock, &st) < 0) {
		free(c);
		return nullptr;
	}
	c->uid = st.st_uid; /* access was already checked here, so deliver as the socket's owner */
	c->gid = st.st_gid;
	c->name = *name;
	c->from = *from;
	return c;
}

static struct endpoint *add_sender(const char *app, const char *node, const struct streams_name *name,
				   const struct dgram_from *from, int sock)
{
	struct caller *c = caller_of(name, from, sock), *dgrams = c ? caller_of(name, from, sock) : nullptr;
	int own = dgrams && endpoints_n < ENDPOINTS_MAX ? fcntl(sock, F_DUPFD_CLOEXEC, 0) : -1;
	struct endpoint *h = own < 0 ? nullptr : call_begin(own, c, "", app, node);

	if (!h) {
		free(dgrams);
		free(c);
		return nullptr;
	}
	endpoint_no_datagrams(h);
	endpoint_dgrams(h, dgrams);
	return h;
}

/* Record the name, owner and mode of a sender's socket. */
static void note_from(struct dgram_from *from, const struct sockaddr_un *at, socklen_t len,
		      const struct ucred *who)
{
	bool known = who->pid; /* false for datagrams queued before SO_PASSCRED was set */
	struct stat st;

	*from = (struct dgram_from){.uid = known ? who->uid : NOBODY, .gid = known ? who->gid : NOBODY};
	if (len <= PATH_OFFSET || len > sizeof(*at))
		return;
	len -= PATH_OFFSET;
	if (*at->sun_path)
		len = (socklen_t)strnlen(at->sun_path, len);
	/* a relative path is meaningless outside the sender's working directory */
	if (*at->sun_path && *at->sun_path != '/')
		return;
	streams_name(&from->name, at->sun_path, len);
	/*
	 * The sender may have replaced the file, or the path may refer to another mount namespace. Trust
	 * the owner and mode only if it is a socket.
	 */
	if (!*at->sun_path || lstat(at->sun_path, &st) < 0 || !S_ISSOCK(st.st_mode))
		return;
	from->mode = st.st_mode & ACCESSPERMS;
	from->uid = known ? from->uid : st.st_uid;
	from->gid = known ? from->gid : st.st_gid;
}

bool dgrams_expect(const char *app, const struct streams_name *name, int sock, const struct dgram_sender *s)
{
	struct dgram_from from;
	struct endpoint *h;

	note_from(&from, &s->at, s->len, &(struct ucred){0});
	h = add_sender(app, requests_node, name, &from, sock);
	if (!h)
		return false;
	h->pushed_ms = loop_now();
	endpoint_become(h, ENDPOINT_TAKEN);
	return true;
}

/* Read one datagram. Return 0, -EAGAIN if there is none, or another -errno. */
static int read_one(const char *app, const char *node, const struct streams_name *name, int sock)
{
	static char data[MESSAGE_MAX];
	struct sockaddr_un at = {0};
	socklen_t len = sizeof(at);
	struct ucred who = {0};
	struct dgram_from from;
	struct endpoint *h;
	ssize_t n = receive_from(sock, data, sizeof(data), &at, &len, &who);

	if (n < 0) /* this includes a datagram with descriptors, which cannot be relayed */
		return (int)n;
	note_from(&from, &at, len, &who);
	h = find(app, name, &from) ?: add_sender(app, node, name, &from, sock);
	if (!h)
		return -ENOMEM;
	messages_add(&h->out.kept, data, (size_t)n);
	h->pushed_ms = loop_now();
	endpoint_due(h);
	return 0;
}

bool dgrams_read(const char *app, const char *node, const struct streams_name *name, int sock)
{
	for (int i = 0; i < ROUND; i++) {
		if (!has_room(app, name))
			return false;
		if (read_one(app, node, name, sock) == -EAGAIN)
			break;
	}
	return true;
}

/* ---- home node: sending replies ---- */

ssize_t dgrams_answer(struct endpoint *h)
{
	const struct streams_name *to = &h->dgrams->from.name;
	const struct bytes *b = &h->in.waits;
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	size_t done = 0, len;
	/*
	 * Send with the application's credentials, because the sender chose the name, and it may now refer
	 * to a socket that the application must not reach.
	 */
	int err = identity_take(h->dgrams->uid, h->dgrams->gid, &h->dgrams->gid, 1);

	memcpy(at.sun_path, to->text, to->len);
	while (!err && (len = messages_first(b->data + done, b->len - done)) && len <= b->len - done) {
		ssize_t n = deliver_to(h->watch.fd, b->data + done + MESSAGE_HEAD, len - MESSAGE_HEAD,
				       h->in_author, &at, (socklen_t)(PATH_OFFSET + to->len));

		if (n == -EAGAIN)
			break;
		done += len; /* if the sender has gone, the reply is dropped as usual */
	}
	identity_restore();
	if (done)
		h->pushed_ms = loop_now();
	return done ? (ssize_t)done : -EAGAIN;
}

/* ---- on the application's node ---- */

struct binding {
	int fd, mounts;
	const struct dgram_from *from;
};

/*
 * Bind in the application's mount namespace, with the sender's credentials. This runs in a child process;
 * see as_user.h.
 */
static int bind_in_namespace(void *of)
{
	const struct binding *b = of;
	const struct streams_name *name = &b->from->name;
	struct sockaddr_un at = {.sun_family = AF_UNIX};

	memcpy(at.sun_path, name->text, name->len);
	if (setns(b->mounts, CLONE_NEWNS) < 0 ||
	    identity_take(b->from->uid, b->from->gid, &b->from->gid, 1) < 0)
		return -errno;
	umask(ACCESSPERMS & ~b->from->mode);
	return bind(b->fd, (const struct sockaddr *)&at, (socklen_t)(PATH_OFFSET + name->len)) < 0 ? -errno
												   : 0;
}

/* Open the application's mount namespace. Return -1 if the application no longer runs here. */
static int open_mounts(const char *app)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/ns/mnt", call_process(app));
	return open(path, O_RDONLY | O_CLOEXEC);
}

/*
 * The proxy socket has no name if the application is on its home node, or if another local program uses the
 * name.
 */
static bool has_name(const struct endpoint *h)
{
	struct sockaddr_un at;
	socklen_t len = sizeof(at);

	return getsockname(h->watch.fd, (struct sockaddr *)&at, &len) == 0 && len > PATH_OFFSET;
}

/*
 * If one sender talks to two applications on this node, its name goes to the most recently used endpoint,
 * and the other rebinds when it needs to. An endpoint with undelivered data keeps the name; otherwise two
 * endpoints could take it from each other forever.
 */
static bool steal_name(const struct streams_name *name)
{
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all) {
		if (fd < 0 || !h->reaches || h->in.waits.len ||
		    memcmp(&h->dgrams->from.name, name, sizeof(*name)) || !has_name(h))
			continue;
		endpoint_collect(h);
		dgrams_forget(h);
		endpoint_replace_socket(h, fd);
		h->reaches = false;
		h->nameless = true;
		endpoint_due(h);
		return true;
	}
	close_fd(&fd);
	return false;
}

bool dgrams_yield(const struct streams_name *name)
{
	struct streams_name plain = *name;

	plain.type = 0; /* note_from() stores names without a type */
	return plain.len && steal_name(&plain);
}

/*
 * Bind the proxy socket to the sender's name. If another local program uses that name, the application sees
 * an unnamed sender.
 */
static void take_name(const char *app, int fd, const struct dgram_from *from)
{
	_close_ int mounts = -1;
	struct binding b = {.fd = fd, .from = from};

	if (!from->name.len)
		return;
	b.mounts = mounts = open_mounts(app);
	if (mounts >= 0 && as_user(0, 0, nullptr, 0, bind_in_namespace, &b) == -EADDRINUSE &&
	    steal_name(&from->name))
		as_user(0, 0, nullptr, 0, bind_in_namespace, &b);
}

int dgrams_open(const char *app, const struct caller *c, bool at_home)
{
	_close_ int fd = call_socket(app, c);

	if (fd < 0)
		return fd;
	if (!at_home) /* on the home node, the name belongs to the real sender */
		take_name(app, fd, &c->from);
	return take_fd(fd);
}

static int read_whole(int file, struct bytes *out)
{
	_free_ char *data = nullptr;
	struct stat st;

	if (fstat(file, &st) < 0 || st.st_size > SAVED_STATE_PART_MAX)
		return -EINVAL;
	data = must(malloc((size_t)st.st_size + 1));
	if (pread(file, data, (size_t)st.st_size, 0) != st.st_size)
		return -EIO;
	bytes_add(out, data, (size_t)st.st_size);
	return 0;
}

/*
 * Use an orphaned endpoint that closes after these datagrams. They are delivered as the application reads
 * them, or discarded if the restore fails.
 */
int dgrams_unread(const char *app, const struct streams_name *name, int sock, int file)
{
	const struct dgram_from nobody = {.uid = NOBODY, .gid = NOBODY};
	_free_ struct caller *c = caller_of(name, &nobody, sock);
	struct saved_state p = {.id = endpoint_new_id(),
				.side = true,
				.in_author = {NOBODY, NOBODY},
				.dgrams = true,
				.in.messages = true,
				.in.end = true,
				.out.messages = true,
				.out.closed = true};
	int err = c ? read_whole(file, &p.in.waits) : -ENOMEM;
	char text[CALLER_MAX];

	if (!err)
		bytes_add(&p.caller, text, caller_write(text, c));
	err = err ?: arrival_make(app, &p);
	saved_state_free(&p);
	return err;
}

int dgrams_reach(struct endpoint *h)
{
	const bool at_home = !*h->node || strcmp(h->node, requests_node) == 0;
	int fd;

	if (at_home && !h->in.waits.len) /* senders now reach the application directly */
		return 0;
	fd = dgrams_open(h->app->name, h->dgrams, at_home);
	if (fd < 0)
		return fd;
	endpoint_replace_socket(h, fd);
	h->reaches = true;
	h->nameless = false;
	return 0;
}

static int unlink_in_namespace(void *of)
{
	const struct binding *b = of;

	if (setns(b->mounts, CLONE_NEWNS) < 0)
		return -errno;
	listener_remove_path(b->fd, &b->from->name);
	return 0;
}

/*
 * Remove the path in the application's mount namespace, because a directory in /run may be private to it
 * (ckpt/external/home_place.c). Otherwise the name could never be bound again.
 */
void dgrams_forget(const struct endpoint *h)
{
	_close_ int mounts = -1;
	struct binding b = {.fd = h->watch.fd, .from = &h->dgrams->from};

	if (!b.from->name.len || !*b.from->name.text)
		return;
	b.mounts = mounts = open_mounts(h->app->name);
	if (mounts < 0 || as_user(0, 0, nullptr, 0, unlink_in_namespace, &b) < 0)
		listener_remove_path(b.fd, &b.from->name);
}

/* ---- periodic cleanup ---- */

/* Has the sender closed its socket? Its name must then be released on the application's node too. */
static bool sender_has_closed(const struct streams_name *name)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	_close_ int fd = name->len ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;

	memcpy(at.sun_path, name->text, name->len);
	return fd >= 0 &&
	       connect(fd, (const struct sockaddr *)&at, (socklen_t)(PATH_OFFSET + name->len)) < 0 &&
	       (errno == ECONNREFUSED || errno == ENOENT);
}

/* An application that is back on its home node needs no relay. */
static bool is_over(const struct endpoint *h, int64_t now_ms)
{
	return !h->out.kept.len && !h->in.waits.len &&
	       (h->peer->here || now_ms - h->pushed_ms > IDLE_MS || sender_has_closed(&h->dgrams->from.name));
}

/* Close finished endpoints and retry blocked replies. Return true if any reply is still blocked. */
static bool poll_senders(const struct app *a, int64_t now_ms)
{
	bool waits = false;
	struct endpoint *h;

	LIST_FOREACH(h, &a->facing, of_peer) {
		if (!endpoint_is_shared(h) || !endpoint_flows(h->state))
			continue;
		if (!h->out.end && is_over(h, now_ms))
			endpoint_break(h);
		if (h->in.waits.len)
			endpoint_due(h);
		waits |= h->in.waits.len;
	}
	return waits;
}

int64_t dgrams_turn(int64_t now_ms)
{
	static int64_t next_ms;
	static bool any; /* run once more after the last endpoint closes, to unblock senders */
	const struct app *a;
	bool waits;

	any |= endpoints_dgrams > 0;
	if (!any)
		return INT64_MAX;
	if (now_ms < next_ms)
		return next_ms;
	any = endpoints_dgrams > 0;
	waits = listeners_resume();
	LIST_FOREACH(a, &apps, entry)
		waits |= poll_senders(a, now_ms);
	next_ms = now_ms + (waits ? POLL_MS : IDLE_POLL_MS);
	return next_ms;
}
