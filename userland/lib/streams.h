/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections of an application with programs of its node that follow it: requests to ssi-streams, the process that holds on each node
 * the halves that have lost their other end there. See userland/run/streams/README.md.
 *
 * A connection for each request: a struct streams_request, with descriptors, then the answer.
 */
#ifndef SSI_STREAMS_H
#define SSI_STREAMS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STREAMS_SOCKET "/run/netssi/streams.sock"
#define STREAMS_LOCK   STREAMS_SOCKET ".lock" /* held by ssi-streams, which writes its number there, in hex */
#define STREAMS_ENV    "SSI_STREAMS" /* in CRIU's environment: the application whose connections may be parted */
#define STREAMS_FILE   "stream-%u" /* beside CRIU's images; the number is that of the socket there */
#define STREAMS_CLOSED \
	"stream-closed-%u" /* ... of connections that it had closed, counted from 0; the last one is empty */
#define STREAMS_PIPE "pipe-%u" /* ... of a pipe, by its number at the dump */
#define STREAMS_PIPE_END \
	"pipe-end-%u" /* restore: a link for each file that is one: "NUMBER FLAGS", octal, of that pipe */
#define STREAMS_APP_MAX	  64
#define STREAMS_NODE_MAX  64
#define STREAMS_NAME_MAX  108 /* of a listening socket, as in struct sockaddr_un */
#define STREAMS_HOME_TEXT 17  /* the number of an ssi-streams: 16 hex digits */
#define STREAMS_VERSION	  1
#define STREAMS_MADE \
	01755 /* the mode of an empty directory, or socket, that was made to be covered by one of a home */

enum streams_op {
	STREAMS_TAKE = 1, /* dump: + its socket, + a file for what the next node has to know */
	STREAMS_GIVE,	  /* restore: + that file. The answer comes with a socket */
	STREAMS_LEAVES, /* it is about to be frozen: what is on its way to it comes first, if it reads. Waits a moment */
	STREAMS_STAYS,	 /* source: it runs on here */
	STREAMS_WENT,	 /* source: it runs elsewhere, or nowhere */
	STREAMS_RUNS,	 /* target: it is about to run */
	STREAMS_UNDONE,	 /* target: it will not */
	STREAMS_CARRIER, /* + a stream to the halves that `node` holds of it */
	STREAMS_HERE,	 /* no application: the name of this node, and which of its applications are away */
	/*
	 * TCP connections over the loopback, with a file that names them: a JSON array, at most 4096 of
	 * {"own": "127.0.0.1:40000", "other": "[::1]:5432", "node": where the other end is}. From the answer on no packet of theirs reaches
	 * anybody, until it is said what became of the application. -E2BIG, -EINVAL; -errno: nothing has changed.
	 */
	STREAMS_PART, /* source: it stands still, and nothing of it is written down yet. The file gets each "node" */
	STREAMS_MEET, /* target, before the restore. -EADDRINUSE: two sockets of this node are so connected */
	STREAMS_PACKETS, /* + a stream to the ssi-streams of `node` */
	STREAMS_GUEST, /* it runs here, and `node` is its home, whose loopback it knows: + a fd of its control group */
	/*
	 * No application: + a file, which gets what is held here: a JSON array, each entry in a line of its own. See
	 * userland/run/streams/listing.h.
	 */
	STREAMS_LIST,
	/*
	 * Source, all stands still: + a listening socket of its name, or one for datagrams; the node is the application's home. -EALREADY: that is
	 * elsewhere, and nothing is held.
	 */
	STREAMS_LISTENS,
	STREAMS_HOLDS, /* target: is the listening socket of this name held for it? With an inode GIVE will ask for it by that */
	STREAMS_ENDED, /* the application is no more, on whatever node */
	/* As TAKE, a pipe of which it has both ends: others write what it reads, or read what it writes. */
	STREAMS_TAKE_READ,
	STREAMS_TAKE_WRITTEN,
	STREAMS_PIPES, /* + a file, which gets the numbers of its pipes whose other end is held here: uint32_t each */
	/*
	 * No application. inode: a number for which nodes and keys are kept out of the cluster now. When it is another one than before, what joins
	 * this node with others is made anew.
	 */
	STREAMS_KEPT_OUT,
	/*
	 * Target, before the restore: + a listening socket that stands in for the one of this name at `node`, the application's home. Without one
	 * it is a question. -EALREADY: its home is here.
	 */
	STREAMS_STANDS_IN,
	STREAMS_CALLS, /* it runs on `node` and calls programs of its home, which is here: + a stream to there */
	STREAMS_LEFT, /* no application: this node is in no cluster any more. ssi-streams ends, and so does all that it holds */
	/*
	 * Target, before the restore: + a file with datagrams that it had not read elsewhere, be32 length | data each. They come into the socket of this
	 * name, which is held for it, when it runs.
	 */
	STREAMS_UNREAD,
	STREAMS_FILTERED, /* filters look at its connections: the kernel is to carry silent ones, too. -ESRCH */
};

/* Of a listening socket: a path without links, or an abstract name, which begins with a zero. */
struct streams_name {
	uint32_t type; /* SOCK_STREAM, SOCK_SEQPACKET, SOCK_DGRAM; 0: any. Abstract names are had once by each */
	uint32_t len;
	char text[STREAMS_NAME_MAX];
};

struct streams_request {
	uint32_t version, op;
	uint32_t inode; /* TAKE, GIVE, HOLDS: as the images name it. HERE: 1: some are */
	char app[STREAMS_APP_MAX];
	/* WENT: where it runs now; "": nowhere. LEAVES: where it goes; "": not known. HERE, LISTENS, PACKETS, GUEST */
	char node[STREAMS_NODE_MAX];
	struct streams_name name; /* LISTENS, HOLDS, STANDS_IN, UNREAD. Older ones end before it */
};

/*
 * 0, or -errno: -ENOENT and -ECONNREFUSED: nothing is held on this node, or the answer of ssi-streams. fds: the descriptors that go along,
 * n of them. got: NULL, or where a descriptor comes to.
 */
int streams_ask(enum streams_op op, const char *app, uint32_t inode, const int *fds, int n, int *got);
/* STREAMS_WENT. node: NULL: nowhere. */
void streams_went(const char *app, const char *node);
/* STREAMS_LEAVES */
void streams_leaves(const char *app, const char *node);
/* STREAMS_HERE. away: applications that were first started here run elsewhere. 0, or -errno as above. */
int streams_here(const char *node, bool away);
/* STREAMS_GUEST, for as long as the descriptor is open that it returns: it hangs up when ssi-streams ends. Or -errno; -EALREADY: it is at home. */
int streams_guest(const char *app, const char *home, int cgroup);
/* STREAMS_FILTERED, for as long as the descriptor is open that it returns, as above. Or -errno. */
int streams_filtered(const char *app);
/* STREAMS_LISTENS. 0, or -errno as above. */
int streams_listens(const char *app, const char *home, const struct streams_name *name, int sock);
/* STREAMS_STANDS_IN. sock: -1: it is only a question, and so is the name. 0, or -errno as above. */
int streams_stands_in(const char *app, const char *home, const struct streams_name *name, int sock);
/* STREAMS_HOLDS. inode: 0: it is only a question. */
bool streams_holds(const char *app, uint32_t inode, const struct streams_name *name);
/* STREAMS_UNREAD. 0, or -errno as above. */
int streams_unread(const char *app, const struct streams_name *name, int file);
/* False: it is too long to be one. A path as it is, without its zero. */
bool streams_name(struct streams_name *name, const char *text, size_t len);
/* As streams_ask(), for who must never wait, without an answer. node: "": none is named. 0: it is on its way. */
int streams_tell(enum streams_op op, const char *app, const char *node, int fd);
/* The same for STREAMS_PACKETS. */
int streams_tell_node(const char *node, int fd);
/* The same for STREAMS_KEPT_OUT, and STREAMS_HERE. */
int streams_tell_kept_out(uint32_t mark);
int streams_tell_here(const char *node, bool away);

#endif
