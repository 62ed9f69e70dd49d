/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Requests to ssi-streams, the per-node process that keeps an application's connections to local programs
 * working after a migration. It holds a proxy endpoint for each connection whose other end has left the
 * node. See userland/streams/README.md.
 *
 * Each request uses its own connection: the client sends a struct streams_request with any fds and reads
 * the reply.
 */
#ifndef SSI_STREAMS_H
#define SSI_STREAMS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "userland/lib/proto/relay/streams_mode.h"

#define STREAMS_SOCKET "/run/netssi/streams.sock"
/* ssi-streams holds this file with flock(), and also with an OFD lock until it serves requests. */
#define STREAMS_LOCK STREAMS_SOCKET ".lock"
/* Variable in CRIU's environment that names the application whose connections may be split across nodes. */
#define STREAMS_ENV "SSI_STREAMS"

/* Saved state of a socket in the image directory; %u is the socket's inode in the images. */
#define STREAMS_FILE "stream-%u"
/* Saved state of the senders of unconnected datagrams, numbered from 0. The last file is empty. */
#define STREAMS_CLOSED "stream-closed-%u"
/* Saved state of a pipe; %u is its ID at dump time. */
#define STREAMS_PIPE "pipe-%u"
/* Saved state of the application's named pipes that it does not have open, numbered from 0. The last file is empty. */
#define STREAMS_CLOSED_PIPE "closed-pipe-%u"
/* {PATH: description} for the named pipes of the home. The file is empty if there are none. */
#define STREAMS_HOME_PIPES "home-pipes"
/* For the restore: one symlink per open pipe end, which points to "ID FLAGS" (flags in octal). */
#define STREAMS_PIPE_END "pipe-end-%u"

#define STREAMS_APP_MAX	 64
#define STREAMS_NODE_MAX 64
#define STREAMS_NAME_MAX 108 /* listening socket name, as in struct sockaddr_un */
#define STREAMS_VERSION	 1
/* Mode of an empty placeholder directory, over which one from the home node is mounted. */
#define STREAMS_MADE 01755

/* The mount point of a proxy socket has the server's permissions. It is sticky and not executable, which affects no client. */
static inline mode_t streams_made_socket_mode(mode_t server)
{
	return S_IFSOCK | S_ISVTX | (server & 0666);
}

static inline bool streams_is_made_socket(mode_t mode)
{
	return mode == streams_made_socket_mode(mode);
}

/* This empty extended attribute marks the file of a proxy socket. */
#define STREAMS_PROXY_XATTR "trusted.netssi.proxy"

/* Returns true for a proxy socket or its mount point. The server replaces either when it arrives. */
static inline bool streams_is_proxy_file(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 && S_ISSOCK(st.st_mode) &&
	       (streams_is_made_socket(st.st_mode) || lgetxattr(path, STREAMS_PROXY_XATTR, nullptr, 0) == 0);
}

enum streams_op {
	/* dump: hands over a socket; fds: the socket and a file for its saved state */
	STREAMS_TAKE = 1,
	STREAMS_GIVE,	/* restore: fd: the saved state file; the reply carries a socket */
	STREAMS_LEAVES, /* before the freeze: wait briefly for the application to read in-flight data */
	STREAMS_STAYS,	/* source: the application resumes on this node */
	STREAMS_WENT,	/* source: the application now runs on another node, or has exited */
	STREAMS_RUNS,	/* target: the application is about to run */
	STREAMS_UNDONE, /* target: the restore was aborted */
	/* node-wide: sets this node's name, its mode (`app`) and whether any of its applications are away */
	STREAMS_HERE = 9,
	/*
	 * STREAMS_PART and STREAMS_MEET handle loopback TCP connections. The fd is a file with a JSON array
	 * of at most 4096 entries {"own": "127.0.0.1:40000", "other": "[::1]:5432", "node": node of the
	 * other end}. After the reply, no packets of these connections are delivered until the outcome of
	 * the migration is reported. Errors include -E2BIG and -EINVAL; on any error nothing has changed.
	 */
	STREAMS_PART, /* source, frozen but not yet dumped; fills in each "node" in the file */
	/*
	 * Target, before the restore; -EADDRINUSE: a local connection has the same addresses. `inode` is 1 if
	 * the supervisor sets LOOPBACK_MARK_RESENT on the unaccepted connections that it recreates.
	 */
	STREAMS_MEET,
	STREAMS_PACKETS, /* fd: a stream for the link to ssi-streams on `node` */
	/*
	 * The application runs here but uses the loopback of its home `node`; fd: its cgroup. `inode` is 1
	 * if the node's mode applies, and 0 if the application uses only its home's localhost.
	 */
	STREAMS_GUEST,
	/*
	 * Node-wide: writes everything that ssi-streams holds to the passed file, as a JSON array with one
	 * entry per line. See userland/streams/listing.h.
	 */
	STREAMS_LIST,
	/*
	 * Source, while frozen: hands over the application's listening or datagram socket `name`, passed as
	 * an fd. `node` is the home node. Another node holds a datagram socket only for its applications, and
	 * otherwise fails with -EALREADY. With -EBUSY, the socket is held, but the target's clients could overtake its backlog.
	 */
	STREAMS_LISTENS,
	/* target: is the listener `name` held here? If so, STREAMS_GIVE can request it by `inode` */
	STREAMS_HOLDS,
	STREAMS_ENDED, /* the application has exited, on any node */
	/*
	 * Like STREAMS_TAKE, for a pipe that the application reads and other processes write (READ), or the
	 * reverse (WRITTEN). The fds include both ends of the pipe.
	 */
	STREAMS_TAKE_READ,
	STREAMS_TAKE_WRITTEN,
	/* fd: a file that receives the uint32_t IDs of the application's pipes proxied here */
	STREAMS_PIPES,
	/*
	 * Node-wide: `inode` identifies the current set of excluded nodes and revoked keys. When the value
	 * changes, all links to other nodes are re-established.
	 */
	STREAMS_KEPT_OUT,
	/*
	 * Target, before the restore: passes a listening proxy socket for the socket `name` on the home
	 * node `node`. Without an fd, the request only checks whether this is possible, and keeps the mount
	 * points of `name` from being removed. Fails with -EALREADY if this is the home node.
	 */
	STREAMS_STANDS_IN,
	/* node-wide: this node has left the cluster; ssi-streams closes everything and exits */
	STREAMS_LEFT = STREAMS_STANDS_IN + 2,
	/*
	 * Target, before the restore: passes a file of datagrams that the application had not read on the
	 * source node, each as a be32 length and the data. The struct ucred of the first `inode` senders follow.
	 * The datagrams are queued on the held socket `name` when the application resumes.
	 */
	STREAMS_UNREAD,
	/* filters inspect its connections, so use kernel forwarding for idle ones too; may return -ESRCH */
	STREAMS_FILTERED,
	/*
	 * Target, before the restore: passes a new listening socket `name`, which STREAMS_GIVE can request by
	 * `inode`. `node` is the home node. Without an fd, the request only checks whether this is possible.
	 */
	STREAMS_ARRIVES = STREAMS_FILTERED + 4,
	/*
	 * Away from the home node: passes a file that lists the application's sockets
	 * (ckpt/external/own_sockets.h). Without an fd, the request only checks whether this is possible.
	 * Fails with -EAGAIN during a migration.
	 */
	STREAMS_SERVES,
	STREAMS_NAMES, /* node-wide: netd has replaced SOCKET_NAMES_VIEW */
	/*
	 * What must the application find at the path `name` of its home `node`? On success, a proxy socket. If the server runs
	 * on this node, the reply carries a detached mount of its socket to put on top. -EALREADY means that the path must
	 * stay as it is, -ECONNREFUSED that it must be a plain stale file, and -ESTALE that it must be removed.
	 * -EADDRINUSE means that it has no server, but must hide a socket of this node.
	 */
	STREAMS_PLACE,
	STREAMS_PLACED, /* the supervisor has acted on all answers to STREAMS_PLACE */
	/* fd: a file that receives {PATH: inode} for this node's sockets that do not belong to the home `node` */
	STREAMS_HIDDEN,
	STREAMS_HOLDS_BELOW, /* is a socket in the directory `name` held for an application that has left? */
	STREAMS_IN_ORDER, /* fails with -EBUSY if datagrams could overtake the frozen application's unread ones */
	/*
	 * Source, after the migration: `name` is a symlink of the application, whose home is `node`. On success, clients
	 * need it, and ssi-streams will remove it.
	 */
	STREAMS_KEEPS_LINK,
	STREAMS_HAS_PIPE, /* does the named pipe `name` on this node belong to the home `node`? */
	/*
	 * Source, while frozen: succeeds if the named pipe in the fd can have its path on other nodes. If `inode` is 1, the
	 * application has created it, and takes it along unless another program reads it.
	 */
	STREAMS_CLAIM_PIPE,
	/* The fd is a file of STREAMS_CLOSED_PIPE. Taking fails with -ENODATA after the last pipe. */
	STREAMS_TAKE_CLOSED_PIPE,
	STREAMS_GIVE_CLOSED_PIPE,
	/* The fd is the file STREAMS_HOME_PIPES. */
	STREAMS_TAKE_HOME_PIPES,
	STREAMS_GIVE_HOME_PIPES,
	/*
	 * fd: the application's HOME_NAMES_TMPFS; `node` is its home. If that is still empty and another application of the
	 * home is here, the reply carries a detached mount of that one's, which must replace it. If `inode` is 1, the
	 * application neither gets another's file system nor gives its own.
	 */
	STREAMS_COVERS,
	STREAMS_ALIAS, /* the alias that ends with the digits in `node` stands for the abstract name `name` */
	STREAMS_IS_PAIRED, /* is the datagram socket in the fd one of a pair that ssi-streams has created? */
	/*
	 * Source, while frozen: fails with -EINPROGRESS until the named pipes on other nodes have what the application may have
	 * written to them. `inode` is 1 if the request is repeated.
	 */
	STREAMS_FLUSH_PIPES,
	STREAMS_NODE_SOCKETS, /* node-wide; fd: a file that receives the result of home_sockets_list_node() */
	/*
	 * Target: the listening socket `name` is about to arrive, so this node keeps its new calls. Fails with -EINPROGRESS until
	 * the source has rejected the earlier ones.
	 */
	STREAMS_EXPECTS,
};

/* The byte in which ssi-streams asks a supervisor for STREAMS_SERVES, on the connection of STREAMS_GUEST. */
#define STREAMS_ASK_SERVES 's'

/* Name of a listening socket: a path without symlinks, or an abstract name, which starts with a NUL byte. */
struct streams_name {
	uint32_t type; /* SOCK_* or 0 for any; each type has its own abstract namespace */
	uint32_t len;
	char text[STREAMS_NAME_MAX];
};

struct streams_request {
	uint32_t version, op;
	uint32_t inode; /* TAKE, GIVE, HOLDS: inode in the images. HERE: 1 if applications are away */
	char app[STREAMS_APP_MAX];
	/*
	 * WENT: the application's new node, or "" if none. LEAVES: the target node, or "" if unknown. Also
	 * used by HERE, LISTENS, PACKETS and GUEST.
	 */
	char node[STREAMS_NODE_MAX];
	struct streams_name name; /* LISTENS, HOLDS, STANDS_IN, UNREAD */
};

/* A reply ends after `error` unless the next member is set. */
struct streams_reply {
	int32_t error;
	uint32_t recreates_pending; /* HERE: 1 if this kernel can recreate unaccepted loopback TCP connections */
};

/*
 * Sends a request with `n` fds and waits for the reply. If `got` is not NULL, it receives the fd in the
 * reply. Returns 0 or -errno. -ENOENT and -ECONNREFUSED can mean that ssi-streams is not running, so
 * nothing is held on this node.
 */
int streams_ask(enum streams_op op, const char *app, uint32_t inode, const int *fds, int n, int *got);
/* Sends STREAMS_WENT. `node` is NULL if the application no longer runs anywhere. */
void streams_went(const char *app, const char *node);
/* Sends STREAMS_LEAVES. */
void streams_leaves(const char *app, const char *node);
/*
 * Sends STREAMS_HERE. `away` is true if applications first started on this node now run elsewhere. Returns
 * like streams_ask().
 */
int streams_here(const char *node, enum streams_mode mode, bool away);
/* The same without blocking. Returns an fd that becomes readable with the reply, or -errno. */
int streams_here_begin(const char *node, enum streams_mode mode, bool away);
/*
 * Sends STREAMS_GUEST, which stays in effect while the returned fd is open. The fd reports a hangup when
 * ssi-streams exits. Returns -errno on failure (-EALREADY if this is the home node).
 */
int streams_guest(const char *app, const char *home, bool home_only, int cgroup);
/* Is this the named pipe of GNU make? Only its own processes use it, so it migrates with them and is not relayed. */
bool streams_is_job_server(const char *path);
bool streams_is_listening(void);
/* True while ssi-streams loads its BPF programs. On a busy node, that can take longer than a request may wait. */
bool streams_is_loading(void);
/* Sends STREAMS_FILTERED, which stays in effect while the returned fd is open. Returns -errno on failure. */
int streams_filtered(const char *app);
/* Sends STREAMS_LISTENS. Returns like streams_ask(). */
int streams_listens(const char *app, const char *home, const struct streams_name *name, int sock);
/*
 * Sends STREAMS_STANDS_IN. If `sock` is -1, only checks whether the request would be accepted. Returns like
 * streams_ask().
 */
int streams_stands_in(const char *app, const char *home, const struct streams_name *name, int sock);
/* Sends STREAMS_EXPECTS. Returns like streams_ask(). */
int streams_expects(const char *app, const struct streams_name *name);
/* Sends STREAMS_ARRIVES. `sock` may be -1. Returns like streams_ask(). */
int streams_arrives(const char *app, const char *home, uint32_t inode, const struct streams_name *name,
		    int sock);
/* Send STREAMS_PLACE and STREAMS_HIDDEN. They return like streams_ask(). */
int streams_place(const char *app, const char *home, const struct streams_name *name, int *mount);
int streams_hidden(const char *home, int file);
/* Sends STREAMS_COVERS. Returns like streams_ask(). */
int streams_covers(const char *app, const char *home, bool is_alone, int own, int *mount);
/* Send STREAMS_ALIAS, and return like streams_ask(). */
int streams_alias(const char *digits, const struct streams_name *name);
/* Sends STREAMS_IS_PAIRED if that can succeed. Such a socket reports the names of a connection on another node. */
bool streams_is_paired(int sock);
/* Sends STREAMS_HOLDS_BELOW. */
bool streams_holds_below(const char *directory);
/* Sends STREAMS_HAS_PIPE. */
bool streams_has_pipe(const char *home, const char *path);
/* Sends STREAMS_KEEPS_LINK. */
bool streams_keeps_link(const char *app, const char *home, const char *path);
/* Sends STREAMS_HOLDS. If `inode` is 0, the request is only a query. */
bool streams_holds(const char *app, uint32_t inode, const struct streams_name *name);
/* Sends STREAMS_UNREAD. Returns like streams_ask(). */
int streams_unread(const char *app, const struct streams_name *name, uint32_t senders, int file);
/* Fills in `name`. For a path, `len` excludes the NUL. Returns false if the name is empty or too long. */
bool streams_name(struct streams_name *name, const char *text, size_t len);
/*
 * Non-blocking variant of streams_ask() that does not wait for a reply. `node` may be "". Returns 0 if the
 * request was sent.
 */
int streams_tell(enum streams_op op, const char *app, const char *node, int fd);
/* Sends STREAMS_PACKETS without blocking. */
int streams_tell_node(const char *node, int fd);
/* Send STREAMS_KEPT_OUT and STREAMS_HERE without blocking. */
int streams_tell_kept_out(uint32_t mark);
int streams_tell_here(const char *node, enum streams_mode mode, bool away);

#endif
