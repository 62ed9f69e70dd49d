// SPDX-License-Identifier: GPL-2.0
/* Relays unconnected UNIX datagrams, with one pair of proxy endpoints per sender. */
#include "userland/streams/unix/dgram/dgram_unconnected.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "ckpt/external/own_sockets.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/unix/listen/proxy_listener.h"
#include "userland/streams/unix/arrival.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/dgram/dgram_senders.h"
#include "userland/streams/unix/dgram/sender_name.h"
#include "userland/streams/unix/dgram/shared_names.h"
#include "userland/streams/unix/dgram/unix_datagrams.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/holders.h"
#include "userland/streams/unix/io/identity.h"
#include "userland/streams/unix/listen/listener.h"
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
#define IDLE_MS		  120000 /* after this idle time, an endpoint ends unless replies need it */
#define PATH_OFFSET	  offsetof(struct sockaddr_un, sun_path)
#define NOBODY		  65534

/* ---- on the sender's node: receiving datagrams ---- */

/* The endpoints for which endpoint_is_shared() holds. */
static struct endpoint_list senders = LIST_HEAD_INITIALIZER(senders);
static int64_t next_poll_ms;
static bool must_poll;	  /* also once after the last endpoint has closed, to unblock the senders */
static bool any_reaching; /* dgrams_reach() has returned -EAGAIN since the last poll */

static uint32_t inode_of(int sock)
{
	struct stat st = {};

	fstat(sock, &st);
	return (uint32_t)st.st_ino;
}

static bool is_to(const struct endpoint *h, uint32_t inode)
{
	return h->inode == inode && endpoint_flows(h->state);
}

/* An endpoint delivers under one user, so a sender that changes its user gets another one. */
static bool is_from(const struct endpoint *h, const struct dgram_from *from)
{
	const struct dgram_from *is = &h->dgrams->from;

	return !memcmp(&is->name, &from->name, sizeof(is->name)) && is->uid == from->uid &&
	       is->gid == from->gid;
}

/*
 * Return false if too much data is buffered or the application is about to migrate; all senders then block.
 * At the sender limit, evict the sender that has been idle longest, because any user with write access can
 * create unlimited senders.
 */
static bool has_room(uint32_t inode)
{
	struct endpoint *h, *silent = nullptr;
	int n = 0;

	LIST_FOREACH(h, &senders, of_senders) {
		if (!is_to(h, inode))
			continue;
		if (h->is_paused || h->out.kept.len > SENDER_BUFFER_MAX)
			return false;
		if (h->out.end)
			continue;
		n++;
		/*
		 * Also consider senders that do not read their replies, since they are just as easy to
		 * create.
		 */
		if (!h->out.kept.len && (!silent || h->pushed_ms < silent->pushed_ms))
			silent = h;
	}
	if (n >= SENDERS && silent)
		endpoint_break(silent);
	return n < SENDERS || silent;
}

static bool is_open(const struct endpoint *h)
{
	return endpoint_flows(h->state) && !h->out.end && !h->out.closed && !h->must_close_out && !h->orphan;
}

static bool sender_leaves(const struct endpoint *h)
{
	const struct app *sender = app_find(h->sender_app);

	return sender && sender->leaves;
}

static void join_inlet(struct endpoint *h, int sock)
{
	const int own = fcntl(sock, F_DUPFD_CLOEXEC, 0);

	if (own < 0)
		return;
	endpoint_replace_socket(h, own);
	h->lacks_inlet = false;
}

static bool leads_to(const struct endpoint *h, const struct dgram_inlet *in, uint32_t inode)
{
	if (!h->lacks_inlet)
		return h->inode == inode;
	return !memcmp(&h->dgrams->name, in->name, sizeof(*in->name)) &&
	       !strcmp(away_app_home_of(h->sender_app), away_app_home_of(in->client));
}

static int probe_sender(const struct endpoint *h);

/*
 * Has another server taken over the path? A connected sender stays with the old one. A server on its home node has no name in
 * the view, so its migration can look the same, and must not reorder datagrams.
 */
static bool has_former_server(const struct endpoint *h, const struct dgram_inlet *in)
{
	const char *server = h->peer ? h->peer->name : "";

	if (!strcmp(server, in->server) ||
	    (!(*server && *in->server) && (h->out.kept.len || !strcmp(h->node, in->node))))
		return false;
	return !h->dgrams->from.name.len || probe_sender(h) != EPERM;
}

/* An endpoint that has migrated with its sender is used further, so that the datagrams keep their order. */
static struct endpoint *find(const struct dgram_inlet *in, uint32_t inode, const struct dgram_from *from)
{
	struct endpoint *h = LIST_FIRST(&senders);

	while (h && !(is_open(h) && is_from(h, from) && leads_to(h, in, inode) && !has_former_server(h, in)))
		h = LIST_NEXT(h, of_senders);
	if (h && h->lacks_inlet)
		join_inlet(h, in->sock);
	return h;
}

/*
 * Could the next datagram overtake one that its process has sent as another user? Datagrams that were queued before
 * SO_PASSCRED was set have the PID 0, and may come from anyone.
 */
static bool could_overtake(int sock, uint32_t inode)
{
	const struct endpoint *h;
	struct ucred who = {};

	if (receive_from(sock, nullptr, 0, MSG_PEEK, nullptr, &(socklen_t){}, &who) == -EAGAIN)
		return false;
	LIST_FOREACH(h, &senders, of_senders) {
		const struct dgram_from *is = &h->dgrams->from;

		if (is_to(h, inode) && h->out.kept.len &&
		    (!h->sender_pid != !who.pid ||
		     (who.pid && h->sender_pid == who.pid && (is->uid != who.uid || is->gid != who.gid))))
			return true;
	}
	return false;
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

/*
 * A proxy socket's directories may differ from the server's, so its node checks the access again. The kernel does not
 * report the sender's other groups, but the sender has that of a file to which only its owner and group may write.
 */
static struct caller *caller_at(const struct dgram_inlet *in, const struct dgram_from *from)
{
	struct caller *c = caller_of(in->name, from, in->sock);
	_close_ int file = unix_path_open(in->sock);
	const bool is_alias = file < 0 && *in->name->text;
	struct stat st;

	if (!c || !(*in->client || is_alias))
		return c;
	c->uid = from->uid;
	c->gid = from->gid;
	if (fstat(file, &st) == 0 && st.st_uid != from->uid && !(st.st_mode & S_IWOTH))
		c->groups[c->n_groups++] = st.st_gid;
	return c;
}

static void link_sender(struct endpoint *h, const char *app)
{
	endpoint_no_datagrams(h);
	h->sender_app = must(strdup(app));
	LIST_INSERT_HEAD(&senders, h, of_senders);
}

static struct endpoint *add_sender(const struct dgram_inlet *in, const struct dgram_from *from)
{
	struct caller *c = caller_at(in, from), *dgrams = c ? caller_at(in, from) : nullptr;
	int own = dgrams && endpoints_n < ENDPOINTS_MAX ? fcntl(in->sock, F_DUPFD_CLOEXEC, 0) : -1;
	struct endpoint *h = own < 0 ? nullptr : call_begin(own, c, "", in->server, in->node);

	if (!h) {
		free(dgrams);
		free(c);
		return nullptr;
	}
	endpoint_dgrams(h, dgrams);
	link_sender(h, in->client);
	return h;
}

/* An endpoint that has lost its name to this one may still be owed a reply. */
static void pass_name_on(const struct endpoint *from)
{
	struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all) {
		if (!h->nameless ||
		    memcmp(&h->dgrams->from.name, &from->dgrams->from.name, sizeof(struct streams_name)))
			continue;
		h->nameless = false;
		endpoint_due(h);
	}
}

void dgrams_forget(struct endpoint *h)
{
	if (h->sender_app)
		LIST_REMOVE(h, of_senders);
	if (h->reaches) /* otherwise the socket has no name */
		sender_name_forget(h);
	if (h->reaches && h->dgrams->from.name.len)
		pass_name_on(h);
	call_leave_attempt(h->attempt);
	free(h->sender_app);
}

/* Open the file of a sender's socket as its application sees it. A connected socket may stay here when the application leaves. */
static int open_sender(const char *app, const struct caller *sender)
{
	const struct endpoint *left = unix_datagrams_held(app, &sender->name);

	return left ? unix_path_open(left->watch.fd) : call_open_file(app, sender);
}

/* Record the name, owner and mode of a sender's socket. */
static void note_from(struct dgram_from *from, const char *app, const struct sockaddr_un *at, socklen_t len,
		      const struct ucred *who)
{
	bool known = who->pid; /* false for datagrams queued before SO_PASSCRED was set */
	char path[STREAMS_NAME_MAX + 1] = "";
	_close_ int file = -1;
	struct stat st;

	*from = (struct dgram_from){.uid = known ? who->uid : NOBODY, .gid = known ? who->gid : NOBODY};
	if (len <= PATH_OFFSET || len > sizeof(*at))
		return;
	len -= PATH_OFFSET;
	if (*at->sun_path)
		len = (socklen_t)strnlen(at->sun_path, len);
	memcpy(path, at->sun_path, len);
	/* A relative path is meaningless outside the sender's working directory, and a reply must not wait for a file server. */
	if (*path && (*path != '/' || path_is_remote(path)))
		return;
	streams_name(&from->name, at->sun_path, len);
	/*
	 * The sender may have replaced the file, or the path may refer to another mount namespace. Trust
	 * the owner and mode only if it is a socket.
	 */
	file = *path && *app ? open_sender(app, &(struct caller){.name = from->name}) : -1;
	if (file == -EREMOTE)
		from->name = (struct streams_name){};
	if (!*path || (*app ? fstat(file, &st) : lstat(path, &st)) < 0 || !S_ISSOCK(st.st_mode))
		return;
	from->mode = st.st_mode & ACCESSPERMS;
	from->uid = known ? from->uid : st.st_uid;
	from->gid = known ? from->gid : st.st_gid;
}

bool dgrams_expect(const char *app, const struct streams_name *name, int sock, const struct dgram_sender *s)
{
	struct dgram_from from;
	struct endpoint *h;

	note_from(&from, "", &s->at, s->len, &(struct ucred){0});
	h = add_sender(&(struct dgram_inlet){sock, name, "", app, requests_node}, &from);
	if (!h)
		return false;
	h->pushed_ms = loop_now();
	h->is_presumed = true;
	endpoint_become(h, ENDPOINT_TAKEN);
	return true;
}

int dgrams_receive(const struct dgram_inlet *in, int flags, struct dgram *d)
{
	static char data[MESSAGE_MAX];
	struct sockaddr_un at = {0};
	socklen_t len = sizeof(at);
	struct ucred who = {0};
	ssize_t n = receive_from(in->sock, data, sizeof(data), flags, &at, &len, &who);

	if (n < 0)
		return (int)n;
	*d = (struct dgram){.pid = who.pid, .data = data, .len = (size_t)n};
	note_from(&d->from, in->client, &at, len, &who);
	return 0;
}

static int relay(const struct dgram_inlet *in, uint32_t inode, const struct dgram *d)
{
	struct endpoint *h = find(in, inode, &d->from) ?: add_sender(in, &d->from);

	if (!h)
		return -ENOMEM;
	messages_add(&h->out.kept, d->data, d->len);
	h->sender_pid = d->pid;
	h->is_presumed = false;
	h->pushed_ms = loop_now();
	endpoint_due(h);
	return 0;
}

void dgrams_relay(const struct dgram_inlet *in, const struct dgram *d)
{
	relay(in, inode_of(in->sock), d);
}

/* Read one datagram. Return 0, -EAGAIN if there is none, or another -errno. */
static int read_one(const struct dgram_inlet *in, uint32_t inode)
{
	struct dgram d;

	return dgrams_receive(in, 0, &d) ?: relay(in, inode, &d);
}

bool dgrams_read(const struct dgram_inlet *in)
{
	const uint32_t inode = inode_of(in->sock);

	for (int i = 0; i < ROUND; i++) {
		if (!has_room(inode) || could_overtake(in->sock, inode) ||
		    (*in->client && listener_has_earlier_datagrams(away_app_home_of(in->client), in->name))) {
			must_poll = true;
			next_poll_ms = MIN(next_poll_ms, loop_now() + POLL_MS);
			return false;
		}
		if (read_one(in, inode) == -EAGAIN)
			break;
	}
	return true;
}

bool dgrams_are_in_flight(uint32_t inode)
{
	const struct endpoint *h = LIST_FIRST(&senders);

	while (h && !(is_to(h, inode) && h->out.kept.len))
		h = LIST_NEXT(h, of_senders);
	return h;
}

bool dgrams_take_unsent(int inlet, dgram_taker_fn *take, void *arg)
{
	const uint32_t inode = inode_of(inlet);
	struct endpoint *h;

	LIST_FOREACH(h, &senders, of_senders) {
		for (struct bytes *b = &h->out.kept; is_to(h, inode) && b->len;) {
			const size_t len = messages_first(b->data, b->len);

			if (h->is_called ||
			    !take(arg, &h->dgrams->from, b->data + MESSAGE_HEAD, len - MESSAGE_HEAD))
				return false;
			bytes_drop(b, len);
		}
	}
	return true;
}

void dgrams_leave_inlet(int inlet)
{
	const uint32_t inode = inode_of(inlet);
	struct endpoint *h;

	LIST_FOREACH(h, &senders, of_senders) {
		if (h->inode != inode)
			continue;
		endpoint_replace_socket(h, socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
		h->lacks_inlet = true;
	}
}

void dgrams_read_all(const struct dgram_inlet *in)
{
	const uint32_t inode = inode_of(in->sock);

	for (int n = 0; n < ENDPOINTS_MAX && read_one(in, inode) != -EAGAIN; n++)
		;
}

/* The endpoints let go of the socket at once, because it would accept datagrams for as long as one of them lasts. */
void dgrams_close(const struct dgram_inlet *in)
{
	const uint32_t inode = inode_of(in->sock);
	struct endpoint *h;

	dgrams_read_all(in);
	LIST_FOREACH(h, &senders, of_senders) {
		if (!is_to(h, inode))
			continue;
		endpoint_push(h);
		endpoint_break(h);
		endpoint_replace_socket(h, socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
	}
}

/* ---- on the sender's node: replies ---- */

struct reply_address {
	struct sockaddr_un at;
	socklen_t len;
	int file; /* owned; -1 unless the path exists only in an application's mount namespace */
};

static void reply_address_end(struct reply_address *a)
{
	close_fd(&a->file);
}

/* The lookup uses the sender's credentials, because the sender controls the path. */
static struct reply_address reply_address(const struct endpoint *h)
{
	const struct streams_name *name = &h->dgrams->from.name;
	struct reply_address a = {{.sun_family = AF_UNIX}, (socklen_t)(PATH_OFFSET + name->len), -1};
	struct caller sender;

	if (!*h->sender_app || !*name->text) {
		memcpy(a.at.sun_path, name->text, name->len);
		return a;
	}
	sender = *h->dgrams;
	sender.name = *name;
	a.file = open_sender(h->sender_app, &sender);
	strcpy(a.at.sun_path, fd_path(a.file).text);
	a.len = sizeof(a.at);
	return a;
}

/* Return 0 if the sender's socket is unconnected, EPERM if it is connected, or another errno. */
static int probe_sender(const struct endpoint *h)
{
	_cleanup_(reply_address_end) struct reply_address to = reply_address(h);
	_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	return connect(fd, (const struct sockaddr *)&to.at, to.len) < 0 ? errno : 0;
}

static size_t send_replies(const struct endpoint *h, int sock, const struct endpoint *source)
{
	_cleanup_(reply_address_end) struct reply_address to = reply_address(h);
	const struct bytes *b = &source->in.waits;
	size_t done = 0, len;
	/*
	 * Send with the application's credentials, because the sender chose the name, and it may now refer
	 * to a socket that the application must not reach.
	 */
	int err = identity_take(h->dgrams->uid, h->dgrams->gid, &h->dgrams->gid, 1);

	while (!err && (len = messages_first(b->data + done, b->len - done)) && len <= b->len - done) {
		ssize_t n = deliver_to(sock, b->data + done + MESSAGE_HEAD, len - MESSAGE_HEAD,
				       source->in_author, &to.at, to.len);

		if (n == -EAGAIN)
			break;
		done += len; /* if the sender has gone, the reply is dropped as usual */
	}
	identity_restore();
	return done;
}

/* The sender may have connected to another server since its request. */
static bool has_path_of_server(const struct endpoint *h, int sock)
{
	_close_ int own = unix_path_open(sock), wanted = call_open_file(h->sender_app, h->dgrams);
	struct stat a, b;

	return fstat(own, &a) == 0 && fstat(wanted, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int copy_known_peer(struct endpoint *h)
{
	_close_ int sock = h->sender_peer ? holders_copy_socket(h->sender_peer, &h->peer_holder) : -1;

	if (sock >= 0 && has_path_of_server(h, sock))
		return take_fd(sock);
	h->sender_peer = 0;
	return -1;
}

/* This lists all sockets of the node, and may search all its processes. */
static int search_peer(struct endpoint *h)
{
	_cleanup_(reply_address_end) struct reply_address to = reply_address(h);

	h->sender_peer = dgram_sender_peer(&h->dgrams->from.name, to.file < 0 ? 0 : inode_of(to.file));
	h->peer_holder = getpid();
	return copy_known_peer(h);
}

/* A connected sender accepts replies only from its peer, which since its migration is an inlet or the server's own socket. */
static int borrow_peer_of_sender(struct endpoint *h)
{
	int sock = copy_known_peer(h);

	if (sock < 0)
		sock = search_peer(h);
	if (sock >= 0 && h->peer_holder == getpid())
		join_inlet(h, sock);
	return sock;
}

/*
 * Replies must come from the name that the server has bound, although the sender may have used a link or a later path. A socket
 * that is connected, here to itself, is not listed as a server.
 */
static void take_name_of_server(const struct endpoint *h)
{
	struct streams_name used = h->dgrams->name;
	struct unix_socket_connect_address own;
	socklen_t len = sizeof(own.un);
	struct name_server server;

	if (getpeername(h->watch.fd, (struct sockaddr *)&own.un, &len) == 0)
		return;
	used.type = SOCK_DGRAM;
	server = view_find_server(away_app_home_of(h->sender_app), &used);
	if (server.bound && *server.bound == '/')
		streams_name(&server.name, server.bound, strlen(server.bound));
	sender_name_show(h->watch.fd, &(struct dgram_from){.name = server.name});
	own = unix_socket_get_connect_address(h->watch.fd);
	(void)!connect(h->watch.fd, (struct sockaddr *)&own.un, own.len);
	close_fd(&own.file);
}

/* CRIU may have read the socket of a sender that is leaving. */
static ssize_t answer(struct endpoint *h, const struct endpoint *source)
{
	_close_ int peer = -1;
	size_t done = 0;

	if (!sender_leaves(h)) {
		peer = h->lacks_inlet && probe_sender(h) == EPERM ? borrow_peer_of_sender(h) : -1;
		if (peer < 0 && h->lacks_inlet)
			take_name_of_server(h);
		done = send_replies(h, peer < 0 ? h->watch.fd : peer, source);
	}
	if (!done)
		next_poll_ms = MIN(next_poll_ms, loop_now() + POLL_MS);
	return done ? (ssize_t)done : -EAGAIN;
}

static bool is_same_name(const struct streams_name *a, const struct streams_name *b)
{
	return a->len == b->len && !memcmp(a->text, b->text, a->len);
}

/* Return the endpoint whose requests the datagrams of `c` answer, or NULL. */
static struct endpoint *find_requester(const char *app, const struct caller *c)
{
	struct endpoint *h = LIST_FIRST(&senders);

	while (h &&
	       !(is_open(h) && !strcmp(h->sender_app, app) && is_same_name(&h->dgrams->from.name, &c->name) &&
		 is_same_name(&h->dgrams->name, &c->from.name)))
		h = LIST_NEXT(h, of_senders);
	return h;
}

ssize_t dgrams_answer(struct endpoint *h)
{
	struct endpoint *requester =
		endpoint_is_shared(h) ? h : find_requester(h->app ? h->app->name : "", h->dgrams);

	return requester ? answer(requester, h) : -EPERM;
}

/* ---- on the sender's node: its migration ---- */

/* CRIU connects a sender to the target's proxy socket by its path. One that is connected to an alias stays here. */
static bool follows_sender(const struct endpoint *h)
{
	const int err = h->dgrams->from.name.len && is_open(h) ? probe_sender(h) : ENOENT;
	_close_ int file = err == EPERM ? unix_path_open(h->watch.fd) : -1;

	return !err || file >= 0;
}

struct endpoint *dgrams_next_to_migrate(const char *app)
{
	struct endpoint *h = LIST_FIRST(&senders);

	while (h && (strcmp(h->sender_app, app) || !follows_sender(h)))
		h = LIST_NEXT(h, of_senders);
	return h;
}

void dgrams_arrive(struct endpoint *h)
{
	link_sender(h, h->app->name);
	h->lacks_inlet = true;
	if (!h->is_called)
		h->caller = memcpy(must(malloc(sizeof(*h->caller))), h->dgrams, sizeof(*h->caller));
}

/* ---- on the server's node ---- */

int dgrams_open(const char *app, const struct caller *c, bool at_home, int connected)
{
	_close_ int fd = connected;

	if (fd == -EPERM && find_requester(app, c)) /* see dgrams_answer() */
		return socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return fd;
	if (!at_home) /* on the home node, the name belongs to the real sender */
		sender_name_take(app, fd, &c->from);
	else if (strcmp(away_app_home_of(app), requests_node))
		sender_name_show(fd, &c->from);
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

/* Remove the credentials from the end of the input, and record them as the authors of its messages. */
static int take_senders(struct saved_state *p, size_t n)
{
	struct bytes *b = &p->in.waits;
	struct ucred who;

	if (n > b->len / sizeof(who))
		return -EINVAL;
	b->len -= n * sizeof(who);
	for (size_t i = 0, at = 0; i < n && at < b->len;
	     i++, at += messages_first(b->data + at, b->len - at)) {
		memcpy(&who, b->data + b->len + i * sizeof(who), sizeof(who));
		authors_change(&p->in.authors, &p->in_author, at, (struct user){who.uid, who.gid});
	}
	return 0;
}

/*
 * Use an orphaned endpoint that closes after these datagrams. They are delivered as the application reads
 * them, or discarded if the restore fails.
 */
int dgrams_unread(const char *app, const struct streams_name *name, int sock, size_t senders, int file)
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
	int err = c ? read_whole(file, &p.in.waits) ?: take_senders(&p, senders) : -ENOMEM;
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
	fd = dgrams_open(h->app ? h->app->name : "", h->dgrams, at_home,
			 call_socket(h->app ? h->app->name : "", h->dgrams, &h->attempt));
	if (fd == -EAGAIN) {
		any_reaching = true;
		next_poll_ms = MIN(next_poll_ms, loop_now() + POLL_MS);
	}
	if (fd < 0)
		return fd;
	endpoint_replace_socket(h, fd);
	h->reaches = true;
	h->nameless = false;
	return 0;
}

/* A call to a server on its home node names no application. */
static bool lacks_server(const struct endpoint *h, const char *node)
{
	return h->dgrams && h->side && h->reaches && !h->app && !strcmp(h->node, node);
}

static void note_datagram_socket(void *inodes, const struct open_socket *s)
{
	char key[INODE_KEY];

	if (s->family == AF_UNIX && s->type == SOCK_DGRAM)
		json_object_set_new(inodes, inode_key((uint32_t)s->inode, key), json_true());
}

/* Return the set of the inodes. */
static json_t *list_datagram_sockets(const char *app)
{
	FILE *processes = app_open_processes(app);
	json_t *inodes = json_object();

	for (int pid; processes && fscanf(processes, "%d", &pid) == 1;)
		open_sockets_each(pid, note_datagram_socket, inodes);
	if (processes)
		fclose(processes);
	return inodes;
}

void dgrams_attribute(const char *app, const char *node)
{
	json_auto_t *inodes = nullptr;
	char key[INODE_KEY];
	struct endpoint *h;
	ino_t server;

	LIST_FOREACH(h, &endpoints, of_all) {
		if (!lacks_server(h, node) || unix_peer(h->inode, &server) < 0)
			continue;
		inodes = inodes ?: list_datagram_sockets(app);
		if (json_object_get(inodes, inode_key((uint32_t)server, key)))
			endpoint_set_app(h, app);
	}
}

/* ---- periodic cleanup ---- */

/* Has the sender closed its socket? Its name must then be released on the application's node too. */
static bool sender_has_closed(const struct endpoint *h)
{
	const int err = h->dgrams->from.name.len ? probe_sender(h) : 0;

	return err == ECONNREFUSED || err == ENOENT;
}

static bool is_only_way_back(const struct endpoint *h)
{
	const struct streams_name *name = &h->dgrams->from.name;

	return name->len && !h->is_presumed &&
	       (!sender_name_is_relayed(h->sender_app, *name) || probe_sender(h) == EPERM);
}

/* A server on this node needs no relay. If the sender has come to it, the last replies may still be on their way. */
static bool has_local_server(const struct endpoint *h, int64_t now_ms)
{
	if (h->lacks_inlet)
		return h->receives && h->by->is_local && now_ms - h->pushed_ms > IDLE_POLL_MS;
	return h->peer && h->peer->here;
}

static bool is_over(const struct endpoint *h, int64_t now_ms)
{
	return !h->out.kept.len && !h->in.waits.len && !sender_leaves(h) &&
	       (has_local_server(h, now_ms) || (now_ms - h->pushed_ms > IDLE_MS && !is_only_way_back(h)) ||
		sender_has_closed(h));
}

/* Close finished endpoints and retry blocked replies. Return true if any reply is still blocked. */
static bool poll_senders(int64_t now_ms)
{
	bool waits = false;
	struct endpoint *h;

	LIST_FOREACH(h, &senders, of_senders) {
		if (!endpoint_flows(h->state))
			continue;
		if (!h->out.end && is_over(h, now_ms))
			endpoint_break(h);
		if (h->in.waits.len)
			endpoint_due(h);
		waits |= h->in.waits.len;
	}
	return waits;
}

static void retry_reaching(void)
{
	struct endpoint *h;

	if (!any_reaching)
		return;
	any_reaching = false;
	LIST_FOREACH(h, &endpoints, of_all)
		if (h->dgrams && h->side && !h->reaches)
			endpoint_due(h);
}

int64_t dgrams_turn(int64_t now_ms)
{
	bool waits;

	must_poll |= endpoints_dgrams > 0;
	if (!must_poll)
		return INT64_MAX;
	if (now_ms < next_poll_ms)
		return next_poll_ms;
	must_poll = endpoints_dgrams > 0;
	waits = any_reaching;
	retry_reaching();
	waits |= listeners_resume();
	waits |= proxy_listeners_resume();
	waits |= shared_names_resume();
	waits |= poll_senders(now_ms);
	next_poll_ms = now_ms + (waits ? POLL_MS : IDLE_POLL_MS);
	return next_poll_ms;
}
