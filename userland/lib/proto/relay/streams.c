/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Client for ssi-streams; see streams.h. This file is also linked into the library preloaded into CRIU, so
 * it must not depend on the rest of userland/lib.
 */
#include "userland/lib/proto/relay/streams.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"

#define FDS_MAX		2
#define REPLY_TIMEOUT_S 5 /* reply timeout in seconds; ssi-streams itself never blocks */

static int open_socket(int flags)
{
	const struct sockaddr_un at = {.sun_family = AF_UNIX, .sun_path = STREAMS_SOCKET};
	const struct timeval limit = {.tv_sec = REPLY_TIMEOUT_S};
	_close_ int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | flags, 0);

	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) < 0 ||
	    connect(fd, (const struct sockaddr *)&at, sizeof(at)) < 0)
		return -errno;
	return take_fd(fd);
}

static int recv_reply(int from, int *got)
{
	int32_t answer = 0;
	ssize_t n = fdpass_recv(from, &answer, sizeof(answer), got, got != nullptr, 0);

	return n == sizeof(answer) ? answer : n < 0 ? (int)n : -ECONNRESET;
}

static int send_request(int to, const struct streams_request *rq, const int *fds, int n)
{
	ssize_t sent = fdpass_send(to, rq, sizeof(*rq), fds, n, 0);

	return sent < 0 ? (int)sent : 0;
}

static struct streams_request request(enum streams_op op, const char *app, uint32_t inode, const char *node)
{
	struct streams_request rq = {.version = STREAMS_VERSION, .op = op, .inode = inode};

	snprintf(rq.app, sizeof(rq.app), "%s", app);
	snprintf(rq.node, sizeof(rq.node), "%s", node);
	return rq;
}

int streams_ask(enum streams_op op, const char *app, uint32_t inode, const int *fds, int n, int *got)
{
	const struct streams_request rq = request(op, app, inode, "");
	_close_ int to = open_socket(0);

	return to < 0 ? to : send_request(to, &rq, fds, n) ?: recv_reply(to, got);
}

static int request_with_node(enum streams_op op, const char *app, const char *node, uint32_t inode, int fd)
{
	const struct streams_request rq = request(op, app, inode, node ? node : "");
	_close_ int to = open_socket(0);

	return to < 0 ? to : send_request(to, &rq, &fd, fd >= 0) ?: recv_reply(to, nullptr);
}

void streams_went(const char *app, const char *node)
{
	request_with_node(STREAMS_WENT, app, node, 0, -1);
}

int streams_here(const char *node, enum streams_mode mode, bool away)
{
	return request_with_node(STREAMS_HERE, streams_mode_names[mode], node, away, -1);
}

int streams_here_begin(const char *node, enum streams_mode mode, bool away)
{
	const struct streams_request rq = request(STREAMS_HERE, streams_mode_names[mode], away, node);
	_close_ int to = open_socket(SOCK_NONBLOCK);

	return to < 0 ? to : send_request(to, &rq, nullptr, 0) ?: take_fd(to);
}

/* Sends a request and keeps the connection open. Returns its fd or -errno. */
static int request_keep_open(enum streams_op op, const char *app, const char *node, uint32_t inode, int fd)
{
	const struct streams_request rq = request(op, app, inode, node);
	_close_ int to = open_socket(0);
	int err = to < 0 ? to : send_request(to, &rq, &fd, fd >= 0) ?: recv_reply(to, nullptr);

	return err < 0 ? err : take_fd(to);
}

int streams_guest(const char *app, const char *home, bool home_only, int cgroup)
{
	return request_keep_open(STREAMS_GUEST, app, home, !home_only, cgroup);
}

bool streams_is_job_server(const char *path)
{
	return strstr(path, "/GMfifo");
}

bool streams_is_listening(void)
{
	_close_ int to = open_socket(SOCK_NONBLOCK);

	return to >= 0 || to == -EAGAIN;
}

bool streams_is_loading(void)
{
	struct flock probe = {.l_type = F_RDLCK};
	_close_ int lock = open(STREAMS_LOCK, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

	return lock >= 0 && fcntl(lock, F_OFD_GETLK, &probe) == 0 && probe.l_type != F_UNLCK;
}

int streams_filtered(const char *app)
{
	return request_keep_open(STREAMS_FILTERED, app, "", 0, -1);
}

static int send_nonblocking(const struct streams_request *rq, int fd)
{
	_close_ int to = open_socket(SOCK_NONBLOCK);

	return to < 0 ? to : send_request(to, rq, &fd, fd >= 0);
}

static int request_with_name(enum streams_op op, const char *app, const char *home, uint32_t inode,
			     const struct streams_name *name, int sock)
{
	struct streams_request rq = request(op, app, inode, home);
	_close_ int to = open_socket(0);

	rq.name = *name;
	return to < 0 ? to : send_request(to, &rq, &sock, sock >= 0) ?: recv_reply(to, nullptr);
}

int streams_listens(const char *app, const char *home, const struct streams_name *name, int sock)
{
	return request_with_name(STREAMS_LISTENS, app, home, 0, name, sock);
}

int streams_stands_in(const char *app, const char *home, const struct streams_name *name, int sock)
{
	return request_with_name(STREAMS_STANDS_IN, app, home, 0, name, sock);
}

int streams_expects(const char *app, const struct streams_name *name)
{
	return request_with_name(STREAMS_EXPECTS, app, "", 0, name, -1);
}

int streams_arrives(const char *app, const char *home, uint32_t inode, const struct streams_name *name,
		    int sock)
{
	return request_with_name(STREAMS_ARRIVES, app, home, inode, name, sock);
}

int streams_unread(const char *app, const struct streams_name *name, uint32_t senders, int file)
{
	return request_with_name(STREAMS_UNREAD, app, "", senders, name, file);
}

int streams_place(const char *app, const char *home, const struct streams_name *name, int *mount)
{
	struct streams_request rq = request(STREAMS_PLACE, app, 0, home);
	_close_ int to = open_socket(0);

	rq.name = *name;
	return to < 0 ? to : send_request(to, &rq, nullptr, 0) ?: recv_reply(to, mount);
}

int streams_covers(const char *app, const char *home, bool is_alone, int own, int *mount)
{
	struct streams_request rq = request(STREAMS_COVERS, app, is_alone, home);
	_close_ int to = open_socket(0);

	return to < 0 ? to : send_request(to, &rq, &own, 1) ?: recv_reply(to, mount);
}

bool streams_is_paired(int sock)
{
	struct ucred peer;

	return getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) == 0 &&
	       peer.uid != (uid_t)-1 && streams_ask(STREAMS_IS_PAIRED, "", 0, &sock, 1, nullptr) == 0;
}

int streams_hidden(const char *home, int file)
{
	return request_with_node(STREAMS_HIDDEN, "", home, 0, file);
}

int streams_alias(const char *digits, const struct streams_name *name)
{
	return request_with_name(STREAMS_ALIAS, "", digits, 0, name, -1);
}

bool streams_holds_below(const char *directory)
{
	struct streams_name name;

	return streams_name(&name, directory, strlen(directory)) &&
	       request_with_name(STREAMS_HOLDS_BELOW, "", "", 0, &name, -1) == 0;
}

bool streams_has_pipe(const char *home, const char *path)
{
	struct streams_name name;

	return streams_name(&name, path, strlen(path)) &&
	       !request_with_name(STREAMS_HAS_PIPE, "", home, 0, &name, -1);
}

bool streams_keeps_link(const char *app, const char *home, const char *path)
{
	struct streams_name name;

	return streams_name(&name, path, strlen(path)) &&
	       request_with_name(STREAMS_KEEPS_LINK, app, home, 0, &name, -1) == 0;
}

bool streams_holds(const char *app, uint32_t inode, const struct streams_name *name)
{
	return request_with_name(STREAMS_HOLDS, app, "", inode, name, -1) == 0;
}

bool streams_name(struct streams_name *name, const char *text, size_t len)
{
	if (!len || len > sizeof(name->text))
		return false;
	*name = (struct streams_name){.len = (uint32_t)len};
	memcpy(name->text, text, len);
	return true;
}

int streams_tell(enum streams_op op, const char *app, const char *node, int fd)
{
	const struct streams_request rq = request(op, app, 0, node);

	return send_nonblocking(&rq, fd);
}

int streams_tell_node(const char *node, int fd)
{
	const struct streams_request rq = request(STREAMS_PACKETS, "", 0, node);

	return send_nonblocking(&rq, fd);
}

int streams_tell_kept_out(uint32_t mark)
{
	const struct streams_request rq = request(STREAMS_KEPT_OUT, "", mark, "");

	return send_nonblocking(&rq, -1);
}

int streams_tell_here(const char *node, enum streams_mode mode, bool away)
{
	_close_ int to = streams_here_begin(node, mode, away);

	return to < 0 ? to : 0;
}

void streams_leaves(const char *app, const char *node)
{
	request_with_node(STREAMS_LEAVES, app, node, 0, -1);
}
