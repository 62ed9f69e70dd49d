/* SPDX-License-Identifier: GPL-2.0 */
/* Decides who serves a socket name, from netd's view of the cluster (socket_names.h) and the local applications. */
#ifndef SSI_STREAMS_VIEW_H
#define SSI_STREAMS_VIEW_H

#include <jansson.h>

#include "ckpt/external/listener_make.h"
#include "userland/lib/proto/relay/streams.h"

enum server_kind {
	SERVER_FOUND,
	SERVER_UNKNOWN, /* a list is still awaited */
	SERVER_CLOSED,	/* only the socket's file is left */
	SERVER_NONE,
};

/* The strings are valid until the event loop continues. */
struct name_server {
	enum server_kind kind;
	const char *app;	  /* "" for whichever program listens on `node` */
	const char *node;	  /* NULL if there is no node to call */
	struct streams_name name; /* the server's name for the socket, which a link may differ from */
	uint32_t file;		  /* the inode of an application's socket file, or 0 if it is unknown */
	bool is_visitor;	  /* the application runs on this node, which is not its home */
	const char *bound;	  /* the name that the server has given to bind(), or NULL if it is `name` */
	struct socket_server user;
};

/* Read the view if netd has replaced it, and return true if so. */
bool view_update(void);
/* Return the view of a home, which is borrowed, or NULL. */
json_t *view_of(const char *home);
/* Return the views of all homes. */
json_t *view_all(void);
/* Return the list of an application that runs on another node, which is borrowed, or NULL if it is unknown. */
json_t *view_list_of(const char *home, const char *app);
/* Call fn for each socket in each list of a home. `source` is the list of the application `app`, or of the home node if that is "". */
typedef void view_socket_fn(void *arg, const char *app, json_t *source, const char *key, json_t *entry);
void view_each_socket(const char *home, view_socket_fn *fn, void *arg);
/* Return the server that an application with this home reaches under `name`. */
struct name_server view_find_server(const char *home, const struct streams_name *name);

#endif
