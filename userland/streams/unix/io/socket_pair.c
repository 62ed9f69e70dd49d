// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/io/socket_pair.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "ckpt/external/listener_make.h"
#include "ckpt/sockets/state_int.h"
#include "ckpt/sockets/unix/peer_identity.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/io/identity.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/listen/listener.h"

constexpr uint32_t AUTOMATIC_LEN = 6; /* of the abstract names that the kernel chooses */

struct party socket_peer_party(int sock)
{
	_free_ struct unix_peer_credentials *id = must(peercred_read_from_socket(sock));
	struct party p = {.user = {id->uid, id->gid}, .name = socket_name(sock, getpeername)};

	for (uint32_t i = 0; i < id->n_groups; i++)
		id->groups[i] = htobe32(id->groups[i]);
	bytes_add(&p.groups, id->groups, id->n_groups * sizeof(*id->groups));
	return p;
}

/* ---- the steps that run in a child process; see as_user.h ---- */

struct pair {
	int type;
	const struct party *server, *client;
	int accepted, connected;
	int held;		   /* a listener that has the server's abstract name, or -1 */
	struct streams_name alias; /* of the new listener, if that name is in use */
};

static int become(const struct party *p)
{
	static gid_t groups[NGROUPS_MAX];
	const size_t n = MIN(p->groups.len / sizeof(*groups), NGROUPS_MAX);

	for (size_t i = 0; i < n; i++) {
		memcpy(&groups[i], p->groups.data + i * sizeof(*groups), sizeof(*groups));
		groups[i] = be32toh(groups[i]);
	}
	identity_restore();
	return identity_take(p->user.uid, p->user.gid, groups, n);
}

/* An accepted socket has its listener's abstract name without occupying it, so such a name is the best for the server's end. */
static enum { UNNAMED, AUTOMATIC, PATH, ABSTRACT } rank(const struct streams_name *name)
{
	return !name->len ? UNNAMED : *name->text ? PATH : name->len == AUTOMATIC_LEN ? AUTOMATIC : ABSTRACT;
}

/* The datagrams to an abstract name must reach the socket that has stayed on its node, so the name itself remains free. */
static void name_datagram_socket(int fd, const struct streams_name *name)
{
	if (rank(name) == PATH)
		unix_bind_name_only(fd, name);
	else if (name->len)
		alias_bind(fd, name);
}

static void name_client(const struct pair *p)
{
	identity_restore();
	if (p->type == SOCK_DGRAM)
		name_datagram_socket(p->connected, &p->client->name);
	else if (rank(&p->client->name) == ABSTRACT ||
		 unix_bind_name_only(p->connected, &p->client->name) == -EADDRINUSE)
		alias_bind(p->connected, &p->client->name);
}

static int open_listener(struct pair *p)
{
	static const struct sockaddr any = {.sa_family = AF_UNIX};
	_close_ int fd = socket(AF_UNIX, p->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	const int err = unix_bind_name_only(fd, &p->server->name);

	if (err == -EADDRINUSE)
		p->alias = alias_bind(fd, &p->server->name);
	if (err && !p->alias.len && bind(fd, &any, sizeof(any.sa_family)) < 0)
		return -1;
	return become(p->server) < 0 || listen(fd, 0) < 0 ? -1 : take_fd(fd);
}

static int connect_client(const struct pair *p, int listener)
{
	struct unix_socket_connect_address to;
	_close_ int fd = -1;
	bool has_failed;

	identity_restore();
	to = unix_socket_get_connect_address(listener);
	if (p->alias.len) { /* getsockname() has reported the other socket's name */
		memcpy(to.un.sun_path, p->alias.text, p->alias.len);
		to.len = (socklen_t)sizeof(to.un.sun_family) + p->alias.len;
	}
	has_failed = become(p->client) < 0 ||
		     (fd = socket(AF_UNIX, p->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)) < 0 ||
		     connect(fd, (struct sockaddr *)&to.un, to.len) < 0 || fcntl(fd, F_SETFL, 0) < 0;
	close_fd(&to.file);
	return has_failed ? -1 : take_fd(fd);
}

/* Any local program can connect to an abstract name, so the server's end must prove to be connected to this process. */
static int connect_pair(struct pair *p)
{
	_close_ int listener = open_listener(p), client = listener < 0 ? -1 : connect_client(p, listener),
		    server = -1;
	struct ucred peer = {};

	if (client < 0 || become(p->server) < 0 ||
	    (server = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC)) < 0 ||
	    getsockopt(server, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) < 0 ||
	    peer.pid != gettid())
		return -ECONNABORTED;
	p->accepted = take_fd(server);
	p->connected = take_fd(client);
	return 0;
}

static int make_equal_pair(struct pair *p)
{
	int fds[2];

	if (become(p->server) < 0 || socketpair(AF_UNIX, p->type | SOCK_CLOEXEC, 0, fds) < 0)
		return -errno;
	p->accepted = fds[0];
	p->connected = fds[1];
	identity_restore();
	if (p->type == SOCK_DGRAM)
		name_datagram_socket(p->accepted, &p->server->name);
	else
		unix_bind_name_only(p->accepted, &p->server->name);
	return 0;
}

/* Return the PID that the accepted socket reports, or -errno. */
static int connect_to_held(void *pair)
{
	struct pair *p = pair;

	if ((p->connected = connect_client(p, p->held)) < 0)
		return -ECONNREFUSED;
	name_client(p);
	return gettid();
}

static bool have_same_credentials(const struct party *a, const struct party *b)
{
	return !memcmp(&a->user, &b->user, sizeof(a->user)) && a->groups.len == b->groups.len &&
	       (!a->groups.len || !memcmp(a->groups.data, b->groups.data, a->groups.len));
}

static int make_in_child(void *pair)
{
	struct pair *p = pair;
	const bool needs_listener = p->type != SOCK_DGRAM &&
				    (!have_same_credentials(p->server, p->client) ||
				     (p->server->name.len && !*p->server->name.text));
	const int err = needs_listener ? connect_pair(p) : make_equal_pair(p);

	if (!err)
		name_client(p);
	return err;
}

/* An abstract name cannot be bound twice, and CRIU could not dump a socket from another network namespace. */
static bool make_through_held_listener(struct pair *p)
{
	struct streams_name name = p->server->name;
	pid_t pid;

	name.type = (uint32_t)p->type;
	p->held = p->type == SOCK_DGRAM || *name.text ? -1 : listener_find_idle(&name, p->server->user);
	pid = p->held < 0 ? -1 : as_user(0, 0, nullptr, 0, connect_to_held, p);
	p->accepted = pid < 0 ? -1 : listener_accept_own(p->held, pid);
	if (p->accepted < 0) {
		close_fd(&p->connected);
		return false;
	}
	setsockopt(p->accepted, SOL_SOCKET, SO_PASSCRED, &(int){0}, sizeof(int));
	accept_descriptors(p->accepted, true);
	return true;
}

int socket_pair_make(int type, const struct party *const parties[2], int fds[2])
{
	const bool server = type == SOCK_DGRAM || rank(&parties[1]->name) >= rank(&parties[0]->name);
	struct pair p = {type, parties[server], parties[!server], -1, -1};
	const int err = make_through_held_listener(&p) ? 0 : as_user(0, 0, nullptr, 0, make_in_child, &p);

	fds[server] = p.accepted;
	fds[!server] = p.connected;
	return err;
}
