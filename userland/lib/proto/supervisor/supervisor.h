/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Protocol between netd and the supervisor.
 *
 * The supervisor is the ssi-run process that manages one application on one node: its namespaces, stdio and
 * cgroup. It listens on /run/netssi/apps/NAME and exchanges JSON lines (lib/util/json/jsonline.h) with netd.
 * Applications outlive netd, which may disconnect and reconnect at any time.
 *
 * The supervisor binds and listens under a name that starts with '.', then renames the socket into place,
 * so a visible socket always accepts connections.
 *
 * Hello
 * -----
 *
 * The supervisor sends the first line, {"hello":{…}}. It has the fields of struct supervisor_hello
 * (message_list.h), and these, which describe the application:
 *
 *   uid, gid   credentials of the application
 *   cmd, cwd   command line (an array) and working directory
 *   hostname   only with --hostname: the application's host name
 *   settings   only if there are any: the options of run/app/options/settings.h
 *   unit_limits  in the same format, the limits of the unit that ran ssi-run. A node that cannot enforce
 *              these still takes the application.
 *   flags      array of "detached", "ipc-host", "source-node", "local-tcp",
 *              "local-tcp-spin", "calls-all", "by-client", "follows" and "service"
 *   weight     value of --weight, or of the last `weight` request
 *   data       array of --data directories
 *   data_node  node that has `data` while the application does not run there yet; "" for this node
 *   health     only with --health: {"what","interval_ms","timeout_ms","failures","served","state"}.
 *              With --health-action withhold, also "withholds", and "overdue" if the start has timed out.
 *              "served" is true once a check has passed. "state" is "ok", "failing", or "" before
 *              the first result. "why" is the reason for a failure. "uncertain" is true if the start
 *              record was reconstructed and may be incomplete.
 *   written    the directories in which the application has left files that do not follow it; see
 *              run/app/written/written.h
 *   generation  only for a service: identifies the definition with which it was started
 *
 * Messages
 * --------
 *
 *   request  {"id":N,"op":OP,…}
 *   reply    {"id":N,"ok":{"state","data_node",…}} or an error_reply with "id"
 *   event    {"event":{"kind":…,…}}
 *
 * Every "ok" contains the state after the request.
 *
 * A request that is sent with an fd has "fd": true. If it also has "rest": true, the fd is a file that
 * contains the whole request, which is too long for a line. With "both": true, a second fd follows, which
 * is the request's own.
 *
 * Only one of round, ready, dump, send, recv, restore, resume and thaw can be in progress at a time. A
 * request that fails leaves the state unchanged, except for `resume`.
 *
 * message_list.h declares all requests, and the events of migrations and checkpoints.
 *
 * Other events
 * ------------
 *
 *   exited      {"status"} or {"signal","oom"?}, and "written": the application has exited.
 *   started     The application was started on another node (run/remote.h). New state: moved.
 *   unpaused    A paused application was resumed to deliver a terminating signal.
 *   health      {"health","why"}: the health state has changed. "health" is as in the hello.
 *
 * Stdio streams
 * -------------
 *
 * A frame consists of a be32 payload length, a u8 kind (enum supervisor_frame) and the payload. Each end
 * first sends SUPERVISOR_FRAME_HAVE and then waits for the peer's, so a stream can be replaced without losing
 * or duplicating data. The supervisor on the application's node sends SUPERVISOR_FRAME_SIGNALS right after
 * its SUPERVISOR_FRAME_HAVE, and again for each signal. The user's supervisor keeps each signal until it is
 * acknowledged in this way.
 */
#ifndef SSI_SUPERVISOR_H
#define SSI_SUPERVISOR_H

/*
 * Environment variable that lists the directories ssi-init waits for. The absolute paths are joined with a
 * slash, so "//" separates them.
 */
#define SSI_AWAIT "SSI_AWAIT"
/*
 * Extended attribute on a --data directory that was received in a migration which may have been rolled
 * back.
 */
#define DATA_UNSETTLED "trusted.netssi.unsettled"
#define DATA_UNSETTLED_REASON \
	"its contents may be stale, because a migration was interrupted while copying them"
#define DATA_UNSETTLED_REMEDY                                                                          \
	"start the application on the node where it last ran; or, to accept these contents: setfattr " \
	"-x " DATA_UNSETTLED " DIR (package attr)"

/* The entry of "written" which says that the application may have written anywhere. */
#define WRITTEN_UNKNOWN "/"

#define SUPERVISOR_DIR		"/run/netssi/apps"
#define SUPERVISOR_LOCKS	"/run/netssi/lock"
#define SUPERVISOR_CALLED	7 /* error code of `round`, `ready` and `dump`: the obstacle may be momentary */
#define SUPERVISOR_FROZEN_GROUP "frozen" /* child cgroup that holds a paused application */

/* List of X(enum supervisor_state value, name in the protocol). */
#define SUPERVISOR_STATES(X)                                                  \
	X(SUPERVISOR_STARTING, "starting") /* not started yet */              \
	X(SUPERVISOR_RUNNING, "running")                                      \
	X(SUPERVISOR_FROZEN_BY_USER, "paused") /* after `pause` */            \
	X(SUPERVISOR_DUMPED, "frozen")	       /* after `dump` */             \
	X(SUPERVISOR_WAITING, "waiting")       /* waiting for images */       \
	X(SUPERVISOR_RESTORED, "restored")     /* stopped, before `resume` */ \
	X(SUPERVISOR_MOVED, "moved")	       /* only relays stdio */        \
	X(SUPERVISOR_EXITED, "exited")

enum supervisor_state {
	SUPERVISOR_UNKNOWN, /* no supervisor, or a state from a newer release */
#define X(state, name) state,
	SUPERVISOR_STATES(X)
#undef X
};

/* List of X(enum supervisor_event value, "kind" in the protocol). */
#define SUPERVISOR_EVENTS(X)                         \
	X(SUPERVISOR_EVENT_EXITED, "exited")         \
	X(SUPERVISOR_EVENT_UNPAUSED, "unpaused")     \
	X(SUPERVISOR_EVENT_PROGRESS, "progress")     \
	X(SUPERVISOR_EVENT_SIGNAL, "signal")         \
	X(SUPERVISOR_EVENT_SEIZED, "seized")         \
	X(SUPERVISOR_EVENT_RESTORER, "restorer")     \
	X(SUPERVISOR_EVENT_UNRESTORED, "unrestored") \
	X(SUPERVISOR_EVENT_STDIO_LOST, "stdio-lost") \
	X(SUPERVISOR_EVENT_LOSS, "loss")             \
	X(SUPERVISOR_EVENT_SHADOW, "shadow")         \
	X(SUPERVISOR_EVENT_STAGE, "stage")           \
	X(SUPERVISOR_EVENT_WRITTEN, "written")       \
	X(SUPERVISOR_EVENT_HEALTH, "health")

enum supervisor_event {
	SUPERVISOR_EVENT_UNKNOWN, /* an event from a newer release */
#define X(event, kind) event,
	SUPERVISOR_EVENTS(X)
#undef X
};

enum supervisor_frame {
	SUPERVISOR_FRAME_STDIN = 0, /* kinds 0 to 2 carry the data of that fd */
	SUPERVISOR_FRAME_STDOUT = 1,
	SUPERVISOR_FRAME_STDERR = 2,
	SUPERVISOR_FRAME_STDIN_END = 3,
	SUPERVISOR_FRAME_EXIT = 4,     /* be32 wait status, sent after all data */
	SUPERVISOR_FRAME_HAVE = 5,     /* be64 for each of fds 0 to 2: bytes received so far */
	SUPERVISOR_FRAME_ACK = 6,      /* u8 fd, be64 total bytes that the receiver has passed on */
	SUPERVISOR_FRAME_SIGNAL = 7,   /* be32 signal number for the application */
	SUPERVISOR_FRAME_NOTIFY = 8,   /* an sd_notify message from the application */
	SUPERVISOR_FRAME_CLOSED = 9,   /* u8 fd whose reader has closed it */
	SUPERVISOR_FRAME_SIGNALS = 10, /* be64 number of signals received so far */
	SUPERVISOR_FRAME_GAP = 11,     /* precedes the exit status if some output was not relayed */
	SUPERVISOR_FRAME_DONE = 12,    /* the exit status has arrived */
};

#endif
