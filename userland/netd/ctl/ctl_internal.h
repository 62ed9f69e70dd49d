/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internals of the control socket. ctl.c listens and dispatches commands, ctl_conn.c handles the I/O of one
 * connection, and ctl_watch.c buffers recent events and feeds them to watchers. Runs on the event loop
 * thread.
 *
 * A request is freed once its connection's handle is closed and no handler holds it. A handler holds the
 * request from its invocation until ctl_reply_ok() or ctl_fail().
 */
#ifndef SSI_CTL_INTERNAL_H
#define SSI_CTL_INTERNAL_H

#include <sys/queue.h>
#include <sys/socket.h>
#include <uv.h>

#include "ctl_note.h"
#include "userland/lib/util/json/jsonline.h"

#define CTL_CLIENTS		 128 /* concurrent clients; others are told to retry */
#define CTL_CLIENTS_UNPRIVILEGED 96  /* non-root clients among them */
/* bytes in a non-root request; parsing can take 80 times as much memory */
#define CTL_REQUEST	 (4 << 10)
#define CTL_INPUT	 (8 << 20)   /* total bytes of all requests being read */
#define CTL_QUEUE	 (1 << 20)   /* bytes of queued events per request */
#define CTL_PART	 (256 << 10) /* approximate bytes per line of a long result */
#define CTL_REQUEST_MS	 10000	     /* time for a client to send its request */
#define CTL_READY_MS	 30000	     /* how long a request waits for netd to become ready */
#define CTL_QUORUM_MS	 3000	     /* how long a change waits for a quorum; longer than an election */
#define CTL_STALL_MS	 30000	     /* a client that reads nothing for this long is dropped */
#define CTL_EVENTS	 1024	     /* events buffered for new or reconnecting watchers */
#define CTL_EVENTS_BYTES (1 << 20)

struct ctl_command {
	const char *name;
	unsigned int flags;
	ctl_fn *fn;
	void *arg;
};

struct ctl_output_line { /* a queued output line */
	STAILQ_ENTRY(ctl_output_line) link;
	char *data;
	size_t len, done;
	int fds[JSONLINE_FDS]; /* sent with the first byte; owned */
	int n_fds;
};

enum ctl_state {
	CTL_READING, /* the request has not arrived yet */
	CTL_WAITING, /* waiting for netd to become ready, or for a quorum */
	CTL_RUNNING, /* the handler is running, or the client is watching events */
	CTL_ENDING,  /* sending the last lines */
};

struct ctl_request {
	LIST_ENTRY(ctl_request) link; /* ctl->requests, while the handle is open */
	struct ctl_server *ctl;	      /* NULL once the connection is gone */
	uv_poll_t poll;
	int events; /* current poll mask */
	enum ctl_state state;
	bool held;	   /* a handler holds the request */
	bool patient;	   /* has already waited for a quorum */
	bool handle_open;  /* `poll` is not closed yet */
	uint64_t deadline; /* uv_now() time in ms, 0 if none */
	struct jsonline in;
	struct ucred peer;
	struct ctl_command cmd;
	json_t *args;
	json_t *note; /* from `auditor`, which outlasts the connection */
	const struct ctl_auditor *auditor;

	STAILQ_HEAD(, ctl_output_line) out;
	size_t queued;
	int fds[JSONLINE_FDS]; /* sent with the next line; owned */
	int n_fds;
	json_t *result; /* elements from `sent` on are not in `out` yet */
	size_t sent;

	void (*closed)(void *arg);
	void *closed_arg;

	bool watching;
	uint64_t cursor; /* sequence number of the last event sent */
	json_t *kinds;	 /* event kinds to send, NULL for all */
};

struct ctl_event_ring {
	struct {
		char *line; /* {"event":…}\n */
		size_t len;
		char kind[16];
	} slot[CTL_EVENTS];   /* event number s is in slot s % CTL_EVENTS */
	uint64_t start;	      /* sequence number of this netd's first event */
	uint64_t first, next; /* the buffered events are first..next-1 */
	size_t bytes;
};

struct ctl_server {
	uv_loop_t *loop;
	uv_poll_t listener;
	uv_timer_t tick; /* checks the request deadlines every second */
	int fd, lock;
	char path[108];
	int handles; /* libuv handles above that are not closed yet */
	bool ready;
	struct ctl_precondition_callbacks gate;
	void *gate_arg;
	const struct ctl_auditor *auditor;
	struct ctl_command *commands;
	size_t n_commands;
	LIST_HEAD(, ctl_request) requests;
	size_t n_requests, n_unprivileged;
	struct ctl_event_ring events;
};

/* ctl.c */
void ctl_dispatch_request(struct ctl_request *r, json_t *request); /* borrowed */
/* Run a request that no longer needs to wait, or whose wait has timed out. */
void ctl_run_request_handler(struct ctl_request *r);

/* ctl_conn.c */
int ctl_conn_create_from_accepted_fd(struct ctl_server *c, int fd,
				     const struct ucred *peer); /* takes ownership of fd on success */
void ctl_conn_close_now(struct ctl_request *r);
void ctl_conn_close_after_flush(struct ctl_request *r); /* close once all output is sent */
void ctl_conn_handle_timeout_if_due(struct ctl_request *r);
/*
 * ctl_conn_queue_output_line() appends one malloc()ed line and takes ownership of it. ctl_conn_flush() sends as much as
 * the client accepts, and closes the connection if the client is gone.
 */
void ctl_conn_queue_output_line(struct ctl_request *r, char *data, size_t len);
void ctl_conn_flush(struct ctl_request *r);

/* ctl_watch.c */
void ctl_watch_init(struct ctl_server *c);
void ctl_watch_cleanup(struct ctl_server *c);
void ctl_watch_queue_pending_events(struct ctl_request *r); /* queue further events while there is space */

#endif
