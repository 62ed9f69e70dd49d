/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the listening UNIX sockets of applications that have left this node. The path, the backlog and queued
 * clients are preserved. New connections are relayed to the application's current node (call.h). The home node
 * keeps a socket until the application closes it, and other nodes only while their applications may connect to it.
 *
 * A listener uses the states of a proxy endpoint: TAKEN -> FLOWS <-> LENT -> OVER.
 */
#ifndef SSI_STREAMS_LISTENER_H
#define SSI_STREAMS_LISTENER_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "ckpt/external/listener_make.h"
#include "userland/lib/proto/relay/streams.h"

struct user;

extern size_t listeners_n;

/*
 * Describe the client of the accepted connection fd to socket `name`. The caller frees the result. Return
 * NULL if the credentials are unavailable or have too many groups.
 */
struct caller *listener_caller(const struct streams_name *name, int fd);

/* Make the new clients of a socket that stands in for a server see that server in SO_PEERCRED. */
void listener_show_server(int sock, struct socket_server server, int backlog);

/* Handle STREAMS_LISTENS. The caller keeps ownership of sock. Return 0 or -errno. */
int listener_take(const char *app, const char *home, const struct streams_name *name, int sock);
/* The same for STREAMS_ARRIVES. */
int listener_arrives(const char *app, const char *home, uint32_t inode, const struct streams_name *name,
		     int sock);
/* Create a socket that an application of this home serves, unless the name is in use. */
void listener_provide(const char *app, struct unix_listener_spec *spec);

/* What an application's list says about a name. */
enum listing {
	LISTING_OFFERED,
	LISTING_UNOFFERED, /* the socket may be open, but no node creates one for it */
	LISTING_CLOSED,	   /* only its file is left */
	LISTING_GONE,
};

/* Close the sockets that their applications no longer have. */
void listeners_only(enum listing (*listing_of)(const char *app, const char *home,
					       const struct streams_name *name));
/* May a local application still use this socket of an application that leaves, although this is not their home? */
bool listener_has_local_clients(const char *home, const struct streams_name *name, int sock);
/* Does the symlink lead to a socket that is held for the application? */
bool listener_is_behind_link(const char *app, const char *path);
/* Close the sockets that were kept for local applications, if no such application remains. */
void listeners_release(void);
/* Handle STREAMS_HOLDS_BELOW. */
bool listeners_are_below(const struct streams_name *directory);
/*
 * Prepare the replies of a frozen application to the datagrams that it has already read; see dgrams_expect().
 * Only the first call after listener_take() has an effect.
 */
void listeners_expect_senders(const char *app);
/* Return the socket that is held with this name and these credentials if no client waits on it, or -1. */
int listener_find_idle(const struct streams_name *name, struct user user);
/* Accept the connection that `pid` has made to that socket, and relay the clients before it. Return the fd or -1. */
int listener_accept_own(int sock, pid_t pid);
/* Handle STREAMS_HOLDS. */
bool listener_holds(const char *app, uint32_t inode, const struct streams_name *name);
/* Is the application being restored onto a socket that clients already reach by this name? */
bool listener_is_lent(const char *app, const struct streams_name *name);
/*
 * Should the restore create this socket for listener_arrives()? The application gets a held socket as it is if a program of this
 * node has renamed or removed its file. A datagram socket is needed only if local applications send to its name.
 */
bool listener_is_wanted(const char *app, const char *home, const struct streams_name *name);
/* Could a datagram from a proxy socket overtake one that was sent to the held socket? */
bool listener_has_earlier_datagrams(const char *home, const struct streams_name *name);
/* Return the application that has left this socket here, or NULL. */
const char *listener_departed_app(const struct streams_name *name);
/* If the socket with this inode is held, return its application and set *home. Otherwise return NULL. */
const char *listener_app_of(uint32_t inode, const char **home);
/*
 * Handle STREAMS_GIVE for an application being restored. *sock receives its original socket, which the
 * caller must close. Return 0 or -errno.
 */
int listener_give(const char *app, uint32_t inode, int *sock);
/* Handle STREAMS_UNREAD. The caller keeps ownership of file. Return 0 or -errno. */
int listener_unread(const char *app, const struct streams_name *name, size_t senders, int file);
/*
 * Apply the outcome of a migration. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. node is the target node
 * for _WENT, or NULL if unknown.
 */
void listeners_decide(const char *app, enum streams_op op, const char *node);
/*
 * Resume reading the datagram sockets that were paused for lack of buffer space. Return true if there were
 * any.
 */
bool listeners_resume(void);
/* Unlink the path of a UNIX socket, if it still refers to that socket. */
void listener_remove_path(int sock, const struct streams_name *name);
/*
 * Close the listeners of an application that has exited, so that clients are refused as usual. If app is
 * NULL, close those of all applications.
 */
void listeners_ended(const char *app);

#endif
