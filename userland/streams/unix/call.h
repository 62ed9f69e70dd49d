/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Completes a relayed UNIX connection attempt (a "call") by connecting to the real listening socket.
 *
 * On the application's current node, a client of its listening socket on the home node is connected to its
 * local listening socket. No data counts as delivered until the application accepts the connection, because
 * it may migrate first; the home node then repeats the call.
 *
 * On the home node, a connection that the application made to a proxy socket (proxy_listener.h) is connected
 * to the program that listens on that path.
 */
#ifndef SSI_STREAMS_CALL_H
#define SSI_STREAMS_CALL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct app;
struct caller;
struct carrier;
struct frame;
struct endpoint;

/*
 * Handle the FRAME_CALL f received on `c`. *out is the new endpoint, or NULL if the backlog is full;
 * carrier_called() then reports the result later. Return 0, -ESRCH if the application does not run here, or
 * another -errno if there is no listener or the client lacks permission.
 */
int call_app(struct carrier *c, const struct frame *f, struct endpoint **out);
/*
 * Connect to the local application's socket named in `c`, with the credentials in `c`. Return the fd or
 * -errno.
 */
int call_socket(const char *app, const struct caller *c);
/* Return the PID of one of the application's processes, or 0 if there is none. */
int call_process(const char *app);
/* Drop the queued calls of a carrier that is closing. The home node repeats them. */
void call_forget(const struct carrier *c);
/*
 * Has the application accepted this APP endpoint's connection? If not, the endpoint is scheduled for
 * another check.
 */
bool call_accepted(struct endpoint *h);
/* Check which of the application's connections it has accepted by now, and record their inodes. */
void call_check_accepted(const struct app *app);

/* A connection that ssi-streams has taken from the backlog of a migrated application. */
struct accepted {
	int fd;
	ino_t inode;
};

/*
 * Close the connections that ssi-streams itself made for calls to the application, and set their fds to -1.
 * The calling nodes repeat them, so relaying them would duplicate requests. `app` may be NULL.
 */
void call_drop_unaccepted(struct app *app, struct accepted *all, size_t n);
/* Retry queued calls and pending accept checks. Return the time of the next call. */
int64_t call_turn(int64_t now_ms);

#endif
