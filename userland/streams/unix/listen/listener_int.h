/* SPDX-License-Identifier: GPL-2.0 */
/* What listener.c and listener_file.c share. */
#ifndef SSI_STREAMS_LISTENER_INT_H
#define SSI_STREAMS_LISTENER_INT_H

#include <jansson.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "userland/streams/loop.h"
#include "userland/streams/names/edits.h"
#include "userland/streams/unix/endpoint.h"

/* How long a socket is kept while its application runs elsewhere. */
enum tenure {
	UNTIL_CLOSED, /* the application left it on its home node */
	WHILE_LISTED, /* this node created it from the application's list (names/provide.h) */
	WHILE_USED,   /* the application was only a visitor, and local applications may still connect */
};

/* What the programs of this node have done to the socket's path. */
enum file_place {
	FILE_UNFOLLOWED, /* the application's own file is independent of this one */
	FILE_AT_NAME,
	FILE_MOVED,
	FILE_REMOVED,
};

struct listener_file {
	enum file_place place;
	char moved_to[STREAMS_NAME_MAX + 1];  /* "" if the new path is unknown */
	char sent_path[STREAMS_NAME_MAX + 1]; /* the last path that an edit has given the application */
	struct file_access listed;	      /* as the application last had it */
	struct file_access sent;	      /* the last one that an edit has given the application */
	json_t *edit;			      /* see names/edits.h; NULL if both files agree */
	int64_t paused_until_ms;	      /* clients wait for the edit; 0 if they do not */
	/* The application's socket as it was last listed. The inode is 0 before the first list. */
	json_int_t socket, run;
	char node[STREAMS_NODE_MAX];
};

struct listener {
	LIST_ENTRY(listener) entry;
	char app[STREAMS_APP_MAX], node[STREAMS_NODE_MAX]; /* node: the application's last known node */
	char home[STREAMS_NODE_MAX];
	enum tenure tenure;
	enum endpoint_state state;
	uint32_t inode;		  /* LENT: the socket's inode in the CRIU images */
	struct streams_name name; /* the application's name for it */
	struct watch watch;	  /* owns the socket */
	int flags;		  /* HOME: the application's file status flags */
	bool takes_fds;		  /* the application's SO_PASSRIGHTS setting */
	int passes;		  /* the application's SO_PASSCRED setting */
	bool full;		  /* SOCK_DGRAM: reading is paused, so senders block */
	int64_t since_ms;	  /* of the state */
	bool expected;		  /* SOCK_DGRAM: listeners_expect_senders() has run */
	ino_t own_inode;	  /* the socket's inode on this node */
	struct listener_file file;
};

LIST_HEAD(listeners, listener);
extern struct listeners listeners;

struct listener *listener_find(const char *app, const struct streams_name *name);

/* ---- listener_file.c ---- */

void listener_file_begin(struct listener *l);
/* Like fstat() on the socket's file, but never wait for a file server. Return false if it has no file. */
bool listener_file_stat(const struct listener *l, struct stat *st);
bool listener_file_is(const struct listener *l, const struct stat *st);
/* Does the name still lead to the socket? A program on this node may have removed or replaced the file. */
bool listener_is_reachable(const struct listener *l);
/* Has such a program taken the file from its name, which the application will learn? */
bool listener_file_is_displaced(struct listener *l);
/* Has a datagram socket lost its path on both nodes, although it is open and has connected senders here? */
bool listener_file_has_old_senders(struct listener *l);
/* The application has this name after an edit. Return the socket that the edit has renamed, or NULL. */
struct listener *listener_file_adopt(const char *app, const struct streams_name *name);
/* Call this before a client is accepted. Return true if it must wait until the application's file has the same permissions. */
bool listener_file_delays_client(struct listener *l);

#endif
