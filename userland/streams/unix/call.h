/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A call is a new connection to a named UNIX socket on another node. The client's node has accepted it in place of the
 * server (listener.h, proxy_listener.h), and the server's node connects to the real socket with the client's credentials.
 */
#ifndef SSI_STREAMS_CALL_H
#define SSI_STREAMS_CALL_H

#include <stdint.h>

struct attempt;
struct caller;
struct carrier;
struct endpoint;
struct frame;
struct greeting;
struct streams_name;

/*
 * Relay the accepted connection fd. The endpoint takes ownership of fd and c. An application is "" if it is unknown. With
 * `server_app`, the call finds that application on any node, and `server_node` is only a hint, which may be "".
 */
struct endpoint *call_begin(int fd, struct caller *c, const char *client_app, const char *server_app,
			    const char *server_node);
/* Handle a FRAME_CALL that has no endpoint yet. Return 0 or -EPROTO. */
int call_take(struct carrier *c, const struct frame *f, const struct greeting *g);
/*
 * `accepted` comes from the backlog of the socket `name`, whose application has left. If ssi-streams itself has connected it,
 * tell the client's node to call again, and return true.
 */
bool call_recall(const char *app, const struct streams_name *name, int accepted);
/*
 * Open the file of the socket named in `c` in a local application's mount namespace, with the credentials in `c`. Return
 * the fd or -errno, which is -ESRCH if the application does not run here, and -EREMOTE if the path leads to a file server.
 */
int call_open_file(const char *app, const struct caller *c);
/*
 * Connect to that socket instead; `app` may be "". Return -EAGAIN while a thread waits for a file server. *attempt is NULL
 * before the first call. A caller that gives up must pass it to call_leave_attempt().
 */
int call_socket(const char *app, const struct caller *c, struct attempt **attempt);
void call_leave_attempt(struct attempt *a);
/* Return the PID of one of the application's processes, or 0 if there is none. */
int call_process(const char *app);
/*
 * The server is being restored onto `listener`, to which new clients already connect directly. Put the waiting calls into its
 * backlog in one step. Return false if the backlog has later clients, which must become calls first.
 */
bool call_insert_waiting(const char *server, const struct streams_name *name, int listener);
/* Drop the queued calls of a carrier whose wire has broken. The other node repeats them. */
void call_forget(const struct carrier *c);
bool call_is_queued(const struct carrier *c);
/* Retry the queued calls. Return the time of the next call. */
int64_t call_turn(int64_t now_ms);
/* The caller frees the result. An abstract name starts with '@'. */
char *name_as_text(const struct streams_name *name);

#endif
